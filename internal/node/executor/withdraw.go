package executor

import "github.com/holdfast-io/holdfast/internal/msg"

type turnID struct {
	partition msg.Partition
	run       uint64
}

// Withdraw keeps a waiting turn from beginning, so that a paused or terminated run does nothing later. The turn keeps
// its place, and then gets the outcome of msg.Turn.Withdrawn.
func (p *Pool) Withdraw(partition msg.Partition, run uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.queue.withdrawn == nil {
		p.queue.withdrawn = map[turnID]bool{}
	}
	p.queue.withdrawn[turnID{partition, run}] = true
}

// hasExpired reports whether a turn with a deadline is a call that has waited beyond it. The calls that come
// before the gate closes would otherwise keep the executors busy long after their callers have left.
func (p *Pool) hasExpired(t *msg.Turn) bool {
	m := t.Message
	return m.Kind == msg.MessageCall && t.Mode == msg.ModeUpdate &&
		p.config.Clock != nil && p.config.Clock.Now() > m.Deadline
}

// expired returns the outcome with which a partition refuses a call as too late.
func expired(t *msg.Turn) *msg.Outcome {
	o := t.Withdrawn()
	o.Err = msg.Errorf(msg.CodeDeadlineExceeded, "the deadline passed before an executor was free")
	return o
}

// takeWithdrawal reports whether a turn that has left the queue was withdrawn.
func (q *queue) takeWithdrawal(t *msg.Turn) bool {
	id := turnID{t.Partition, t.Run}
	found := q.withdrawn[id]
	delete(q.withdrawn, id)
	if q.length+q.held == 0 { // the others have come too late
		q.withdrawn = nil
	}
	return found
}
