package holdfasttest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// TestFakeReachesTheBranchesOfASlowActivity follows the advice of the page on unit tests.
func TestFakeReachesTheBranchesOfASlowActivity(t *testing.T) {
	report := holdfast.NewWorkflow[int, string]("report")
	interrupt := holdfast.NewSignal[holdfast.Void](report, "interrupt")
	write := holdfast.NewActivity[int, string]("write")
	failing := func(err error) func(context.Context, int) (string, error) {
		return func(context.Context, int) (string, error) { return "", err }
	}
	app := holdfast.NewApp("press", write.Handle(failing(nil), holdfast.HeartbeatTimeout(time.Second), holdfast.Retry{Attempts: 2}),
		report.Handle(func(ctx *holdfast.WorkflowContext, pages int) (string, error) {
			scope, stop := ctx.WithTimeout(10 * time.Minute)
			defer stop()
			draft := write.Start(scope, pages)
			if first, err := holdfast.Select(ctx, draft, interrupt.Receive(ctx)); first != draft {
				return "interrupted", err
			}
			if _, err := draft.Await(ctx); !errors.Is(err, holdfast.ErrDeadline) {
				return "written", err
			}
			return "late", nil
		}))
	pending := holdfast.RetryAfter(errors.New("still working"), time.Hour)
	for name, test := range map[string]struct {
		fake       error
		interrupts bool
		want       string
		after      time.Duration
	}{
		"stop button":         {pending, true, "interrupted", time.Minute},
		"timeout of a scope":  {pending, false, "late", 10 * time.Minute},
		"a missing heartbeat": {holdfast.ErrDeadline, false, "late", 0},
	} {
		t.Run(name, func(t *testing.T) {
			holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
				began := w.Now()
				if test.interrupts {
					if err := interrupt.Submit(c, "r", holdfast.None, holdfast.After(time.Minute)); err != nil {
						t.Fatal(err)
					}
				}
				got, err := report.Call(c, "r", 1)
				if took := w.Now().Sub(began).Round(time.Minute); got != test.want || took != test.after {
					t.Errorf("got %q, %v after %v, want %q after %v", got, err, took, test.want, test.after)
				}
			}, holdfasttest.Fakes(write.Handle(failing(test.fake))))
		})
	}
}
