package ingress

import (
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// readMemory returns memory for the turn of a request, if it reads an entity and Do waits for it.
func (i *Ingress) readMemory(r *msg.Request, to msg.Waiter) *msg.Turn {
	w, waits := to.(*waiter)
	if !waits || !i.isRead(r) {
		return nil
	}
	if w.read == nil {
		w.read = msg.NewRead()
	}
	return w.read
}

// isRead reports whether a request runs a read of an entity.
func (i *Ingress) isRead(r *msg.Request) bool {
	k := i.kinds[r.Target.Kind]
	if k == nil || r.Operation != msg.OperationCall && r.Operation != msg.OperationPeek {
		return false
	}
	h := k.handlers[r.Handler]
	return h != nil && h.Mode == msg.ModeRead
}

// freeRead ends the use of the turn of a read, when the waiter has its reply.
func (w *waiter) freeRead() {
	if w.reply.Err != nil {
		w.read = nil // an abandoned handler may still run
	}
	if w.read == nil || w.read.Waiter == nil {
		return
	}
	*w.read.Message = msg.Message{}
	*w.read = msg.Turn{Message: w.read.Message}
	if invariant.Enabled { // a later use finds nil
		w.read.Message, w.read = nil, nil
	}
}
