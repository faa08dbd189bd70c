//go:build integration

package endings

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: what a restored shop has decided about its requests to another application is stored, and needs no orderly stop.

// killAndOpenShop continues on the files that kill -9 would have left of the idle shop.
func (x *trade) killAndOpenShop() {
	synctest.Wait()
	left := x.TempDir()
	x.must(os.CopyFS(left, os.DirFS(x.dir)))
	x.must(x.stop())
	x.dir = left
	x.openShop()
}

func TestSwappedLinesStayInDoubtThroughKills(t *testing.T) {
	inTrade(t, inTwoStrands(debitLine), func(x *trade) {
		x.loseAndRestore(0)
		x.killAndOpenShop()
		x.endDoubt("its generated key has had another input")
		x.killAndOpenShop()
		x.endDoubt("an earlier key of its run has had another input")
		x.killAndOpenShop()

		x.wantEffects("debit 0")
		x.wantError(holdfast.ErrOutcomeUnknown)
	})
}

func TestRestoredRunStaysParkedThroughAKillAndSoDoesItsResume(t *testing.T) {
	inTrade(t, inTwoStrands(func(ctx flow, line int) error {
		if err := ctx.Sleep(time.Duration(line) * time.Hour); err != nil {
			return err
		}
		return dispatchLine(ctx, line)
	}), func(x *trade) {
		x.loseAndRestore(1)
		x.killAndOpenShop()
		x.wantEffects("dispatch 0")
		status, err := order.Status(x.c, "1")
		if x.must(err); !strings.Contains(status.Parked, "a strand starts work in dispatch") {
			x.Fatalf("got %+v, want the run parked before its child", status)
		}

		x.must(order.Resume(x.c, "1"))
		time.Sleep(time.Minute)
		x.killAndOpenShop()
		time.Sleep(time.Hour)
		x.wantStatus(order, "1", "completed")
		if got := x.count("dispatch 1"); got != 1 {
			x.Errorf("got %d dispatches of the second line, want 1", got)
		}
	})
}
