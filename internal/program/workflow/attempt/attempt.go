package attempt

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Attempt is an attempt of an activity or of a local step.
type Attempt struct {
	Number    int
	Detail    msg.Payload // the last heartbeat of earlier attempts
	Heartbeat func(msg.Payload)

	target msg.Ref
	task   msg.TaskName
	token  msg.TaskToken
	inline *inline // of a local step; otherwise nil
}

// Target returns the run or entity that has started the attempt.
func (a *Attempt) Target() msg.Ref { return a.target }

// HasNonce reports whether the task began with msg.FormatFacts, so that no attempt has run in an older release.
func (a *Attempt) HasNonce() bool { return a.token.Nonce != 0 }

// ID returns an id that is the same for all attempts. It is not a field because most
// code does not need it.
func (a *Attempt) ID() string { return a.TaskRun("").Token() }

// MayRepeat implements retry.Lasting. A first attempt does not renew a key that other activities can have too, because
// their program may count on its expiry.
func (a *Attempt) MayRepeat(key string) bool { return a.Number > 1 || strings.Contains(key, a.ID()) }

// LastingID is ID for user code. In a local step it waits until a crash cannot change the id.
// If the log fails meanwhile, it cancels the step, because a repeat of the run may get another id.
func (a *Attempt) LastingID(ctx context.Context) string {
	if a.inline == nil {
		return a.ID()
	}
	clock := program.ClockOf(ctx)
	began := clock.Now()
	if program.AwaitRun(ctx, a.target, a.task.Run) != nil && ctx.Err() == nil {
		a.inline.cancel()
	}
	a.inline.waited.Add(int64(clock.Now() - began))
	return a.ID()
}

// Interrupt discards the turn of a local step, as a crash would. It reports false for the attempt of an activity.
func (a *Attempt) Interrupt() bool {
	if a.inline != nil {
		a.inline.cancel()
	}
	return a.inline != nil
}

// TaskRun returns the attempt as one of an activity with a name.
func (a *Attempt) TaskRun(name string) *msg.TaskRun {
	run := &msg.TaskRun{Target: a.target, Task: msg.Task{Run: a.task.Run, Step: a.task.Step, Activity: name, Attempt: uint32(a.Number)}}
	run.Task.SetToken(a.token)
	return run
}

type attemptKey struct{}

// attemptContext is the context of an attempt.
type attemptContext struct {
	context.Context
	attempt Attempt
	keys    Keys
	streams streams
	lines   atomic.Pointer[lastLines] // nil until the code asks for its logger
	dialled atomic.Pointer[Dialled]   // nil until the code uses a client

	cancellable atomic.Pointer[cancellable] // nil until the code waits for the context
	imposed     atomic.Pointer[Verdict]     // see end

	atMostOnce bool
	single     bool // no attempt follows a failed one

	named     sync.Once
	execution string // see ExecutionOf
}

type executionKey struct{}

func (c *attemptContext) Value(key any) any {
	if key == (attemptKey{}) {
		return &c.attempt
	}
	if key == (contextKey{}) {
		return c
	}
	if key == (keysKey{}) {
		return &c.keys
	}
	if key == (streamsKey{}) {
		return &c.streams
	}
	if key == (executionKey{}) {
		c.named.Do(func() { c.execution = program.NewID(c.Context) })
		return c.execution
	}
	if key == (retry.LastingKey{}) {
		return &c.attempt
	}
	if own := c.cancellable.Load(); own != nil {
		return own.Value(key)
	}
	return c.Context.Value(key)
}

// Of returns the attempt that runs in ctx, or nil.
func Of(ctx context.Context) *Attempt {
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
	Uncertain bool          // see msg.TaskOutcome
	Stored    uint32        // likewise
	Pause     time.Duration // before the next attempt; 0: the policy decides
}

// Code is the function of an activity, without types.
type Code func(ctx context.Context, input msg.Payload) Verdict

// Runner runs attempts. It is safe for concurrent use.
type Runner struct {
	Logger func(context.Context) *slog.Logger
}

// Perform runs an attempt of an activity. A panic is a retryable error.
func (r Runner) Perform(ctx context.Context, t *msg.TaskRun, code Code, heartbeat func(msg.Payload)) *msg.TaskOutcome {
	own := &attemptContext{Context: ctx, attempt: Attempt{
		Number: int(t.Task.Attempt), Detail: t.Task.Detail, Heartbeat: heartbeat, target: t.Target, task: t.Task.Name(),
		token: t.Task.TokenParts(),
	}, keys: Keys{Activity: t.Task.Activity, Logger: r.Logger}, atMostOnce: t.Task.IsAtMostOnce()}
	own.single = own.atMostOnce || t.Task.Retry.Attempts == 1
	ctx = own
	if t.Task.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, t.Task.Timeout)
		defer cancel()
	}
	var opened []msg.Opened
	v := r.attempt(ctx, t.Task.Activity, t.Target, t.Task.Input, func(ctx context.Context, input msg.Payload) Verdict {
		defer func() { opened = own.streams.finish() }() // the last lines before a panic count, too
		return code(ctx, input)
	})
	return &msg.TaskOutcome{Target: t.Target, Name: t.Task.Name(), Attempt: t.Task.Attempt,
		Output: v.Output, Err: v.Err, Retryable: v.Retryable, Uncertain: v.Uncertain, Stored: v.Stored, Pause: v.Pause, Streams: opened}
}

// attempt runs code once.
func (r Runner) attempt(ctx context.Context, name string, target msg.Ref, input msg.Payload, code Code) (v Verdict) {
	defer func() {
		if p := recover(); p != nil {
			stack := PanicStack()
			program.LoggerWith(r.Logger(ctx), program.Headers(ctx)).ErrorContext(ctx, "activity panicked", "activity", name, "kind", target.Kind, "key", target.Key,
				"panic", PanicText(p), "stack", stack)
			v = Verdict{Err: msg.Errorf(msg.CodePanic, "panic in activity %s: %s", name, PanicText(p)), Retryable: true}
			contextOf(ctx).ensureLines().add(PanicLog(stack.Place))
		}

		own := contextOf(ctx)
		defer own.release()
		if imposed := own.imposed.Load(); imposed != nil {
			v = *imposed
		}
		if v.Err == nil {
			return
		}

		v.Err = own.withLines(v.Err)
		if dialled := own.dialled.Load(); dialled != nil {
			dialled.judge(&v)
		}
	}()
	v = code(ctx, input)
	if v.Err != nil && v.Retryable && (errors.Is(ctx.Err(), context.DeadlineExceeded) || errors.Is(context.Cause(ctx), context.DeadlineExceeded)) {
		v.Err = msg.Errorf(msg.CodeDeadlineExceeded, "activity %s timed out: %v", name, v.Err).Wrapping(v.Err)
	}
	return v
}

// Beat sends a heartbeat. An error means that the attempt should stop.
func (a *Attempt) Beat(ctx context.Context, detail msg.Payload) error {
	// Code that ignores the end of its attempt may report a position beyond the request that was not sent.
	if a.Heartbeat != nil && !contextOf(ctx).hasEnded() {
		a.Heartbeat(KeysOf(ctx).Save(detail))
	}
	if err := context.Cause(ctx); err != nil {
		return fmt.Errorf("the result of the attempt is not needed any more: %w", err)
	}
	return nil
}

// PanicText returns the text of a panic's value, which may panic when it is printed.
func PanicText(p any) (text string) {
	defer func() {
		if recover() != nil {
			text = fmt.Sprintf("a value of type %T that cannot be printed", p)
		}
	}()
	return fmt.Sprint(p)
}
