package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file has the engine's part in the turns that local steps divide. See docs/adr/0170.

// prepareNext follows the record of a turn, and notes all that the next turn has to know.
func (g *group) prepareNext(o *msg.Outcome, record msg.Index) {
	owned := g.i.owned
	owned.previous, owned.awaitsLog = g.run.id, o.AwaitsLog
	if o.HasResults {
		owned.results = record
	}
	if o.Yielded {
		backlog{g.p, g.i}.catchUp()
	}
}

// isPutOff reports whether an input is a query that has to wait until the run does: between two steps it
// could precede Answer, or see half a change. The check of a promise's value runs no code of the user.
func (in *input) isPutOff(w *msg.Workflow) bool {
	return w.Yielded && w.Unfinished && in.mode() == msg.ModeQuery && in.message.Handler != msg.HandlerPromise
}

// catchUp queues the timers that have become due during a local step, each before the inputs that came after its
// time. The next turn would otherwise begin before the next tick, and go on past a deadline.
func (b backlog) catchUp() {
	p, i := b.p, b.i
	if next := p.timers.Next(); i.owned.reminders.Len() == 0 || next == 0 || next > p.now {
		return
	}
	timers := b.overdueTimers()
	if len(timers) == 0 {
		return
	}
	waiting := make([]*input, i.live.queue.Len())
	for n := range waiting {
		waiting[n] = p.queues.pop(i)
	}
	for _, in := range waiting {
		timers = b.queueUntil(timers, moment{time: in.since()})
		p.queues.push(i.live, in)
	}
	b.queueUntil(timers, moment{time: msg.Never})
	i.live.passed = 0
}

// isReturned reports whether an input is an update that has failed earlier: see msg.HeaderFailure.
func (in *input) isReturned() bool {
	return in.message.Kind == msg.MessageSend && msg.HeaderOf(in.message.Headers, msg.HeaderFailure) != ""
}

// buryReturned makes a dead letter of such an input, without running its handler.
func (in *input) buryReturned(p *Partition) {
	m := *in.message
	reason := msg.HeaderOf(m.Headers, msg.HeaderFailure)
	m.Headers = slices.DeleteFunc(slices.Clone(m.Headers), func(h msg.Header) bool { return h.Name == msg.HeaderFailure })
	in.message = &m
	p.buryInput(in, msg.Errorf(msg.CodeFailed, "%s", reason), reason)
}
