//go:build integration

package server

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// nested returns an application whose activity waits for a run of the same activity.
func nested(p *press, options ...holdfast.ActivityOption) *holdfast.App {
	return holdfast.NewApp("nested",
		printJob.Handle(func(ctx *holdfast.WorkflowContext, text string) (string, error) { return printPage.Call(ctx, text) }),
		printPage.Handle(func(ctx context.Context, text string) (string, error) {
			if text == "inner" {
				return text, nil
			}
			out, err := printJob.Call(holdfast.ClientFrom(ctx), "inner", "inner")
			if errors.Is(err, holdfast.ErrWouldDeadlock) {
				p.note("refused")
			}
			return out, err
		}, options...))
}

func TestAttemptThatWaitsForItsOwnRoomIsRetried(t *testing.T) {
	t.Parallel()
	for name, option := range map[string]holdfast.ActivityOption{"concurrency": holdfast.Concurrency(1), "slot": holdfast.Pool("printers")} {
		t.Run(name, func(t *testing.T) {
			if name == "slot" {
				fulltest.Slow(t, "it waits for six leases")
			}
			p, c := newPress(t), memoryConfig(t)
			c.App, c.WorkerLease = nested(p, option), 2*time.Second
			s := startServer(t, c).waitReady()
			t.Cleanup(func() { s.ended <- s.end() })
			if name == "slot" {
				workFor(s, nested(p, option))
			}
			p.expect(s, "outer", "inner")
			if p.count("refused") == 0 {
				t.Error("no call has got would_deadlock")
			}
		})
	}
}

func TestDeadlockInFinishEndsWithAnError(t *testing.T) {
	c := memoryConfig(t)
	q := holdfast.NewQueue("one")
	c.App = holdfast.NewApp("nested", q.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}), printJob.InQueue(q, nil),
		printJob.Handle(func(ctx *holdfast.WorkflowContext, text string) (string, error) {
			if text == "outer" {
				printJob.Send(ctx, "inner", "inner")
			}
			if errors.Is(ctx.Finish(), holdfast.ErrWouldDeadlock) {
				return "refused", nil
			}
			return text, nil
		}))
	s := startServer(t, c).waitReady()
	t.Cleanup(func() { s.ended <- s.end() })
	p := newPress(t)
	p.submit(s, "outer")
	p.expect(s, "outer", "refused")
}
