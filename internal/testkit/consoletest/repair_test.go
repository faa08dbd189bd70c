//go:build integration

package consoletest

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

func TestOutageIsRepairedWithoutASecondCharge(t *testing.T) {
	t.Parallel()
	var charges atomic.Int64
	var mended atomic.Bool
	bill, charge, mark := holdfast.NewWorkflow[int, int]("bill"), holdfast.NewActivity[int, int64]("charge"), holdfast.NewActivity[string, int]("mark")
	s := serve(t, func(c *server.Config) {
		c.App = holdfast.NewApp("billing",
			charge.Handle(func(context.Context, int) (int64, error) { return charges.Add(1), nil }),
			mark.Handle(func(_ context.Context, id string) (int, error) {
				if mended.Load() {
					return 0, nil
				}
				return 0, fmt.Errorf("no answer for %s/u0", id)
			}, holdfast.Retry{First: time.Hour, Max: time.Hour, Attempts: 2}),
			bill.Handle(func(ctx *holdfast.WorkflowContext, cents int) (int, error) {
				_, _ = charge.Call(ctx, cents)
				return mark.Call(ctx, ctx.ID())
			}))
	})
	for _, id := range []string{"alpha", "beta", "gamma"} {
		must(bill.Submit(s.client, id, 1))
	}
	s.until("/ui/", "mark fails for 3 runs of bill").has("1 like no answer for beta/u0").press("Try all now", "").confirm("")
	s.until("/ui/", "3 runs of bill have failed at mark")
	mended.Store(true)
	list := s.open("/ui/workflows")
	list.press("Restart from the beginning", "all=true").has("3 successful activities would run again")
	list.press("Restart from the failed step", "target=bill/beta").lacks("would run again").confirm("").has("Restarted bill/beta")
	s.open("/ui/").press("Restart from the failed step", "").confirm("").has("Restarted 2 workflows")
	s.until("/ui/workflows?is=completed", "3 of 3")
	if got := charges.Load(); got != 3 {
		t.Errorf("got %d charges, want 3", got)
	}
}

func TestRunThatFailedInItsCodeIsRestartedThere(t *testing.T) {
	t.Parallel()
	s := serve(t, withErrands(1))
	run := s.errand("plain", "It failed")
	run.press("Restart where it failed", "").confirm("")
	s.until(run.address, "2nd run from step 1")
}

func TestOfferedRepairRepeatsNoSuccessfulWire(t *testing.T) {
	t.Parallel()
	wire := holdfast.NewActivity[string, int]("wire")
	payroll := holdfast.NewWorkflow[int, int]("payroll")
	send := func(_ context.Context, to string) (int, error) {
		if to == "nobody" {
			return 0, errMail
		}
		return 1, nil
	}
	pay := func(ctx *holdfast.WorkflowContext, _ int) (int, error) {
		missing := wire.Start(ctx, "nobody")
		if _, err := wire.Call(ctx, "ann"); err != nil {
			return 0, err
		}
		return missing.Await(ctx)
	}
	s := serve(t, func(c *server.Config) {
		c.App = holdfast.NewApp("bank", wire.Handle(send, holdfast.AtMostOnce()), payroll.Handle(pay))
	})
	must(payroll.Submit(s.client, "p", 0))
	run := s.until("/ui/workflows/payroll/p", "It failed")
	s.command("workflow steps payroll p").has("restart with --from failed --dry-run").lacks("--from 1")
	run.press("Restart where it failed", "").confirm("force=true").has("AtMostOnce would run again: step 2 (wire)")
}
