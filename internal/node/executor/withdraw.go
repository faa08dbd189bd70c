package executor

import "github.com/holdfast-io/holdfast/internal/msg"

type turnID struct {
	partition msg.Partition
	run       uint64
}

// Withdraw keeps a waiting turn from beginning, so that a paused or terminated run does nothing later. The turn keeps
// its place, and then gets the outcome of Withdrawn.
func (p *Pool) Withdraw(partition msg.Partition, run uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.queue.withdrawn == nil {
		p.queue.withdrawn = map[turnID]bool{}
	}
	p.queue.withdrawn[turnID{partition, run}] = true
}

// Withdrawn returns the outcome of a turn that has not begun.
func Withdrawn(t *msg.Turn) *msg.Outcome {
	return &msg.Outcome{Run: t.Run, Fault: "the turn was withdrawn", Passing: true}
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
