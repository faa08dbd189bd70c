package holdfast

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	mathrand "math/rand/v2"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// WorkflowContext is the context of a workflow. The results of its methods are recorded,
// and are the same when the workflow is executed again. Only the function that got the
// context may use it; [Go], OnFailure and Cleanup make others.
type WorkflowContext struct{ run *service.Run }

var (
	_ Caller    = (*WorkflowContext)(nil)
	_ Sender    = (*WorkflowContext)(nil)
	_ Performer = (*WorkflowContext)(nil)
)

// Performer is a context that may run activities and wait for them: [WorkflowContext] or
// [InitContext].
type Performer interface{ canPerform() *WorkflowContext }

func (c *WorkflowContext) canPerform() *WorkflowContext { return c }

// on returns the context of another strand, or of the end of the run.
func (c *WorkflowContext) on(x *workflow.Context) *WorkflowContext {
	return &WorkflowContext{c.run.On(x)}
}

// ID returns the id of the run.
func (c *WorkflowContext) ID() string { return c.run.Target().Key }

// Caller returns the name of the client that has started the workflow. See [InvocationInfo].
func (c *WorkflowContext) Caller() string { return c.run.Caller() }

// Now returns the time of the latest recorded event, such as the end of a wait or of a [Step].
func (c *WorkflowContext) Now() time.Time { return c.run.ShowTime().Std() }

// NewID returns a unique id of 32 hexadecimal digits, which cannot be guessed. It is recorded: if new code could give it
// to another call, the run is parked, so put a further call between the same steps behind [WorkflowContext.Patch].
// A restart keeps the ids that were made before a kept step, or for a step that has failed, unless they name its
// child or are its [IdempotencyKey].
func (c *WorkflowContext) NewID() string { return c.run.NewID() }

// Rand returns a source of random numbers, which are recorded as those of [WorkflowContext.NewID] are. They are no secrets.
func (c *WorkflowContext) Rand() *mathrand.Rand { return c.run.Rand() }

// Log returns a logger that writes each line once, despite new executions. It adds the run and its carried headers.
func (c *WorkflowContext) Log() *slog.Logger {
	target := c.run.Target()
	return program.LoggerWith(c.run.Log().With("kind", target.Kind, "key", target.Key), c.run.Headers())
}

// UnlessReplaying calls fn when [WorkflowContext.Log] would write, at any level: not while the workflow is executed again
// from its journal. It is for metrics. It is no step, so a turn that is repeated, as after a crash, calls fn again.
//
// fn may read the variables of the workflow, but must not change them, because a replay would not. It should return quickly.
// Using a workflow's context in fn parks the run. So does a panic, even with PanicFails.
func (c *WorkflowContext) UnlessReplaying(fn func()) { c.run.UnlessReplaying(fn) }

// Context returns a context for libraries that need one. It has the values of the turn
// and the carried headers of the run. It ends once a wait or a start of the calling strand has returned the
// run's cancellation, and returning its error then counts as returning [ErrCancelled]. It never ends under
// [WorkflowContext.WithoutCancel], or in a compensation or cleanup. Do not block on it.
func (c *WorkflowContext) Context() context.Context { return c.run.ForLibraries() }

// resultError returns the error, or nil, of a workflow's function or strand, with [ErrCancelled] for that of Context.
func (c *WorkflowContext) resultError(err error) error {
	if err == nil || !c.run.HasEndedContexts() || !errors.Is(err, context.Canceled) || declared(err) != nil {
		return err
	}
	return fmt.Errorf("%w: %w", ErrCancelled, err)
}

// Value returns the value of [WorkflowContext.WithValue], or nil.
func (c *WorkflowContext) Value(key any) any { return c.run.Value(key) }

// WithValue returns a context with a value, which must be the same in every execution.
func (c *WorkflowContext) WithValue(key, value any) *WorkflowContext {
	return c.on(c.run.WithValue(key, value))
}

// Sleep waits for d, across restarts. It needs no resources while it waits.
// [ErrCancelled] if the run is cancelled.
func (c *WorkflowContext) Sleep(d time.Duration) error {
	_, err := c.Timer(d).Await(c)
	return err
}

// Err returns [ErrCancelled] if the run is cancelled, the error of the context's scope if that has stopped, and
// otherwise nil. Call it before a step under [WorkflowContext.WithoutCancel] that a cancelled run must not begin.
//
// Err equals Sleep(0): it records no step, and counts as a wait. A cancellation arrives only between turns, so a loop
// of Err needs another wait or a [Step].
func (c *WorkflowContext) Err() error { return c.Sleep(0) }

