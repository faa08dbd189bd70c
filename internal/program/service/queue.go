package service

import (
	"context"
	"fmt"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/queue"
	"github.com/holdfast-io/holdfast/internal/program/workflow/attempt"
)

// This file has the declarations of queues, and computes the claims of activities and runs.

// Queue is a declared queue.
type Queue struct{ Name, At string }

// Limits has the fields of holdfast.Limits.
type Limits = queue.Limits

// QueueOptions has the limits of a queue.
type QueueOptions struct {
	Queue         *Queue
	At            string
	Total, PerKey Limits
}

// AddTo implements Part.
func (o *QueueOptions) AddTo(a *App) { a.queueOptions = appendNew(a.queueOptions, o) }

// InQueue puts an activity or a workflow into a queue.
type InQueue struct {
	Queue    *Queue
	At       string
	Activity *Activity
	Workflow *Handler
	Ticket   func(input msg.Payload) (key string, priority int, unread error) // runs user code
}

// AddTo implements Part.
func (q *InQueue) AddTo(a *App) { a.queued = appendNew(a.queued, q) }

// work names the activity or the workflow, for errors.
func (q *InQueue) work() string {
	if q.Activity != nil {
		return "activity " + q.Activity.Name
	}
	return "workflow " + q.Workflow.Kind.Name
}

// claim returns the claim for an input, or nil if q is nil. A panic of the user's function passes.
// The claim of an unreadable input has no key, and comes with an error only if the codec is unavailable.
func (q *InQueue) claim(input msg.Payload) (*msg.Claim, error) {
	if q == nil {
		return nil, nil
	}
	key, priority, err := q.Ticket(input)
	if !program.IsOutage(err) {
		err = nil // the activity or the run reports such an input
	}
	return &msg.Claim{Queue: q.Queue.Name, Key: TicketKey(key), Priority: int64(priority)}, err
}

// tryClaim is claim with an error for a panic.
func (q *InQueue) tryClaim(ctx context.Context, input msg.Payload) (_ *msg.Claim, err error) {
	defer func() {
		if p := recover(); p != nil {
			stack := attempt.PanicStack()
			err = fmt.Errorf("panic in the ticket function of %s: %s", q.work(), stack.Locate(panicText(p)))
			program.Logger(ctx).ErrorContext(ctx, "ticket function panicked", "queue", q.Queue.Name, "error", err.Error(), "stack", stack)
		}
	}()
	return q.claim(input)
}

// keyShownMax is the number of bytes that stay readable of a key that is replaced.
const keyShownMax = 64

// TicketKey returns the key of a queue for a text. Keys come from the data of users, so one that no entity
// could have fails no work: its hash keeps it apart from all others.
func TicketKey(text string) string {
	if text == "" || msg.ValidKey(text) == nil {
		return text
	}
	return fmt.Sprintf("%s~%x", strings.ToValidUTF8(text[:min(len(text), keyShownMax)], ""), msg.FingerprintOf(text))
}

// addQueues adds the queues of an app to the program.
func (p *Program) addQueues(a *App) {
	if len(a.queued)+len(a.queueOptions) == 0 {
		return
	}
	declared := map[string]queue.Options{}
	p.queuedActivities, p.queuedWorkflows = map[string]*InQueue{}, map[string]*InQueue{}
	for _, q := range a.queued {
		declared[q.Queue.Name] = queue.Options{}
		if q.Activity != nil {
			p.queuedActivities[q.Activity.Name] = q
		} else {
			p.queuedWorkflows[q.Workflow.Kind.Name] = q
		}
	}
	for _, o := range a.queueOptions {
		declared[o.Queue.Name] = queue.Options{Total: o.Total, PerKey: o.PerKey}
	}
	p.queues = queue.New(declared)
	own, d := p.queues.Describe(), &p.description
	d.Kinds, d.Startup = append(d.Kinds, own.Kinds...), append(d.Startup, own.Startup...)
}

// claimOfActivity is workflow.Config.Claim.
func (p *Program) claimOfActivity(ctx context.Context, activity string, input msg.Payload) (*msg.Claim, error) {
	q := p.queuedActivities[activity]
	if q == nil {
		return nil, nil
	}
	return q.tryClaim(ctx, input)
}

// claimTurn runs the turn of a run that has no ticket yet. Its only delivery is the start.
func (p *Program) claimTurn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	claim, err := p.queuedWorkflows[t.Message.Target.Kind].tryClaim(ctx, t.Deliveries[0].Payload)
	if program.IsOutage(err) {
		return p.runtime.Postpone(ctx, t, err)
	}
	if err != nil {
		return &msg.Outcome{Run: t.Run, Fault: err.Error(), Park: true}
	}
	return &msg.Outcome{Run: t.Run, Claim: claim}
}
