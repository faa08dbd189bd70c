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
