package tails

import "github.com/holdfast-io/holdfast"

var (
	Order, Ship holdfast.Workflow[string, string]
	Book        holdfast.Update[string, string]

	_ = Order.Handle(order).Edition(3).Earlier(2, branches).Earlier(1, func(ctx *holdfast.WorkflowContext, id string) (string, error) {
		charge(ctx)
		return Ship.Tail(ctx, ctx.ID(), id) // want "drops the compensations"
	})
)

func refund(*holdfast.WorkflowContext) error { return nil }

func charge(ctx *holdfast.WorkflowContext) { ctx.OnFailure(refund) }

func order(ctx *holdfast.WorkflowContext, id string) (string, error) {
	ctx.OnFailure(refund)
	switch id {
	case "workflow":
		return Ship.Tail(ctx, "", id) // want "Tail to another target drops the compensations of OnFailure, also if that target fails: use Call"
	case "entity":
		return Book.Tail(ctx, ctx.ID(), id) // want "drops the compensations"
	case "new id":
		return Order.Tail(ctx, "", id) // want "drops the compensations"
	case "other id":
		return Order.Tail(ctx, ctx.ID()+"-2", id) // want "drops the compensations"
	case "itself":
		return Order.Tail(ctx, ctx.ID(), id)
	case "id in the input":
		return Order.Tail(ctx, id, id)
	case "allowed":
		return Ship.Tail(ctx, "", id) //holdfast:allow the charge is final here
	}
	return Ship.Call(ctx, "", id)
}

func branches(ctx *holdfast.WorkflowContext, id string) (string, error) {
	ctx.Cleanup(refund)
	if id == "paid" {
		charge(ctx)
		return Ship.Call(ctx, "", id)
	}
	if id == "free" {
		return Ship.Tail(ctx, "", id)
	}
	for n := 0; ; n++ {
		if n == 2 {
			return Ship.Tail(ctx, "", id) // want "drops the compensations"
		}
		charge(ctx)
	}
}

func BoundElsewhere(ctx *holdfast.WorkflowContext, parcel string) (string, error) {
	charge(ctx)
	own := ctx.ID()
	if parcel == "" {
		return Order.Tail(ctx, own, parcel)
	}
	return Ship.Tail(ctx, parcel, parcel) // want "drops the compensations"
}
