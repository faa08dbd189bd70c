package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file tells a runner whether the log still needs an attempt that a worker has kept from an earlier owner.

// isAboutKeptAttempt reports whether a heartbeat is that question. The only other one with a waiter asks for a consent.
func isAboutKeptAttempt(o *msg.TaskOutcome) bool { return o.Waiter != nil && o.Once == 0 }

// answerKeptAttempt replies with Found if the attempt is the present one of its task, or still has a permit. Otherwise no
// owner will ask for it, because the reply waits until the present state is durable.
func answerKeptAttempt(p *Partition, o *msg.TaskOutcome) {
	var reply msg.Reply
	if i := p.findInstance(o.Target); i != nil {
		x := i.task(o.Name)
		isItsPermit := func(t *ticket) bool { return t.Task == o.Name && t.Attempt == o.Attempt }
		reply.Found = (x != nil && x.Attempt == o.Attempt) || slices.ContainsFunc(i.allTickets(), isItsPermit)
	}
	p.out.reply(o.Waiter, p.index, reply)
}
