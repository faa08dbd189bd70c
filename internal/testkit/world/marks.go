package world

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/marks/suspects"
)

// ledger stores the marks of a cluster's node in the database, as a live node does.
type ledger struct {
	suspects.Ledger
	process *process
	waiting []waitingRun // by ticket
	storing bool
}

// waitingRun is a run that waits for its mark.
type waitingRun struct {
	ticket suspects.Ticket
	start  func()
}

// beginRun notes a run, and calls run when it may start.
func (l *ledger) beginRun(g *group, p msg.Partition, input func() msg.Fingerprint, trial msg.Trial, run func(clear func())) {
	if !l.Active() {
		run(func() {})
		return
	}
	ticket, wait := l.Begin(l.process.search.now(), p, input(), trial)
	g.tickets = append(g.tickets, ticket)
	start := func() { run(func() { l.End(ticket) }) }
	if !wait {
		start()
		return
	}
	l.waiting = append(l.waiting, waitingRun{ticket, func() { g.after(0, start) }})
	l.store()
}

// store stores the next change, if there is one, and starts the runs that wait for it.
func (l *ledger) store() {
	if l.storing {
		return
	}
	n := l.process.node
	calm := l.Calm(n.process.search.now())
	memory, covered, changed := l.Marks()
	if l.storing = calm || changed; !l.storing {
		return
	}
	n.session.Try(l.process.quiet.after, func() {
		if calm {
			_ = n.session.Calm(endless{}) // memory does not fail
		} else {
			_ = n.session.Mark(endless{}, memory)
		}
	}, func(bool) {
		for len(l.waiting) > 0 && (calm || l.waiting[0].ticket <= covered) {
			l.waiting[0].start()
			l.waiting = l.waiting[1:]
		}
		l.storing = false
		l.store()
	})
}
