//go:build integration

package embedding

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: the permits of held payments starve no begun one, and the next server makes the held ones at once and in their
// order. Method: the begun payment needs their queue, or ends before the stop lends anything.
func TestHeldPaymentsLendTheirPermitsAndKeepTheirPlaces(t *testing.T) {
	for needsQueue, wantSeconds := range map[bool]int{true: 3, false: 1} {
		inBubble(t, func(t *testing.T, r *rig) {
			var wires livetest.Buffer
			tellers := holdfast.NewQueue("tellers")
			check := holdfast.NewActivity[string, string]("check")
			pay := holdfast.NewActivity[string, string]("pay")
			begun := holdfast.NewWorkflow[string, string]("begun")
			app := appOf(callsWork, check.Handle(sleeps), check.InQueue(tellers, nil), work.InQueue(tellers, nil),
				tellers.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}),
				child.Handle(func(ctx flow, in string) (string, error) { return check.Call(ctx, in) }),
				begun.Handle(func(ctx flow, in string) (string, error) { return pay.Call(ctx, in) }),
				pay.Handle(func(ctx context.Context, in string) (string, error) {
					time.Sleep(time.Second)
					if !needsQueue {
						return in, nil
					}
					return child.Call(holdfast.ClientFrom(ctx), "check", in)
				}, holdfast.AtMostOnce()),
				work.Handle(func(_ context.Context, in string) (string, error) {
					fmt.Fprint(&wires, in)
					return in, nil
				}, holdfast.AtMostOnce()))
			must(begun.Submit(r.start(app).c, "first", "1s"))
			synctest.Wait()
			seconds := r.beginStop()
			for _, id := range "edcba" {
				r.submitEach(string(id))
				time.Sleep(time.Millisecond)
			}
			equal(t, seconds(), wantSeconds)
			equal(t, wires.String(), "")
			r.start(app)
			time.Sleep(time.Second / 2)
			equal(t, wires.String(), "edcba")
			equal(t, codeOf(begun.Result(r.c, "first")), "1s")
		})
	}
}
