package engine

import "github.com/holdfast-io/holdfast/internal/msg"

// addresses finds the receivers of late replies. A program keeps their addresses in its state, where a change of
// partitions or affinities cannot reach them. See docs/adr/0027.
type addresses struct{ p *Partition }

// present returns a stored address with the partition that gets its reply now.
func (a addresses) present(to msg.ReplyTo) msg.ReplyTo {
	if to.Workflow() && a.p.locks.Knows(to.Target.Kind) { // during a deployment, only other nodes may know it
		to.Origin = a.p.partitionOf(to.Target, "")
	} else {
		to.Origin = to.Origin.Within(a.p.config.Partitions)
	}
	return to
}

// onward returns the address of clients that were expected in this partition. If their answer is not pending here,
// a move has put it into the partition of its id.
func (a addresses) onward(to msg.ReplyTo) msg.ReplyTo {
	to.Origin = a.p.config.Partition
	if home := to.Invocation.Partition().Within(a.p.config.Partitions); home != to.Origin && !a.p.answers.IsPending(to.Invocation) {
		to.Origin = home
	}
	return to
}
