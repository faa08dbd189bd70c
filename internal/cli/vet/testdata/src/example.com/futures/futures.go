// Package futures takes futures for waits and for channels.
package futures

import (
	"time"

	"github.com/holdfast-io/holdfast"

	"example.com/futures/signals"
)

var (
	Add, Remove holdfast.Signal[int]
	Book        holdfast.Request[int, int]
)

type desk struct {
	ctx   *holdfast.WorkflowContext
	add   holdfast.Signal[int]
	taken int
	many  map[string]holdfast.Signal[int]
}

func doesNotWait(ctx *holdfast.WorkflowContext, approved bool) {
	holdfast.When(ctx, func() bool { return approved })       // want `^When only returns a future, and does not wait: call Await on it$`
	defer holdfast.When(ctx, func() bool { return approved }) // want `When only returns`
	Add.Receive(ctx)                                          // want `^Receive only returns a future, and neither waits nor takes anything: call Await on it$`
	(Book.Receive(ctx))                                       // want `Receive only returns`
	Add.Receive(ctx)                                          //holdfast:allow it shows the allowance
}

func (d desk) doesNotWait() {
	d.add.Receive(d.ctx) // want `Receive only returns`
}

type mailbox struct{}

func (mailbox) Receive(*holdfast.WorkflowContext) {}

func waits(ctx *holdfast.WorkflowContext, approved bool) {
	holdfast.When(ctx, func() bool { return approved }).Await(ctx)
	Add.Receive(ctx).Await(ctx)
	Add.Receive(ctx).Ready(ctx)
	_ = Add.Receive(ctx)
	mailbox{}.Receive(ctx)

	// These are steps.
	ctx.Timer(time.Hour)
	holdfast.NewPromise[int](ctx)
}

func losesSignals(ctx *holdfast.WorkflowContext, d desk) (sum int) {
	for Add.Receive(ctx).Ready(ctx) { // want `^Ready takes a signal or request, which is lost because the body awaits another Receive: keep the future in a variable, and await that$`
		n, _ := Add.Receive(ctx).Await(ctx)
		sum += n
	}
	if Book.Receive(ctx).Ready(ctx) { // want `Ready takes`
		asked, _ := Book.Receive(ctx).Await(ctx)
		asked.Reply(ctx, 0, nil)
	} else if Add.Receive(ctx).Ready(ctx) { // want `Ready takes`
		future := Add.Receive(ctx)
		sum, _ = future.Await(ctx)
	}
	for n := 0; Add.Receive(ctx).Ready(ctx); n++ { // want `Ready takes`
		var future, late = Add.Receive(ctx), ctx.Timer(time.Second)
		holdfast.Select(ctx, future, late)
		sum, _ = future.Await(ctx)
	}
	for Add.Receive(ctx).Ready(ctx) { // want `Ready takes`
		holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (int, error) { return holdfast.Any(ctx, Add.Receive(ctx)) })
	}
	for signals.Add.Receive(ctx).Ready(ctx) { // want `Ready takes`
		sum += next(ctx)
	}
	for d.add.Receive(ctx).Ready(ctx) { // want `Ready takes`
		d.taken++
		sum, _ = d.add.Receive(ctx).Await(ctx)
	}
	for d.many["a"].Receive(ctx).Ready(ctx) { // want `Ready takes`
		sum, _ = d.many["a"].Receive(ctx).Await(ctx)
	}

	//holdfast:allow the first signal pauses, and the second has the new sum
	if Add.Receive(ctx).Ready(ctx) {
		sum, _ = Add.Receive(ctx).Await(ctx)
	}
	return sum
}

func keepsSignals(ctx *holdfast.WorkflowContext, d, other desk) (sum int) {
	for next := Add.Receive(ctx); next.Ready(ctx); next = Add.Receive(ctx) {
		n, _ := next.Await(ctx)
		sum += n
	}

	// Old signals are discarded on purpose.
	for Add.Receive(ctx).Ready(ctx) {
	}
	sum, _ = Add.Receive(ctx).Await(ctx)
	if Add.Receive(ctx).Ready(ctx) {
		for Add.Receive(ctx).Ready(ctx) {
			countDown(ctx, 3)
		}
		sum, _ = Add.Receive(ctx).Await(ctx)
	} else {
		sum, _ = Add.Receive(ctx).Await(ctx)
	}
	if !Add.Receive(ctx).Ready(ctx) {
		sum, _ = Add.Receive(ctx).Await(ctx)
	}

	// The body awaits something else.
	if Add.Receive(ctx).Ready(ctx) {
		sum, _ = Remove.Receive(ctx).Await(ctx)
		ctx.Timer(time.Second).Await(ctx)
	}
	if signals.Remove.Receive(ctx).Ready(ctx) {
		sum += next(ctx)
	}
	if d.add.Receive(ctx).Ready(ctx) {
		sum, _ = other.add.Receive(ctx).Await(ctx)
	}
	if d.many["a"].Receive(ctx).Ready(ctx) {
		sum, _ = d.many["b"].Receive(ctx).Await(ctx)
	}
	for {
		return sum
	}
}
