//go:build integration

package consoletest

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

var approvals = holdfast.NewWorkflow[holdfast.Void, bool]("approval")

// withApprovals has a run in which a promise and a long timer lose against a short timer. It then awaits a second promise, or sleeps.
func withApprovals(c *server.Config) {
	c.App = holdfast.NewApp("approvals", approvals.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (bool, error) {
		expired := holdfast.NewPromise[bool](ctx)
		if _, err := holdfast.Select(ctx, expired, ctx.Timer(time.Hour), ctx.Timer(time.Millisecond)); err != nil {
			return false, err
		}
		if ctx.ID() == "sleeps" {
			return false, ctx.Sleep(time.Hour)
		}
		return holdfast.NewPromise[bool](ctx).Await(ctx)
	}))
}

func TestStepsThatLostASelectAreNotShownAsAwaited(t *testing.T) {
	t.Parallel()
	s := serve(t, withApprovals)
	must(approvals.Submit(s.client, "a", holdfast.None))
	if got := s.until("/v1/workflows/approval/a", `"step":4`).html; strings.Count(got, `"unawaited":true`) != 2 {
		t.Errorf("got %s, want the first promise and its timer unawaited", got)
	}
	s.open("/v1/workflows").has(`"waits_for":[{"kind":"promise"}]`).has(`"condition":"awaiting"`)
	s.open("/ui/workflows/approval/a").has("promise, step 4").has("unawaited").press("Answer…", "json=true").confirm("")
	s.until("/v1/workflows/approval/a", `"status":"completed"`)
}

func TestRunWhoseOnlyPromiseIsUnawaitedIsNotListedAsAwaiting(t *testing.T) {
	t.Parallel()
	s := serve(t, withApprovals)
	must(approvals.Submit(s.client, "sleeps", holdfast.None))
	s.until("/v1/workflows/approval/sleeps", `"step":4`)
	s.open("/v1/workflows").has(`"condition":"sleeping"`).lacks(`"condition":"awaiting"`)
}
