package engine

import (
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file refuses calls that would miss their deadlines (docs/design/overload.md#admission-control). A refusal comes after the
// search for an earlier request, and leaves no record.

var errOverloaded = msg.Overloaded()

const (
	// hotQueue is the number of waiting inputs from which a key may shed calls.
	hotQueue = 64
	// hotFor is the longest time for which a key sheds calls after one has missed its deadline there.
	hotFor = 10 * time.Second
)

// refuseShed refuses a call that the node has shed, unless it may join a run. It reports whether it has.
func (q request) refuseShed(h *handler) bool {
	if h != nil && h.Mode == msg.ModeWorkflow {
		if i := q.p.findInstance(q.Target); i != nil && i.owned != nil {
			return false
		}
	}
	q.refuse(errOverloaded)
	return true
}

// isTooLateFor reports whether a call would spend more than half of its time in the queue of an entity at which
// others have missed their deadlines. The node does not see that queue, since a key has one turn at a time.
func (q request) isTooLateFor(i *instance) bool {
	l, now := i.live, q.p.now
	if now >= l.shedUntil || l.queue.Len() < hotQueue || q.Deadline == 0 || q.Operation != msg.OperationCall || i.isWorkflow() {
		return false
	}
	return !q.p.config.Limits.NeverShed && time.Duration(l.queue.Len())*l.turnTime > time.Duration(q.Deadline-now)/2
}

// hasExpired reports whether the executors have left out a turn because its deadline had passed.
func hasExpired(o *msg.Outcome) bool {
	return o.Passing && o.Err != nil && o.Err.Code == msg.CodeDeadlineExceeded
}

// noteMissed notes that a call has missed its deadline in the queue.
func (l *live) noteMissed(now msg.Time) {
	if l.queue.Len() < hotQueue {
		return
	}
	if now >= l.shedUntil { // behind a lock, the last turn is long past, or there was none
		l.turnAt = now
	}
	l.shedUntil = now.Add(hotFor)
}

// noteTurn notes the beginning of a turn. A key that sheds calls keeps the mean time between two.
func (l *live) noteTurn(now msg.Time) {
	if now < l.shedUntil {
		l.turnTime += (time.Duration(now-l.turnAt) - l.turnTime) / 16
	}
	l.turnAt = now
}
