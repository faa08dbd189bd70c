//go:build integration

package wide

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// stopsMidway returns an app that stops activities with large inputs in all their states: running, waiting for a
// slot or for a retry, and just started.
func stopsMidway(t *testing.T, how binding) *holdfast.App {
	settings := strings.Repeat("x", 5000)
	queue := holdfast.NewQueue("slow")
	activity := holdfast.NewActivity[string, holdfast.Void]("slow")

	return holdfast.NewApp("wide",
		queue.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 2}}),
		how.bind(activity, queue, 2, func(ctx context.Context, in string) (holdfast.Void, error) {
			if in != settings {
				t.Errorf("a function got %d bytes, want %d", len(in), len(settings))
			}
			_, _ = childFlow.Call(holdfast.ClientFrom(ctx), "", fanOut{}) // It only lets virtual time pass.
			return holdfast.None, holdfast.RetryAfter(holdfast.ErrUnavailable, time.Hour)
		}),
		childFlow.Handle(func(ctx *holdfast.WorkflowContext, _ fanOut) (holdfast.Void, error) {
			return holdfast.None, ctx.Sleep(2 * time.Second)
		}),
		fanFlow.Handle(func(ctx *holdfast.WorkflowContext, in fanOut) (string, error) {
			ctx.Cleanup(func(*holdfast.WorkflowContext) error { return nil })
			scope, stop := ctx.WithCancel()
			defer stop()
			for range in.Count {
				activity.Start(scope, settings)
			}
			err := ctx.Sleep(3 * time.Second)
			activity.Start(scope, settings)
			return "stopped", err
		}))
}

func TestNoFaultGivesAStoppedActivityAnEmptyInput(t *testing.T) {
	seeds := holdfasttest.Seeds(fulltest.Count(2, 20))
	crashing := fulltest.Sample(t, 1, bindings)
	for _, how := range bindings {
		worlds := map[string][]holdfasttest.Option{
			"faults":  {holdfasttest.AllFaults(), seeds},
			"cluster": {holdfasttest.AllFaults(), seeds, holdfasttest.Nodes(3)},
		}
		if slices.Contains(crashing, how) {
			worlds["crashes"] = []holdfasttest.Option{holdfasttest.CrashEverywhere(), holdfasttest.Seeds(1)}
		}

		for name, options := range worlds {
			t.Run(how.name+"/"+name, func(t *testing.T) {
				if name == "crashes" {
					fulltest.Slow(t, "simulates hundreds of crashes")
				}
				holdfasttest.Run(t, stopsMidway(t, how), func(w *holdfasttest.World) {
					w.Do(func(c *holdfast.ClientContext) {
						if got, err := fanFlow.Call(w.UntilAnswered(c), "x", fanOut{Count: 5}); got != "stopped" || err != nil {
							w.Fatalf("got %q and %v, want a run that has stopped its scope", got, err)
						}
					})
				}, options...)
			})
		}
	}
}
