//go:build integration

package cli

import (
	"testing"

	"github.com/holdfast-io/holdfast"
)

func TestRequestPrintsTheReplyOrTheKeyToAskAgain(t *testing.T) {
	t.Parallel()
	tab := holdfast.NewWorkflow[int, int]("tab")
	add, approve := holdfast.NewRequest[int, int](tab, "add"), holdfast.NewSignal[holdfast.Void](tab, "approve")
	c, restart := serveFeed(t)
	restart(tab.Handle(func(ctx *holdfast.WorkflowContext, sum int) (int, error) {
		for n := range 2 {
			asked, err := add.Receive(ctx).Await(ctx)
			if err == nil && n > 0 {
				_, err = approve.Receive(ctx).Await(ctx)
			}
			if err != nil {
				return 0, err
			}
			sum += asked.In
			asked.Reply(ctx, sum, nil)
		}
		return sum, nil
	}))
	c.expect("workflow request tab a add 1", "there is no workflow tab/a")
	c.expect("workflow request tab a add 1 --start 10", "^11\n$")
	c.expect("workflow request tab a add 2 --idempotency-key two --timeout 50ms", "again with --idempotency-key two")
	c.expect("workflow signal tab a approve", "^$")
	c.expect("workflow request tab a add 2 --idempotency-key two --json", "^13\n$")
	c.expect("workflow request tab a add 3", "unhandled")
	c.expect("workflow steps tab a", "reply to add.*13")
	c.expect("workflow signal tab a add 3", "holdfast workflow request")
}
