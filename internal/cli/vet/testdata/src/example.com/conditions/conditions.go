package conditions

import (
	"time"

	"github.com/holdfast-io/holdfast"
)

func waits(ctx *holdfast.WorkflowContext, end time.Time) {
	scope, stop := ctx.WithCancel()
	defer stop()
	running, timer := 0, scope.Timer(time.Second)
	holdfast.When(scope, func() bool { return running < 5 })
	holdfast.When(ctx, func() bool { return ctx.Now().After(end) })  // want `context in a condition parks the run`
	holdfast.When(ctx, func() bool { return timer.Ready(scope) })    // want `context in a condition parks the run`
	holdfast.When(ctx, func() bool { return time.Now().After(end) }) // want `time.Now returns a different time`
}
