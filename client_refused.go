package holdfast

import (
	"context"
	"errors"
	"strings"

	"github.com/holdfast-io/holdfast/client"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// invokeWatched is invoke with a warning if the attempt repeats a refused request. It returns the
// idempotency key that the request has got.
func (c *attemptConn) invokeWatched(ctx context.Context, r *client.Request) (client.Reply, string, error) {
	if c.keys.HasRefusals() && r.Operation.Changes() {
		c.keys.WarnIfRefused(ctx, askedScope(r), r.Body)
	}

	sent := *r
	reply, err := c.invoke(ctx, &sent)
	if err != nil && leavesKeyFree(err) && r.Operation.Changes() && c.makesKeyOf(r) {
		c.keys.NoteRefusal(askedScope(r), r.Body)
	}
	return reply, sent.IdempotencyKey, err
}

// leavesKeyFree reports whether an error invites a retry, and is no stored answer. Examples are the "later" of an
// update, and the server's own refusals, such as that of a full backlog.
func leavesKeyFree(err error) bool {
	failure, ok := errors.AsType[*client.Error](err)
	return ok && msg.Class(failure.Class).InvitesRetry() && !failure.Final
}

// makesKeyOf reports whether a request has no key of the activity's own.
func (c *attemptConn) makesKeyOf(r *client.Request) bool {
	if r.IdempotencyKey == "" {
		return true
	}

	// A start without an id has got its key earlier, because the id follows from it.
	suffix, isOfAttempt := strings.CutPrefix(r.IdempotencyKey, c.id)
	return isOfAttempt && c.keys.HasMade(askedScope(r), suffix)
}

// askedScope returns the scope of a request without a generated id, which differs in each repeat.
func askedScope(r *client.Request) workflow.Scope {
	if r.IdempotencyKey != "" && r.Key == client.RunID(r.Kind, r.IdempotencyKey) {
		return workflow.Scope{r.Kind, "", r.Handler, r.Promise}
	}
	return workflow.Scope{r.Kind, r.Key, r.Handler, r.Promise}
}
