package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"math"
	"net/url"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// The operations of [Watch]. They wait until their target has another version than Request.Version.
// After a long time without a change, they may return a reply with only the same version. After a lost
// connection, Next returns the present state at once, unless Request.Version is 0.
const (
	Next         Operation = "next"          // returns an entity as Inspect does
	NextOfRun    Operation = "next_of_run"   // returns a run with its last 100 steps
	NextProgress Operation = "next_progress" // returns a run as Progress does; at once if the run has ended
)

// AnyVersion is the Request.Version of a watcher that has seen nothing yet.
const AnyVersion = math.MaxUint64

// watchPause is the time between two series of attempts of a watcher whose server is away.
const watchPause = time.Second

// Watch repeats a Next, NextOfRun or NextProgress request, and yields the durable state after each change. A
// Reply.Version of 0 means that the target does not exist. A slow loop skips to the newest state.
// With NextProgress, the loop ends after the end of the run. A state that a deployment has migrated comes
// with the version that it had before.
//
// Watch outlasts restarts of servers and broken connections. It ends with an error when ctx is done
// or a server refuses the request.
func Watch(ctx context.Context, c Conn, request Request) iter.Seq2[Reply, error] {
	return func(yield func(Reply, error) bool) {
		seen := sighting{version: request.Version}
		for r := seen.nextRequest(request, true); ; {
			var state watchedState
			reply, err := c.Invoke(ctx, r)
			if err == nil {
				err = json.Unmarshal(reply.Body, &state)
			}
			switch failure, ok := errors.AsType[*Error](err); {
			case ok && failure.Retryable && retry.Sleep(ctx, watchPause):
			case err != nil:
				yield(Reply{}, err)
				return
			case seen.note(&r, &state):
				if reply.Version = state.Version; !yield(reply, nil) {
					return
				}
			}
			if state.Ended {
				return
			}
			r = seen.nextRequest(r, err != nil || state.isOmitted(&r))
		}
	}
}

// watchedState has the members of a reply that Watch compares.
type watchedState struct {
	Version    uint64
	Ended      bool
	State      json.RawMessage
	Unreadable string
}

// isOmitted reports whether a reply says only that the version has not changed.
func (s *watchedState) isOmitted(r *Request) bool {
	return s.Version == r.Version && (s.State == nil || string(s.State) == "null")
}

// sighting is the last state that a watcher has seen. A deployment can migrate an entity without a new version.
type sighting struct {
	version uint64
	content msg.Fingerprint // of an entity; zero before the first reply
}

// note takes the reply to a request, and reports whether it has news.
func (s *sighting) note(r *Request, state *watchedState) bool {
	before := *s
	s.version = state.Version
	if r.Operation == Next && !state.isOmitted(r) {
		s.content = msg.FingerprintOf([]byte(state.State), []byte(state.Unreadable))
	}
	return s.version != before.version || !before.content.IsZero() && s.content != before.content
}

// nextRequest waits for another version. If a deployment may have passed unnoticed, it asks for an entity's present state.
func (s *sighting) nextRequest(r Request, inDoubt bool) Request {
	r.Version = s.version
	if inDoubt && r.Operation == Next && s.version != 0 {
		r.Version = AnyVersion
	}
	return r
}

// forgetVersion makes a watcher that has lost its server ask for the present state, which new code may have migrated.
// An entity that does not exist has nothing to migrate.
func (o *outgoing) forgetVersion(failure *Error) {
	if o.request.Operation != Next || o.request.Version == 0 || failure.Code != msg.CodeUnavailable {
		return
	}
	anew := *o.request
	anew.Version = AnyVersion
	o.call, _ = translate(anew) // it was valid with the other version
}

func (to *call) next(r Request) error {
	to.target.Query = url.Values{"watch": {"true"}, "version": {fmt.Sprint(r.Version)}, "wait": {waitMax.String()}}
	return to.setHeaders(r)
}
