package holdfast

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/service"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// FailedStep is the step of a restart that stands for the step at which the run has failed. A run that has
// failed in its own code keeps all steps. The restart returns [ErrConflict] if the run has not failed.
// The failed step keeps its [Attempt.ID], unless it has got a final answer or a compensation covers it.
//
// A run that was asked to cancel keeps that request, even with Force. If a function of [WorkflowContext.OnFailure] has
// failed, the restart only finishes the compensations, or returns ErrConflict if it cannot.
const FailedStep = client.FailedStep

// RestartOptions are the options of [Workflow.RestartWith].
type RestartOptions struct {
	// From is the first step that is done again. Steps are numbered from 1, as in the history.
	// With 0, nothing is kept but the input. See also [FailedStep].
	From uint64

	// Force allows a restart that repeats a step which has succeeded or may have taken effect, or that keeps an
	// activity whose scope was stopped. With the number of a step, it also allows one that keeps a step which a
	// compensation may have undone, or that repeats a compensation.
	Force bool

	// DropSignals leaves out the signals that the run had not received when it started the step From.
	DropSignals bool

	// RestartChildren starts a child anew if its id has a run that has failed, was cancelled or was
	// terminated. By default the parent gets the outcome of that run.
	RestartChildren bool

	// CompletedChildren decides about the completed children for which the restart would be refused, for example
	// because only a cleanup has followed them. It changes no other decision, and Force does not replace it.
	CompletedChildren CompletedChildren
}

// CompletedChildren is the answer to a restart that cannot tell whether a completed child was undone.
type CompletedChildren string

// The answers.
const (
	KeepCompleted   CompletedChildren = client.KeepCompleted   // the child returns its old result
	RepeatCompleted CompletedChildren = client.RepeatCompleted // the child runs again, even if it has Tombstones
)

// RestartWith ends a run and starts another with the same id and input; durable when RestartWith
// returns without an error. The error is [ErrConflict] if an earlier step than From is a lock, or has an
// effect and no result. It is also ErrConflict, with all reasons in its text, if the restart needs Force or
// CompletedChildren.
func (w Workflow[In, Out]) RestartWith(c *ClientContext, id string, o RestartOptions) error {
	return restartWith(c, w.declaration, id, o)
}

func restartWith(c *ClientContext, h *service.Handler, id string, o RestartOptions) error {
	_, err := c.invoke(client.Request{Operation: client.Restart, Kind: h.Kind.Name, Key: id,
		Step: o.From, Force: o.Force, DropSignals: o.DropSignals, RestartChildren: o.RestartChildren, CompletedChildren: string(o.CompletedChildren)})
	return err
}

// Origin is the source of a signal, of the completion of a promise, or of a request about a run.
// Unknown parts are zero.
type Origin struct {
	Caller string // the name of the client that has logged in
	Sender Ref    // the entity or workflow that has sent it
	Reason string // see [ClientContext.WithReason]
}

// Origin returns the source of a signal or of a promise's completion, once the future is ready. It is
// zero for other futures.
func (f *Future[T]) Origin() Origin {
	return originOfStep(f.step.inner)
}

//go:noinline
func originOfStep(inner *workflow.Future) Origin {
	o := inner.Origin()
	if o == nil {
		return Origin{}
	}
	return Origin{Caller: o.Caller, Sender: Ref{Kind: o.Sender.Kind, Key: o.Sender.Key}, Reason: o.Reason}
}

func originOf(o *answer.Origin) (origin Origin) {
	if o == nil {
		return origin
	}
	origin.Caller, origin.Reason = o.Caller, o.Reason
	if o.Sender != nil {
		origin.Sender = Ref{Kind: o.Sender.Kind, Key: o.Sender.Key}
	}
	return origin
}

// WithReason returns a context whose requests carry a reason. The history of a run shows up to 1 KiB
// of it at signals, completions of promises, cancellations, terminations and restarts.
func (c *ClientContext) WithReason(reason string) *ClientContext {
	if c == nil || c.conn == nil {
		return c // its requests fail
	}
	with := *c
	with.conn = reasoned{c.conn, strings.Clone(reason)}
	return &with
}

// reasoned is a connection that adds a reason to requests without one.
type reasoned struct {
	conn   client.Conn
	reason string
}

// Invoke implements client.Conn.
func (c reasoned) Invoke(ctx context.Context, r client.Request) (client.Reply, error) {
	if r.Reason == "" {
		r.Reason = c.reason
	}
	return c.conn.Invoke(ctx, r)
}

// KeptRun describes one of the runs of an id.
type KeptRun struct {
	WorkflowStatus        // without pending steps
	Run            uint64 // names it in a [client.History] request
	Count          uint64 // of the runs of the id up to this one; 1 for the first

	Restart                                RestartOptions // of the restart that began it
	RestartedBy, CancelledBy, TerminatedBy Origin
}

// Runs lists the runs of an id, oldest first: up to ten that a restart or [Replace] has ended, each
// for its retention, and the present one. [ErrNotFound] if there is none.
func (w Workflow[In, Out]) Runs(c *ClientContext, id string) ([]KeptRun, error) {
	return keptRuns(c, w.declaration, id)
}

func keptRuns(c *ClientContext, h *service.Handler, id string) ([]KeptRun, error) {
	reply, err := c.invoke(client.Request{Operation: client.KeptRuns, Kind: h.Kind.Name, Key: id})
	if err != nil {
		return nil, err
	}
	var kept answer.KeptRuns
	if err := json.Unmarshal(reply.Body, &kept); err != nil {
		return nil, fmt.Errorf("decode the runs of workflow %s/%s: %w", h.Kind.Name, id, err)
	}
	runs := make([]KeptRun, len(kept.Runs))
	for n := range kept.Runs {
		run := &kept.Runs[n]
		runs[n] = KeptRun{WorkflowStatus: statusOfRun(&run.Workflow, nil, 0), Run: run.Run, Count: run.RunCount,
			CancelledBy: originOf(run.CancelledBy), TerminatedBy: originOf(run.TerminatedBy)}
		if r := run.Restarted; r != nil {
			runs[n].RestartedBy = originOf(r.By)
			runs[n].Restart = RestartOptions{From: r.From, Force: r.Force, DropSignals: r.DropSignals, RestartChildren: r.RestartChildren,
				CompletedChildren: CompletedChildren(r.CompletedChildren)}
		}
	}
	return runs, nil
}
