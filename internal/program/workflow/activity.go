package workflow

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Options say how an activity runs. The zero value is valid.
type Options struct {
	Timeout     time.Duration // of one attempt
	Within      time.Duration // of all attempts
	Heartbeat   time.Duration // the longest time between two heartbeats
	Concurrency int
	Pool        string
	Local       bool
	Retry       *msg.Retry // nil: the default
	Mistakes    []string   // invalid values of options
	InputFields string     // see msg.HeaderFields; may be empty
}

// timeMax bounds timeouts: a hundred years.
const timeMax = 100 * 365 * 24 * time.Hour

// Mistake adds an invalid value.
func (o *Options) Mistake(format string, args ...any) {
	o.Mistakes = append(o.Mistakes[:len(o.Mistakes):len(o.Mistakes)], fmt.Sprintf(format, args...))
}

// Duration sets a time of the options.
func (o *Options) Duration(to *time.Duration, name string, d time.Duration) {
	if d <= 0 || d > timeMax {
		o.Mistake("%s is %v; it is positive and at most a hundred years", name, d)
	}
	*to = d
}

// Policy sets the retry policy.
func (o *Options) Policy(first, most time.Duration, factor float64, attempts int, never []string) {
	switch {
	case first < 0 || most < 0:
		o.Mistake("Retry pauses for %v, at most %v; neither is negative", first, most)
	case factor != 0 && !(factor >= 1 && factor <= 1000):
		o.Mistake("Retry.Factor is %v; it is from 1 to 1,000", factor)
	case attempts < 0 || attempts > math.MaxInt32:
		o.Mistake("Retry.Attempts is %d; it is at least 1, or 0 for no limit", attempts)
	case slices.Contains(never, ""):
		o.Mistake("Retry.Never has an error without a code")
	}
	o.Retry = &msg.Retry{First: first, Max: most, FactorPercent: uint32(factor * 100), Attempts: uint32(attempts), Never: never}
}

// The default retry policy. It is fast at first, for people who wait, and then slow,
// for a service that is down.
const (
	retryFirst   = 100 * time.Millisecond
	retryMax     = time.Minute
	retryPercent = 200
)

// Task returns an activity as a task of the engine.
func (o *Options) Task(name string, input msg.Payload, now msg.Time) (t msg.Task) {
	t.Activity, t.Input, t.Timeout, t.Heartbeat, t.Retry = name, input, o.Timeout, o.Heartbeat, o.retry()
	if o.Within > 0 {
		t.Deadline = now.Add(o.Within)
	}
	if o.InputFields != "" {
		t.Headers = []msg.Header{{Name: msg.HeaderFields, Value: o.InputFields}}
	}
	return t
}

// retry returns the policy. The default one is zero, and so takes no bytes in a record.
func (o *Options) retry() (r msg.Retry) {
	if o.Retry == nil {
		return r
	}
	r = *o.Retry
	if r.First == 0 {
		r.First = retryFirst
	}
	if r.Max == 0 {
		r.Max = max(retryMax, r.First)
	}
	if r.FactorPercent == 0 {
		r.FactorPercent = retryPercent
	}
	return r
}

// Attempt is an attempt of an activity or of a local step.
type Attempt struct {
	Number    int
	Detail    msg.Payload // the last heartbeat of earlier attempts
	Heartbeat func(msg.Payload)

	target msg.Ref
	task   msg.TaskName
	nonce  uint64
	cancel context.CancelFunc // of a local step; otherwise nil
}

// HasNonce reports whether the task began with msg.ReaderFacts, so that no attempt has run in an older release.
func (a *Attempt) HasNonce() bool { return a.nonce != 0 }

// ID returns an id that is the same for all attempts. It is not a field because most
// code does not need it.
func (a *Attempt) ID() string { return a.TaskRun("").Token() }

// LastingID is ID for user code. In a local step it waits until a crash cannot change the id; see awaitSeed.
// If the log fails meanwhile, it cancels the step, because a repeat of the run may get another id.
func (a *Attempt) LastingID(ctx context.Context) string {
	if a.cancel != nil && program.AwaitRun(ctx, a.target, a.task.Run) != nil && ctx.Err() == nil {
		a.cancel()
	}
	return a.ID()
}

// TaskRun returns the attempt as one of an activity with a name.
func (a *Attempt) TaskRun(name string) *msg.TaskRun {
	return &msg.TaskRun{Target: a.target, Task: msg.Task{Run: a.task.Run, Step: a.task.Step, Activity: name, Attempt: uint32(a.Number), Nonce: a.nonce}}
}

type attemptKey struct{}

