package pools

import (
	"maps"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file assigns the tasks that run at most once (docs/design/activities.md#at-most-once). The owner reserves a slot, gets the engine's
// consent, and only then sends the task. So workers need not know the option.

// askToBegin sends the task of a new holding once the engine has consented.
func (h *holding) askToBegin() {
	a, g := h.attempt, h.seat.group
	h.unsent = true
	a.asked = true
	g.Heartbeat(a.run.Partition, a.run.AskToBegin(g.Waiter(h.consented)))
}

// consented handles the reply of the engine.
func (h *holding) consented(reply msg.Reply) {
	a, s := h.attempt, h.seat
	switch {
	case s.group.closed || a == nil:
		return
	case reply.Err != nil && !a.silent:
		h.drop().endWith(reply.Err, false, 0)
	case a.silent || a.recalled || !s.current || s.peer.draining:
		h.returned(false)
	default:
		h.unsent = false
		s.send(a.task())
	}
	s.group.dispatch()
}

// returnConsent tells the engine that the function has not begun, so that the attempt survives its owner.
func (a *attempt) returnConsent() {
	if a.asked && !a.silent {
		a.group.Heartbeat(a.run.Partition, a.run.ReturnConsent())
	}
	a.asked = false
}

// returnConsents is returnConsent for the tasks that a closing group has not sent.
func (s *seat) returnConsents() {
	for _, token := range slices.Sorted(maps.Keys(s.held)) {
		if h := s.held[token]; h.unsent && h.attempt != nil {
			h.attempt.returnConsent()
		}
	}
}

// isUsedUp reports whether an attempt runs at most once, and this owner or an earlier one has let it begin.
func (a *attempt) isUsedUp() bool { return a.asked || a.run.Task.Once == msg.OnceBegun }

// BeginStop leaves the waiting tasks that run at most once to the next owner, which may come only after the
// lease of the workers, so the outcome of a task that began now could be lost. Call it once.
func (t *Table) BeginStop() {
	t.stopping = true
	for g := range t.Groups {
		t.unrepeatable = append(t.unrepeatable, g.oldestFirst()...)
	}
}

// Unrepeatable returns the number of attempts that have AtMostOnce, may have begun, and have no outcome yet. It follows
// BeginStop. Those with msg.Task.OneAttempt do not count, because one that reserves its worker never ends by itself.
func (t *Table) Unrepeatable() int {
	t.unrepeatable = slices.DeleteFunc(t.unrepeatable, func(a *attempt) bool {
		return a.silent || a.group.closed || !a.isUsedUp() || a.run.Task.OneAttempt
	})
	return len(t.unrepeatable)
}

// endWith is end with a final error as the outcome.
func (a *attempt) endWith(err *msg.Error, began bool, ago time.Duration) {
	o := a.run.Failed(err)
	o.Use = a.use(true, began, ago)
	a.remove()
	a.group.Done(a.run.Partition, o)
}
