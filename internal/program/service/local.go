package service

import (
	"context"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// Step runs code within the turn, whose result has a shape; see workflow.Context.Local.
func (r *Run) Step(name string, output *shape.Shape, o *workflow.Options, code workflow.Code) (msg.Payload, *msg.Error) {
	if o.Pool != "" {
		o.Mistake("a Step runs in the turn, not in pool %s; use an activity", o.Pool)
	}
	r.program.completeCall(o, nil)
	return r.LocalThen(name, msg.Payload{}, o, code, func(result msg.Payload) {
		if earlier := r.EarlierFields(output); earlier != "" {
			r.ParkIfRenamed("the result of step "+name, output, result, earlier)
		}
		r.NoteResult(nil, output, result)
	})
}

// localCode returns the code of a Local activity, with the interceptors and the bound on its
// concurrency that the activity has when it is not local.
func (p *Program) localCode(b *ActivityBinding) workflow.Code {
	if len(p.interceptors) == 0 && b.Options.Concurrency == 0 {
		return b.Code
	}
	return func(ctx context.Context, input msg.Payload) workflow.Verdict {
		if room := b.localRoom(); room != nil {
			select {
			case room <- struct{}{}:
				defer func() { <-room }()
			case <-ctx.Done():
				return workflow.Verdict{Retryable: true,
					Err: msg.Errorf(msg.CodeResourceExhausted, "%d attempts are running, as many as Concurrency allows", cap(room))}
			}
		}
		code, task := b.Code, workflow.AttemptOf(ctx).TaskRun(b.Activity.Name)
		task.Task.Headers = program.Headers(ctx)
		for _, i := range slices.Backward(p.interceptors) {
			code = i.surroundAttempt(task, p.errors, code)
		}
		return code(ctx, input)
	}
}

// localRoom returns a channel with an element for each running local attempt, or nil if they have
// no bound.
func (b *ActivityBinding) localRoom() chan struct{} {
	b.roomMade.Do(func() {
		if b.Options.Concurrency > 0 {
			b.room = make(chan struct{}, b.Options.Concurrency)
		}
	})
	return b.room
}