// attemptContext is the context of an attempt.
type attemptContext struct {
	context.Context
	attempt Attempt
	keys    Keys

	named     sync.Once
	execution string // see ExecutionOf
}

type executionKey struct{}

func (c *attemptContext) Value(key any) any {
	if key == (attemptKey{}) {
		return &c.attempt
	}
	if key == (keysKey{}) {
		return &c.keys
	}
	if key == (executionKey{}) {
		c.named.Do(func() { c.execution = program.NewID(c.Context) })
		return c.execution
	}
	return c.Context.Value(key)
}

// AttemptOf returns the attempt that runs in ctx, or nil.
func AttemptOf(ctx context.Context) *Attempt {
	a, _ := ctx.Value(attemptKey{}).(*Attempt)
	return a
}

// ExecutionOf returns a random id of the call of the function that runs in ctx, or "". The repeat of an attempt has another one.
func ExecutionOf(ctx context.Context) string {
	id, _ := ctx.Value(executionKey{}).(string)
	return id
}

// Verdict is the result of an attempt.
type Verdict struct {
	Output    msg.Payload
	Err       *msg.Error
	Retryable bool
	Pause     time.Duration // before the next attempt; 0: the policy decides
}

// Code is the function of an activity, without types.
type Code func(ctx context.Context, input msg.Payload) Verdict

// Perform runs an attempt of an activity. A panic is a retryable error.
func (r *Runtime) Perform(ctx context.Context, t *msg.TaskRun, code Code, heartbeat func(msg.Payload)) *msg.TaskOutcome {
	ctx = &attemptContext{Context: ctx, attempt: Attempt{
		Number: int(t.Task.Attempt), Detail: t.Task.Detail, Heartbeat: heartbeat, target: t.Target, task: t.Task.Name(),
		nonce: t.Task.Nonce,
	}, keys: Keys{Activity: t.Task.Activity, Logger: r.config.Logger}}
	if t.Task.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, t.Task.Timeout)
		defer cancel()
	}
	v := r.attempt(ctx, t.Task.Activity, t.Target, t.Task.Input, code)
	return &msg.TaskOutcome{Target: t.Target, Name: t.Task.Name(), Attempt: t.Task.Attempt,
		Output: v.Output, Err: v.Err, Retryable: v.Retryable, Pause: v.Pause}
}

// attempt runs code once.
func (r *Runtime) attempt(ctx context.Context, name string, target msg.Ref, input msg.Payload, code Code) (v Verdict) {
	defer func() {
		if p := recover(); p != nil {
			r.config.Logger(ctx).ErrorContext(ctx, "activity panicked", "activity", name, "kind", target.Kind, "key", target.Key,
				"panic", panicText(p), "stack", string(debug.Stack()))
			v = Verdict{Err: msg.Errorf(msg.CodePanic, "panic in activity %s: %s", name, panicText(p)), Retryable: true}
		}
	}()
	v = code(ctx, input)
	if v.Err != nil && v.Retryable && (errors.Is(ctx.Err(), context.DeadlineExceeded) || errors.Is(context.Cause(ctx), context.DeadlineExceeded)) {
		v.Err = msg.Errorf(msg.CodeDeadlineExceeded, "activity %s timed out: %v", name, v.Err).Wrapping(v.Err)
	}
	return v
}

// Observer is called before each attempt of a local step. It returns the context of the attempt,
// and a function that gets its error, or nil.
type Observer func(ctx context.Context, name string, step msg.StepNumber, attempt uint32) (context.Context, func(*msg.Error))

type observerKey struct{}

// WithObserver returns a context with an observer, for Turn.
func WithObserver(ctx context.Context, o Observer) context.Context {
	return context.WithValue(ctx, observerKey{}, o)
}

// localAttempt runs code once within a turn, and reports it to the observer of the turn.
func (r *Runtime) localAttempt(ctx context.Context, name string, attempt Attempt, input msg.Payload, code Code) (v Verdict) {
	if observe, ok := ctx.Value(observerKey{}).(Observer); ok {
		var end func(*msg.Error)
		ctx, end = observe(ctx, name, attempt.task.Step, uint32(attempt.Number))
		defer func() { end(v.Err) }()
	}
	return r.attempt(&attemptContext{Context: ctx, attempt: attempt}, name, attempt.target, input, code)
}

// Beat sends a heartbeat. An error means that the attempt should stop.
func (a *Attempt) Beat(ctx context.Context, detail msg.Payload) error {
	if a.Heartbeat != nil {
		a.Heartbeat(KeysOf(ctx).Save(detail))
	}
	if err := context.Cause(ctx); err != nil {
		return fmt.Errorf("the result of the attempt is not needed any more: %w", err)
	}
	return nil
}
