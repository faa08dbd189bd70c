package futures

import "github.com/holdfast-io/holdfast"

var (
	Receipt holdfast.Activity[int, int]
	Count   holdfast.Update[string, int, int, int]
)

func dropsStarts(ctx *holdfast.WorkflowContext) {
	Receipt.Start(ctx, 1)       // want `^an activity whose future is dropped is stopped when the run ends, and may never begin: await it, or use Send$`
	defer Receipt.Start(ctx, 2) // want `whose future is dropped`
	Receipt.Start(ctx, 3)       //holdfast:allow it works until the run ends
}

func keepsStarts(ctx *holdfast.WorkflowContext) *holdfast.Future[int] {
	Receipt.Start(ctx, 1).Await(ctx)
	_ = Receipt.Start(ctx, 2)
	Count.Start(ctx, "a", 3) // An update outlives the run.
	return Receipt.Start(ctx, 4)
}