// Until waits until t, as Sleep does.
func (c *WorkflowContext) Until(t time.Time) error {
	_, err := c.timer(0, t).Await(c)
	return err
}

// Timer returns a future that is ready after d. A timer that is due after April 2262, such
// as one of math.MaxInt64, never fires.
func (c *WorkflowContext) Timer(d time.Duration) *Future[Void] {
	return c.timer(max(d, 0), time.Time{})
}

func (c *WorkflowContext) timer(after time.Duration, at time.Time) *Future[Void] {
	return &Future[Void]{step: futureStep{inner: c.run.Timer(after, at), output: &voidShape}}
}

// Finish waits until all messages that the workflow has sent are handled, and all
// workflows that it has sent have ended, with or without an error. It does not wait for
// activities that were sent. If that work waits for this run, as for its lock or its permit of a
// queue, Finish may return [ErrWouldDeadlock]; the work then stays pending.
func (c *WorkflowContext) Finish() error { return received(c.run.Finish()) }

// Patch reports whether the run takes the new way where the code was changed: true for
// runs that reach the place for the first time, false for those that took the old way.
// The result is recorded.
func (c *WorkflowContext) Patch(name string) bool { return c.run.Patch(name) }

// OnFailure registers a compensation. If the workflow ends with an error, compensations
// run in reverse order, and cancellation does not interrupt them. Register it after an
// update or a child has succeeded: a cancellation hides neither result. Register it before an
// activity, whose failed attempt may have had its effect, and undo by a token from NewID.
//
// Before the first one, the run stops the work of its function: activities get no further
// attempt, strands start no step, and children are cancelled. It waits for the updates, events
// and children that its strands await, and up to 40 seconds for the other steps that are under way.
func (c *WorkflowContext) OnFailure(undo func(ctx *WorkflowContext) error) {
	c.run.OnFailure(c.atEnd(undo))
}

// Cleanup registers a function that runs at every end of the workflow but Terminate, in
// reverse order and after all compensations; cancellation does not interrupt it. Its error
// changes no status, and starts no compensation. It is joined to the error of a run that has one,
// and becomes a dead letter unless the run has failed.
func (c *WorkflowContext) Cleanup(fn func(ctx *WorkflowContext) error) {
	c.run.Cleanup(c.atEnd(fn))
}

func (c *WorkflowContext) atEnd(fn func(*WorkflowContext) error) func(*workflow.Context) *msg.Error {
	return func(x *workflow.Context) *msg.Error {
		if err := fn(c.on(x)); err != nil {
			return outcomeOf(err)
		}
		return nil
	}
}

func (c *WorkflowContext) canWait(r client.Request) ([]byte, error) {
	f, err := c.run.Request(r)
	if err != nil {
		return nil, received(err)
	}
	if err := c.run.Await(f); err != nil {
		return nil, received(err)
	}
	payload, failure := f.Outcome()
	return payload.Body, received(failure)
}

func (c *WorkflowContext) canSend(r client.Request)         { c.run.SendMessage(r) }
func (c *WorkflowContext) fail(err error)                   { c.run.Park(err) }
func (c *WorkflowContext) newID() string                    { return c.run.NewKey() }
func (c *WorkflowContext) tail(r client.Request) *msg.Error { return c.run.TailCall(r) }
func (c *WorkflowContext) checkAddress(kind string)         { c.run.CheckAddress(kind) }

func (c *WorkflowContext) sendActivity(a *service.Activity, input msg.Payload, r client.Request) {
	c.run.SendActivity(a, input, r)
}

// InitContext is the context of EntityOptions.OnCreate. Its results are recorded, as
// those of [WorkflowContext] are. It runs activities and steps, and sends nothing.
type InitContext struct{ inner *WorkflowContext }

var _ Performer = (*InitContext)(nil)

func (c *InitContext) canPerform() *WorkflowContext { return c.inner }

// Key returns the key of the new entity.
func (c *InitContext) Key() string { return c.inner.ID() }

// Now returns the time of the latest recorded event.
func (c *InitContext) Now() time.Time { return c.inner.Now() }

// NewID returns a unique id of 32 hexadecimal digits.
func (c *InitContext) NewID() string { return c.inner.NewID() }

// Log returns a logger that writes each line once, despite new executions.
func (c *InitContext) Log() *slog.Logger { return c.inner.Log() }
