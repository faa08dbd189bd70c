//go:build integration

package endings

import (
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a request that waits in the hidden queue outlasts what operators do, and no permit is lost by that.

// wantAllPermits checks that new requests, which get no answer to their repeats, fill the permits.
func (x *trade) wantAllPermits() {
	x.Helper()
	x.intercept("", tooManyRequests)
	x.submitCrowd("new", msg.RemotePermits+10)
	time.Sleep(time.Second)

	held := x.intercept("", neverAnswer)
	time.Sleep(20 * time.Second)
	if got := held.countOpen(0); got != msg.RemotePermits {
		x.Errorf("got %d repeats at once, want %d", got, msg.RemotePermits)
	}
}

func TestEndedRequestsGiveTheirPermitsBack(t *testing.T) {
	for name, serve := range map[string]http.HandlerFunc{"in a pause": tooManyRequests, "in an attempt": neverAnswer} {
		t.Run(name, func(t *testing.T) {
			inTrade(t, debitOwnPayer, func(x *trade) {
				x.openShop()
				x.intercept("", serve)
				x.submitCrowd("old", 10)
				time.Sleep(40 * time.Second)

				var page answer.WaitingPage
				x.getInto("/v1/waiting?kind=remote.payments", &page)
				for _, item := range page.Waiting {
					x.post("/v1/waiting/" + item.Kind + "/" + url.PathEscape(item.Key) + "/" + item.ID + "/end")
				}
				time.Sleep(16 * time.Second)
				x.wantStatus(order, "old9", "failed")
				x.wantAllPermits()
			})
		})
	}
}

func TestRequestsThatWaitForPermitsOutlastARepartition(t *testing.T) {
	fulltest.Slow(t, "passes over a thousand requests through a directory")
	inTrade(t, debitOwnPayer, func(x *trade) {
		const count = msg.RemotePermits + 50
		x.dir = x.TempDir()
		x.openShop()
		x.intercept("", tooManyRequests)
		x.submitCrowd("old", count)
		time.Sleep(20 * time.Second)
		x.must(x.stop())

		move := server.Repartition{DataDir: x.dir, To: x.TempDir(), Partitions: 3}
		x.must(move.Run(x.Context(), x.app, io.Discard, io.Discard))
		x.fault.Store(nil)
		x.run(x.site, server.Config{DataDir: move.To})
		time.Sleep(20 * time.Second)
		x.wantDebits(count)
		x.wantAllPermits()
	})
}

func TestRepeatInABackupIsInDoubtAfterTheRetention(t *testing.T) {
	inTrade(t, debitOwnPayer, func(x *trade) {
		backup := x.TempDir()
		x.dir = x.TempDir()
		x.openShop()
		x.intercept("", tooManyRequests)
		x.submit(order, "1", time.Minute)
		x.must(x.stop())
		x.must(os.CopyFS(backup, os.DirFS(x.dir)))

		// The only attempt that arrives has no trace in the backup.
		x.fault.Store(nil)
		x.openShop()
		x.wantEffects("debit 1")
		x.must(x.stop())
		x.outlastKeys()

		x.dir = backup
		x.must(os.WriteFile(filepath.Join(backup, "RESTORED"), []byte(time.Now().UTC().Format(time.RFC3339Nano)), 0o600))
		x.openShop()
		x.wantEffects("debit 1")
		x.endDoubt("--retention")
	})
}

func TestStepThatWaitsForAPermitOnDiskNamesNoTime(t *testing.T) {
	inTrade(t, debitOwnPayer, func(x *trade) {
		x.dir = x.TempDir()
		x.openShop()
		x.intercept("", tooManyRequests)
		x.submitCrowd("", msg.RemotePermits+20)
		time.Sleep(time.Minute)
		x.must(x.stop())
		x.openShop()

		var page answer.WaitingPage
		x.getInto("/v1/waiting?kind=remote.payments&limit=1000", &page)
		n := slices.IndexFunc(page.Waiting, func(item answer.Item) bool { return item.For == "retrying" && item.Due.IsZero() })
		if n < 0 {
			x.Fatal("no request waits for a permit")
		}
		if shown := x.get("/v1/workflows/order/" + page.Waiting[n].Remote.Key); strings.Contains(shown, "due_at") {
			x.Errorf("the step names a time: %s", shown)
		}
	})
}
