package program

import (
	"context"
	"sync/atomic"
	"time"
)

// Resumption records whether the function of an attempt continues from its heartbeats. It is safe for concurrent use.
type Resumption struct {
	asked, found atomic.Bool
}

// ResumptionKey is the key of the *Resumption in a context for Perform.
type ResumptionKey struct{}

// NoteResumes notes that the attempt in ctx has asked for the detail of earlier attempts, and whether it has got one.
func NoteResumes(ctx context.Context, found bool) {
	r, ok := ctx.Value(ResumptionKey{}).(*Resumption)
	if !ok {
		return
	}
	r.asked.Store(true)
	if found {
		r.found.Store(true)
	}
}

// Resumes reports whether the function has asked for a detail, so that its next attempt would not start over.
func (r *Resumption) Resumes() bool { return r.asked.Load() }

// IsLong reports whether a stop should end an attempt of an age at its next heartbeat, rather than give it the wait.
// A young first attempt may finish, because a cancellation could make it abort an upload or repeat an item.
func (r *Resumption) IsLong(age, wait time.Duration) bool {
	return r.found.Load() || r.asked.Load() && age > wait
}
