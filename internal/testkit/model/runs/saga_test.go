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
	agent         = holdfast.NewWorkflow[task, task]("agent")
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
	case n.Has("shared"):
		if _, err := agent.Call(ctx, itemOf(n)+"a", task{Line: n.Line}); err != nil {
			return err
		}
		return errorOf(agent.Call(ctx, itemOf(n)+"b", task{Line: n.Line, Second: true}))
	}
	return delegate(ctx, n)
}

// relay is one of the two children that call the same payment. The first has a cleanup.
func (p *program) relay(ctx flow, in task) (task, error) {
	if !in.Second {
		ctx.Cleanup(func(ctx flow) error {
			return errorOf(work.Call(ctx, request{Key: ctx.ID(), Effect: done, Takes: moment}))
		})
	}
	return in, delegate(ctx, p.lines[in.Line])
}

func delegate(ctx flow, n *script.Node) error {
	if n.Has("tombstones") {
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
