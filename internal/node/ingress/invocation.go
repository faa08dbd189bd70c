package ingress

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// namesInvocation reports whether a request is about a result or a dead letter.
func namesInvocation(r *msg.Request) bool { return r.Operation.Scope() == msg.ScopeInvocation }

// findInvocation sends a request to the partition in its invocation id and, if the invocation is
// unknown there, to all. An id stays the same when entities are placed anew.
func (i *Ingress) findInvocation(ctx context.Context, r *msg.Request) msg.Reply {
	first := *r // a cluster adds an identity
	reply := i.sendAndWait(ctx, &first)
	if reply.Err == nil || reply.Err.Code != msg.CodeNotFound || reply.Status != msg.StatusUnknown {
		return reply
	}
	w := i.waiters.Get().(*waiter)
	all := i.sendToAll(r, w, chooseSuccess)
	return i.wait(ctx, w, r.Invocation, func() { i.abandonAll(all) })
}

// SendForLetter is Send for a request about a dead letter. It asks all partitions: the letter of an event is at
// its first key, which may not be in the partition of its id.
func (i *Ingress) SendForLetter(r *msg.Request, w msg.Waiter) (abandon func()) {
	if err := i.admit(r); err != nil {
		return i.sendAdmitted(r, w, err)
	}
	all := i.sendToAll(r, w, chooseSuccess)
	return func() { i.abandonAll(all) }
}
