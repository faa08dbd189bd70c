// Package readiness has the parts that servers, sidecars and proxies share to report whether they are
// ready (docs/design/clusters.md#readiness).
//
// Invariants:
//
//  1. A process is not ready if it refuses all requests, or if requests wait without an end in sight:
//     for storage, the owner of a log group, a leader, a server or the application.
//  2. A process stays ready in a pause that ends by itself within seconds, and while it refuses only
//     new work for lack of room.
//  3. The reason is an error. Its own text is for everybody; an error that it wraps is for operators.
//  4. A Probe sends nothing unless a caller asks, and has at most one request in progress.
package readiness

import (
	"errors"
	"fmt"
	"strings"
)

// WithCause adds a cause, which may be nil, to a reason.
func WithCause(reason string, cause error) error {
	if cause == nil {
		return errors.New(reason)
	}
	return fmt.Errorf("%s: %w", reason, cause)
}

// Public returns a reason without its cause, which may name hosts, users and files.
func Public(reason error) error {
	cause := errors.Unwrap(reason)
	if cause == nil {
		return reason
	}
	return errors.New(strings.TrimSuffix(reason.Error(), cause.Error()) + "the server's log has the cause")
}
