package futures

import (
	"github.com/holdfast-io/holdfast"

	"example.com/futures/signals"
)

func next(ctx *holdfast.WorkflowContext) int {
	n, _ := signals.Add.Receive(ctx).Await(ctx)
	return n
}

func countDown(ctx *holdfast.WorkflowContext, n int) {
	if n > 0 {
		countDown(ctx, n-1)
	}
}
