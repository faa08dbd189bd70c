package ingress

import (
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// readMemory returns memory for the turn of a request, if it reads an entity.
func (w *waiter) readMemory(h *msg.Handler, r *msg.Request) *msg.Turn {
	if h.Mode != msg.ModeRead || r.Operation == msg.OperationSubmit {
		return nil
	}
	if w.read == nil {
		w.read = msg.NewRead()
	}
	return w.read
}

// freeRead ends the use of the turn of a read, when the waiter has its reply.
func (w *waiter) freeRead() {
	if w.reply.Err != nil {
		w.read = nil // an abandoned handler may still run
	}
	if w.read == nil || w.read.Waiter == nil {
		return
	}
	m := w.read.Message
	*m = msg.Message{}
	*w.read = msg.Turn{}
	w.read.Message = m
	if invariant.Enabled { // a later use finds nil
		w.read.Message, w.read = nil, nil
	}
}
