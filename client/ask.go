package client

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// Operations on the request Handler of the run Key of the workflow Kind. Both wait for the reply of the run until
// the context is done, which ends only the wait. They return its output or its error, and ignore Deadline.
const (
	Ask      Operation = "ask"       // sends Body, once for each IdempotencyKey; without one, it makes a new key
	AskAgain Operation = "ask_again" // finds the request with IdempotencyKey; not_found if there is none
)

// ask sends a request, and then asks again until the run has replied: a server answers earlier if that takes long.
func (c *httpConn) ask(ctx context.Context, r Request) (Reply, error) {
	if r.IdempotencyKey == "" && r.Operation == Ask {
		r.IdempotencyKey = RunID(r.Kind, "")
	}
	r.Deadline = time.Time{}
	reply, err := c.invokeOnce(ctx, &r)
	for err == nil && reply.ContentType == "" { // see decode
		retry.Sleep(ctx, retry.PauseFirst) // for a server that answers at once
		if isSegment(r.IdempotencyKey) {
			r.Operation = AskAgain
		}
		reply, err = c.invokeOnce(ctx, &r)
	}
	return reply, err
}

// isSegment reports whether a key can be a segment of a path.
func isSegment(key string) bool { return checkSegment("key", key) == nil }

func (to *call) ask(r Request) error {
	to.target.Query = waitParameters(Request{Wait: true})
	return to.setBody(r)
}

func (to *call) askAgain(r Request) error {
	if !isSegment(r.IdempotencyKey) {
		return errors.New("the idempotency key of the request is empty, . or ..: send the request again instead")
	}
	to.target.Segments = append(to.target.Segments, r.IdempotencyKey)
	to.target.Query = waitParameters(Request{Wait: true})
	return nil
}

// isPending reports whether a status says that a run has not replied yet.
func (to *call) isPending(status int) bool {
	return status == http.StatusAccepted && (to.operation == Ask || to.operation == AskAgain)
}
