package attempt

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Options say how an activity runs. The zero value is valid.
type Options struct {
	Timeout     time.Duration // of one attempt
	Within      time.Duration // of all attempts
	Heartbeat   time.Duration // the longest time between two heartbeats
	Concurrency int
	Pool        string
	HasPool     bool // the option is given, even if it is empty
	Local       bool
	AtMostOnce  bool
	WorkerKey   uint32     // see msg.WorkerKeyOf; 0: none
	Retry       *msg.Retry // nil: the default
	Mistakes    []string   // invalid values of options
	InputFields string     // see msg.Task; may be empty
	Place       string     // see msg.Task; may be empty
	Misplaced   error      // the Pool of the call is wrong; unlike Mistakes, that parks only a step that is not recorded yet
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
	t.WorkerKey = o.WorkerKey
	t.Place = o.Place
	t.InputFields = o.InputFields
	if o.AtMostOnce {
		t.SetAtMostOnce()
	}
	if o.Within > 0 {
		t.Deadline = now.Add(o.Within)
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
