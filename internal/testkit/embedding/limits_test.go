//go:build integration

package embedding

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

func TestRenewingRequestsLeaveRoomForCallers(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		const rounds = 1001 // one more than the callers of a run
		r.start(appOf(job.Handle(func(ctx flow, in string) (string, error) {
			for range 2 * rounds {
				must(ask.Receive(ctx).Await(ctx)).Reply(ctx, in, nil)
			}
			return in, ctx.Sleep(time.Second)
		})))
		say := func(n int) string {
			return must(ask.CallWith(r.c, "1", "", job.OrStart("a"), renew, holdfast.IdempotencyKey(strconv.Itoa(n))))
		}
		for n := range rounds {
			equal(t, say(n), "a")
			equal(t, r.send("POST /v1/workflows/job/1/requests/ask?start=true&on_conflict=renew", `{"start":"b","input":""}`), `200 "a"`)
		}
		result, err := job.Call(r.c, "1", "c", renew)
		is(t, err, nil)
		equal(t, result, "a")
		equal(t, say(5), "a")
		equal(t, len(must(job.Runs(r.c, "1"))), 1)
	})
}

// Goal: a value is either refused at the start, or valid in each request that inherits it.
func TestAcceptedHeaderFailsNoLaterRequest(t *testing.T) {
	app := appOf(callsWork, showsTenant, work.Handle(func(ctx context.Context, _ string) (string, error) {
		return touch.Call(holdfast.ClientFrom(ctx), "a", "")
	}, holdfast.Pool("far")))
	r := newRig(t).start(app, onLoopback)
	ended := make(chan error)
	go func() {
		ended <- server.Work(t.Context(), server.WorkConfig{App: app, Pool: "far", Server: "http://" + r.Addr()})
	}()
	t.Cleanup(func() { is(t, <-ended, nil) })

	got, err := job.Call(r.c, "1", "", tenant("a\tb"))
	is(t, err, nil)
	equal(t, got, "a\tb")
	padded := holdfast.WithHeader(t.Context(), "tenant", "acme ")
	matches(t, send(padded, livetest.Direct(r.Handler()), "POST /v1/workflows/job/2", `""`), "^400 .*outer spaces")
}
