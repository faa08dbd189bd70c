package attempt

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/readerr"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file follows the requests of an attempt, whose error does not tell whether those have changed something. They use
// holdfast.ClientFrom, or a client such as that of holdfast.Dial.
// See docs/design/requests.md#an-attempt-follows-its-own-clients.

// openChangesMax bounds the changes without an answer that an attempt remembers, to 2 KiB. After more, it stays in doubt.
const openChangesMax = 256

// Dialled records the requests that an attempt makes with any client. It is safe for concurrent use.
type Dialled struct {
	attempt *attemptContext

	mu      sync.Mutex
	open    []uint64 // a hash of each change without an answer, which a repeat of it can still get
	inDoubt bool     // a change has no answer, and can get none
	changed bool     // a server may have accepted a change whose key depends on the attempt's id
}

// DialledOf returns the record of the attempt that runs in ctx, or nil.
func DialledOf(ctx context.Context) *Dialled {
	c := contextOf(ctx)
	if c == nil {
		return nil
	}
	if c.dialled.Load() == nil {
		c.dialled.CompareAndSwap(nil, &Dialled{attempt: c})
	}
	return c.dialled.Load()
}

// appliesAgain reports whether a request has a second effect if it is sent twice.
func appliesAgain(r *client.Request) bool {
	if r.IdempotencyKey != "" {
		return false
	}

	switch r.Operation {
	case client.Call, client.Submit, client.Raise, client.Signal, client.Ask, client.Publish, client.AppendFeed,
		client.Restart, client.RunSchedule, client.RunScheduleIfIdle:
		return true
	case client.Start:
		// RenewIfFailed repeats only a run that has failed, as its caller wants.
		policy, _ := msg.ConflictPolicyNamed(r.OnConflict)
		beginsAnother := policy == msg.ConflictReplace || (policy.Renews() && policy != msg.ConflictRenewIfFailed)
		return r.Key == "" || beginsAnother
	}
	return false
}

// NoteResult records the error of a request, or nil.
func (d *Dialled) NoteResult(r *client.Request, changes bool, err error) {
	if !changes {
		return
	}
	failure, _ := errors.AsType[*client.Error](err)

	d.mu.Lock()
	defer d.mu.Unlock()

	// A request that waits for a run takes several round trips, so a refusal may have met only a later one.
	waits := r.Wait || r.Operation == client.Ask
	mayBeAccepted := err == nil || (waits && isFinalInTransit(failure))
	d.changed = d.changed || (mayBeAccepted && d.isKeyedByID(r))

	change := hashOf(string(r.Operation), r.Kind, r.Key, r.Handler, r.Promise, r.IdempotencyKey)
	switch {
	case err == nil || isAnswer(failure):
		d.open = slices.DeleteFunc(d.open, func(other uint64) bool { return other == change })
	case failure != nil && !failure.Unknown:
		// The request has had no effect, which tells nothing about an earlier one with its key.
	case appliesAgain(r) || len(d.open) == openChangesMax:
		d.inDoubt = true
	case !slices.Contains(d.open, change):
		d.open = append(d.open, change)
	}
}

// isFinalInTransit reports whether an error, which may be nil, has arisen on the way and invites no retry.
func isFinalInTransit(e *client.Error) bool {
	return e != nil && e.InTransit && !msg.Class(e.Class).InvitesRetry()
}

// isKeyedByID reports whether only the attempt's id keeps the repeat of a request from a second effect, as with each
// automatic key. A restart cannot rely on that: it may give the step a new id, and the key may have expired.
func (d *Dialled) isKeyedByID(r *client.Request) bool {
	id := d.attempt.attempt.ID()
	return strings.Contains(r.IdempotencyKey, id) || (r.Operation == client.Start && strings.Contains(r.Key, id))
}

// isAnswer reports whether an error, which may be nil, settles all requests with its idempotency key.
// A server before release 0.9.0 does not mark its refusal of a login, so those codes never count.
func isAnswer(e *client.Error) bool {
	if e == nil || e.Unknown || e.InTransit || e.Code == msg.CodeUnauthenticated || e.Code == msg.CodeDenied {
		return false
	}
	return e.Final || !msg.Class(e.Class).InvitesRetry()
}

// NoteError records the errors of requests that the function of an attempt has returned, of whichever client or context.
// It reports whether one of them leaves a change in doubt.
func NoteError(ctx context.Context, err error) (inDoubt bool) {
	isOpenChange := func(f failedRequest) bool { return f.err.Unknown && !f.isRead }
	if !slices.ContainsFunc(appendFailures(nil, err, false), isOpenChange) {
		return false
	}
	d := DialledOf(ctx)
	if d == nil {
		return false
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.inDoubt = true
	return true
}

// readError is the error of a read, around that of its connection.
type readError struct{ cause error }

func (e *readError) Error() string { return e.cause.Error() }

func (e *readError) Unwrap() error { return e.cause }

// AsReadError wraps the error of a request that changes nothing. It also marks the error itself, which a program may
// unwrap, unless the connection is the program's own: such a one may return the same error for a change.
func AsReadError(err error, from client.Conn) error {
	if _, isFresh := from.(readerr.Source); isFresh {
		if failure, ok := errors.AsType[*client.Error](err); ok {
			readerr.Set(failure)
		}
	}
	return &readError{cause: err}
}

// failedRequest is a request whose error a function has returned.
type failedRequest struct {
	err    *client.Error
	isRead bool
}

// appendFailures appends the requests in the tree of err. With isRead, the whole tree is the error of a read.
func appendFailures(failures []failedRequest, err error, isRead bool) []failedRequest {
	switch node := err.(type) { //nolint:errorlint // this function walks the tree itself
	case *client.Error:
		if node != nil {
			failures = append(failures, failedRequest{err: node, isRead: isRead || readerr.IsSet(node)})
		}
	case *readError:
		failures = appendFailures(failures, node.Unwrap(), true)
	case interface{ Unwrap() error }:
		failures = appendFailures(failures, node.Unwrap(), isRead)
	case interface{ Unwrap() []error }:
		for _, branch := range node.Unwrap() {
			failures = appendFailures(failures, branch, isRead)
		}
	}
	return failures
}

// judge completes the verdict of an attempt that has failed. It runs outside of the interceptors, which may replace the error.
func (d *Dialled) judge(v *Verdict) {
	d.mu.Lock()
	mayHaveEffect := d.inDoubt || len(d.open) > 0 || d.changed
	d.mu.Unlock()

	// The code of the error would otherwise pass for proof that nothing has happened, and a restart would repeat the change.
	if mayHaveEffect {
		v.Err = v.Err.WithImpact(msg.ImpactPossible)
	}
}
