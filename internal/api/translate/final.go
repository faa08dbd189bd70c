package translate

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
)

// This file recognises the errors that look temporary, although a retry would get them again.

// MarkFinal marks the error of a reply if it invites a retry, and is stored under the identity of the request. The identity must
// be the caller's own identity, and not one that a node has added. The reply must have an error.
func MarkFinal(d Door, r *msg.Request, reply *msg.Reply) {
	if r.Remote {
		markHandled(reply)
		return
	}

	// The stored error of other work may come from a refusal, but is an answer to this request.
	if reply.Status == msg.StatusFailed && reply.Err.Advice.Refusal {
		reply.Err = reply.Err.WithAdvice(msg.Advice{})
	}

	// A refusal that leaves the identity free has no status.
	if reply.Status != msg.StatusFailed || r.Identity.IsZero() {
		return
	}

	// A submission that has joined a call gets the call's error, but its retry gets the invocation.
	awaitsAnswer := r.Operation == msg.OperationCall || r.Operation == msg.OperationRaise
	looksTemporary := reply.Err.Class.InvitesRetry() || reply.Err.Retryable()

	// A read that has waited for a lock has a status, too, and so does a query. The copy keeps the
	// request of every successful call off the heap.
	if awaitsAnswer && looksTemporary && ingress.Changes(d.Describe())(new(*r)) {
		reply.Err = final(reply.Err)
	}
}

func final(e *msg.Error) *msg.Error { return e.WithAdvice(msg.Advice{Final: true}) }
