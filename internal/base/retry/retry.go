// Package retry repeats requests with exponential back-off.
//
// Invariants:
//
//  1. A request is repeated only after an error that may pass.
//  2. Repeat reports a known result only if no attempt may still be in progress.
//  3. Every repetition ends: with the context or, if that has no deadline, after
//     failures for [Policy.Limit] in a row.
//
// The package does not know what a request is. It needs a caller that makes a repeat
// safe, with an idempotency key or a session.
package retry

import (
	"context"
	"math/rand/v2"
	"time"
)

const (
	// PauseFirst is the longest first pause. Each pause may be twice as long as the
	// previous one, up to pauseMax. The restart of a server takes about 300 ms.
	PauseFirst = 10 * time.Millisecond
	pauseMax   = time.Second

	// limitDefault is far longer than the restart of a server.
	limitDefault = time.Minute

	// servedAfter is the time for which a server must have kept a request to count as working, as with a call behind a
	// lock. One that ends again and again soon after its start does not.
	servedAfter = 10 * time.Second
)

// Policy configures Repeat.
type Policy struct {
	Limit  time.Duration                                   // ends retries if the context has no deadline; default a minute
	Now    func() time.Time                                // default time.Now
	Sleep  func(ctx context.Context, d time.Duration) bool // default Sleep
	Jitter func(below time.Duration) time.Duration         // default rand.N
}

// WithDefaults returns the policy with defaults in place of zero values.
func (p Policy) WithDefaults() Policy {
	if p.Limit == 0 {
		p.Limit = limitDefault
	}
	if p.Now == nil {
		p.Now = time.Now
	}
	if p.Sleep == nil {
		p.Sleep = Sleep
	}
	if p.Jitter == nil {
		p.Jitter = rand.N[time.Duration]
	}
	return p
}

// Result describes how an attempt ended. The zero value is a final answer.
type Result struct {
	Retryable bool // the same request may succeed later
	Unknown   bool // the attempt may have been processed, or be in progress
	Refused   bool // the attempt was not processed, and no later one will be
	Left      bool // the server had the request, and has gone away; after servedAfter, that begins a new row of failures

	Pause    time.Duration // the least time until the next attempt
	Deadline time.Time     // ends the pause, and with it the repetition; zero means none
}

// Repeat calls attempt until its result is final, the error cannot pass, or the time is
// over. It reports whether the result of the request is known: after a final answer it
// is, regardless of earlier attempts. The policy must have its defaults.
func (p *Policy) Repeat(ctx context.Context, attempt func() Result) (known bool) {
	known = true
	var firstFailure, repeated time.Time
	for pause := PauseFirst; ; pause = min(2*pause, pauseMax) {
		result := attempt()
		if result.Refused {
			return known
		}
		if !result.Retryable && !result.Unknown {
			return true
		}
		known = known && !result.Unknown
		if !result.Retryable || ctx.Err() != nil {
			return known
		}
		if firstFailure.IsZero() || result.Left && p.Now().Sub(repeated) > servedAfter {
			firstFailure = p.Now()
			pause = PauseFirst
		}
		left := p.Limit - p.Now().Sub(firstFailure)
		if _, limited := ctx.Deadline(); !limited && left < result.Pause {
			if left > 0 { // a caller that begins again at once must not shorten the pause to nothing
				p.sleepBefore(ctx, left, result.Deadline)
			}
			return known
		}
		if !p.sleepBefore(ctx, result.Pause+pause/2+p.Jitter(pause/2), result.Deadline) {
			return known
		}
		repeated = p.Now()
	}
}

// sleepBefore is p.Sleep, but also ends at a deadline, which may be zero.
func (p *Policy) sleepBefore(ctx context.Context, d time.Duration, deadline time.Time) bool {
	if deadline.IsZero() {
		return p.Sleep(ctx, d)
	}
	left := max(deadline.Sub(p.Now()), 0)
	return p.Sleep(ctx, min(d, left)) && d < left
}

// HasExpired reports whether the deadline of a result has passed.
func (p *Policy) HasExpired(r Result) bool {
	return !r.Deadline.IsZero() && !p.Now().Before(r.Deadline)
}

// Sleep waits for a duration. It reports false if the context ended first.
func Sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
