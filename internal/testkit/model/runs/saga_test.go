//go:build integration

package runs

import (
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// moment is the time of a refund, and the patience of a hurried payment. Each charge takes longer.
const moment = 50 * time.Millisecond

var (
	payment       = holdfast.NewWorkflow[task, task]("payment")
	singlePayment = holdfast.NewWorkflow[task, task]("single-payment")
)

func itemOf(n *script.Node) string { return fmt.Sprint("item-", n.Line) }

func chargeOf(n *script.Node) request {
	return request{Key: itemOf(n), Effect: charged, Takes: n.Time("for")}
}

func refundOf(n *script.Node) request {
	return request{Key: itemOf(n), Effect: refunded, Takes: moment}
}

// pay charges for an item, and registers its refund. It is a single node, so that the shrinker cannot part the two.
func (s *strand) pay(ctx flow, n *script.Node) error {
	refund := func(ctx flow) error { return errorOf(work.Call(ctx, refundOf(n))) }
	if n.Op == "pay" && !n.Has("afterwards") {
		ctx.OnFailure(refund)
	}
	if err := charge(ctx, n); err != nil {
		return err
	}
	if n.Has("afterwards") {
		ctx.OnFailure(refund)
	}
	return nil
}

func charge(ctx flow, n *script.Node) error {
	switch {
	case n.Op == "pay" && !n.Has("delegated"):
		return errorOf(work.Call(ctx, chargeOf(n)))
	case n.Has("tombstones"):
		return errorOf(singlePayment.Call(ctx, itemOf(n), task{Line: n.Line}))
	}
	return errorOf(payment.Call(ctx, itemOf(n), task{Line: n.Line}))
}

// collect is the child of a delegated payment.
func (p *program) collect(ctx flow, in task) (task, error) {
	n := p.lines[in.Line]
	charging := work.Start(ctx, chargeOf(n))
	if n.Has("hurried") {
		return in, errorOf(holdfast.Select(ctx, charging, ctx.Timer(moment)))
	}
	return charging.Await(ctx)
}
