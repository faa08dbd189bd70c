package program

import (
	"context"
	"sync/atomic"
	"time"
)

// Resumption records whether the function of an attempt continues from its heartbeats, and whether no attempt will follow it.
// It is safe for concurrent use.
type Resumption struct {
	asked, found, refused atomic.Bool
	cancelRequested       atomic.Bool
}

// ResumptionKey is the key of the *Resumption in a context for Perform.
type ResumptionKey struct{}

// ResumptionOf returns that of the attempt in ctx. It returns a new one if the runner keeps none.
func ResumptionOf(ctx context.Context) *Resumption {
	if r, ok := ctx.Value(ResumptionKey{}).(*Resumption); ok {
		return r
	}
	return new(Resumption)
}

// NoteResumes notes that the attempt in ctx has asked for the detail of earlier attempts, and whether it has got one.
func NoteResumes(ctx context.Context, found bool) {
	r := ResumptionOf(ctx)
	r.asked.Store(true)
	if found {
		r.found.Store(true)
	}
}

// Resumes reports whether the function has asked for a detail, so that its next attempt would not start over.
func (r *Resumption) Resumes() bool { return r.asked.Load() }

// NoteRefusal notes that a stopping server has refused a request of the attempt. The function may go on without it, so
// the next attempt resumes from the last heartbeat before that.
func (r *Resumption) NoteRefusal() { r.refused.Store(true) }

// IsRefused reports whether NoteRefusal was called.
func (r *Resumption) IsRefused() bool { return r.refused.Load() }

// IsLong reports whether a stop should end an attempt of an age at its next heartbeat, rather than give it the wait.
// A young first attempt may finish, because a cancellation could make it abort an upload or repeat an item.
func (r *Resumption) IsLong(age, wait time.Duration) bool {
	return r.found.Load() || (r.asked.Load() && age > wait)
}

// NoteCancelRequest notes that the engine has given up the step of an attempt. Its runner then ends ctx, the context of
// that attempt. One that has ended already, as by a timeout or a shutdown, keeps its first reason.
func (r *Resumption) NoteCancelRequest(ctx context.Context) {
	if ctx.Err() == nil {
		r.cancelRequested.Store(true)
	}
}

// CancelRequested reports whether ctx has ended because the engine has given up the step of its attempt. It is false
// between the note and the end, so that a function which then returns ctx.Err() does not succeed.
func CancelRequested(ctx context.Context) bool {
	return ctx.Err() != nil && ResumptionOf(ctx).cancelRequested.Load()
}
