//go:build integration

package scenarios

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: a run with locks also waits for the work that a strand starts during the run's last wait.

func TestRunWithLocksWaitsForAChildThatAStrandStartsAtItsEnd(t *testing.T) {
	f := newFamily(t, "a", map[string]chore{
		"parent": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			d.run.Start(ctx, "early", errand{Do: "nap"})
			holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (int, error) {
				if err := ctx.Sleep(time.Second); err != nil {
					return 0, err
				}
				return d.run.Call(ctx, "late", errand{Do: "nap"}, holdfast.OnParentClose(holdfast.WaitForChild))
			})
			return 1, nil
		},
		"nap": func(_ *depository, ctx *holdfast.WorkflowContext) (int, error) { return 2, ctx.Sleep(5 * time.Second) },
	})
	if got := f.result("p") + ", " + f.result("late"); got != "completed 1, completed 2" {
		t.Errorf("got %s, want the parent and the late child to complete", got)
	}
}
