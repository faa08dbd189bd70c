package attempt

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Bounds of all attempts of code that runs within a turn: the node gives up a turn after a minute.
const (
	localTimeout = 10 * time.Second // without options

	// LocalWithinMax bounds Options.Within, which a binding may set for attempts outside of turns.
	LocalWithinMax = 30 * time.Second
)

// localLimit returns the time for all attempts within a turn.
func (o *Options) localLimit() time.Duration {
	if o.Within > 0 {
		return min(o.Within, cmp.Or(o.Timeout, LocalWithinMax))
	}
	return cmp.Or(o.Timeout, localTimeout)
}

// Local returns the attempt of a local step, for Inline.
func Local(target msg.Ref, task msg.TaskName, token msg.TaskToken) Attempt {
	return Attempt{target: target, task: task, token: token}
}

// Result describes the attempts of a local step.
type Result struct {
	Last    Verdict
	Retries *msg.Retries  // the earlier attempts; nil if there are none
	Waited  time.Duration // for the log, in LastingID
}

// inline is the part of an attempt that only a local step has.
type inline struct {
	cancel context.CancelFunc
	single bool         // the step has no retries
	waited atomic.Int64 // see Result; the code may use other goroutines
}

// Inline runs code within a turn. It retries after a retryable error as the policy says, if the
// next attempt can begin within the limit. Without a policy it runs the code once.
// It returns an error if LastingID or Interrupt has cancelled the code, or if the run was ended from outside.
func (r Runner) Inline(turn context.Context, name string, attempt Attempt, input msg.Payload, o *Options, code Code) (result Result, err error) {
	timer := timerOf(turn)
	end := timer.Now().Add(o.localLimit())
	ctx, cancel := timer.WithDeadline(turn, end)
	defer cancel()

	policy := o.retry()
	if o.Retry == nil {
		policy.Attempts = 1
	}
	attempt.inline = &inline{cancel: cancel, single: policy.Attempts == 1}

	for n := uint32(1); ; n++ {
		attempt.Number = int(n)
		var v Verdict
		if o.Heartbeat > 0 || policy.Attempts != 1 {
			v, attempt.Detail = r.beatingAttempt(ctx, name, attempt, input, o.Heartbeat, code)
		} else {
			v = r.localAttempt(ctx, name, attempt, input, code)
		}
		result.Last, result.Waited = v, time.Duration(attempt.inline.waited.Load())

		// The turn itself is not cancelled, so this was LastingID or Interrupt.
		if errors.Is(ctx.Err(), context.Canceled) && turn.Err() == nil {
			return result, ctx.Err()
		}
		if v.Err == nil || !v.Retryable || n == policy.Attempts || policy.Excludes(v.Err) {
			return result, nil
		}

		if pause := cmp.Or(v.Pause, policy.Pause(n)); pause >= end.Sub(timer.Now()) || !timer.Sleep(ctx, pause) {
			return result, nil
		}
		if program.HasEnded(ctx, attempt.target, attempt.task.Run) {
			return result, context.Canceled
		}
		if ctx.Err() != nil {
			// HasEnded waits for the log, so the time may have run out meanwhile.
			return result, nil
		}

		// The code runs again. Remember whether any attempt so far may have done its work.
		result.Retries = &msg.Retries{Count: n, Err: v.Err.AfterAttempts(n > 1 && result.Retries.Err.HidesEffect())}
	}
}

// beatingAttempt is localAttempt with heartbeats. The context of the attempt ends after a silence,
// unless that is 0. It returns the last detail of this or an earlier attempt.
func (r Runner) beatingAttempt(ctx context.Context, name string, attempt Attempt, input msg.Payload, silence time.Duration, code Code) (Verdict, msg.Payload) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	var timer *time.Timer
	if silence > 0 {
		timer = time.AfterFunc(silence, func() { cancel(context.DeadlineExceeded) })
		defer timer.Stop()
	}

	// The code may send heartbeats from other goroutines.
	var detail atomic.Value
	detail.Store(attempt.Detail)
	attempt.Heartbeat = func(p msg.Payload) {
		detail.Store(p)
		if timer != nil {
			timer.Reset(silence)
		}
	}

	v := r.localAttempt(ctx, name, attempt, input, code)
	last, _ := detail.Load().(msg.Payload)
	return v, last
}

// Observer is called before each attempt of a local step. It returns the context of the attempt,
// and a function that gets its error, or nil.
type Observer func(ctx context.Context, name string, step msg.StepNumber, attempt uint32) (context.Context, func(*msg.Error))

type observerKey struct{}

// WithObserver returns a context with an observer, for a turn.
func WithObserver(ctx context.Context, o Observer) context.Context {
	return context.WithValue(ctx, observerKey{}, o)
}

// localAttempt runs code once within a turn, and reports it to the observer of the turn.
func (r Runner) localAttempt(ctx context.Context, name string, attempt Attempt, input msg.Payload, code Code) (v Verdict) {
	if observe, ok := ctx.Value(observerKey{}).(Observer); ok {
		var end func(*msg.Error)
		ctx, end = observe(ctx, name, attempt.task.Step, uint32(attempt.Number))
		defer func() { end(v.Err) }()
	}
	own := &attemptContext{Context: ctx, attempt: attempt, keys: Keys{Activity: name}, single: attempt.inline.single}
	return r.attempt(own, name, attempt.target, input, code)
}
