package conditions

import (
	"time"

	"github.com/holdfast-io/holdfast"
)

func waits(ctx *holdfast.WorkflowContext, end time.Time) {
	scope, stop := ctx.WithCancel()
	defer stop()
	running, timer := 0, scope.Timer(time.Second)
	holdfast.When(scope, func() bool { return running < 5 }).Await(ctx)
	holdfast.When(ctx, func() bool { return ctx.Now().After(end) }).Await(ctx)  // want `context in a condition parks the run`
	holdfast.When(ctx, func() bool { return timer.Ready(scope) }).Await(ctx)    // want `context in a condition parks the run`
	holdfast.When(ctx, func() bool { return time.Now().After(end) }).Await(ctx) // want `time.Now returns a different time`
}
