package engine

import (
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file parks a run whose turn the program has given up for lack of memory, and tries it again
// (docs/design/memory-pressure.md#runs-that-are-too-wide).
//
// Invariants:
//
//  1. Such a run gets no turn during a shortage, unless it is resumed or cancelled.
//  2. Its cancellation passes all other inputs, and may divide a turn. The run would otherwise have to grow first.
//  3. Between the parts of that cancellation, the run gets only replies. A signal could end a wait that the cancellation has to end.
//  4. While such a run awaits its stopped activities, it gets no turn without a reply, except the first one after a load.

// The pause before the next turn doubles until a turn is recorded. Parking frees the strands of the run,
// so the end of a shortage does not show that the run fits.
const (
	widePauseMin = time.Second
	widePauseMax = 5 * time.Minute
)

// wideTurn describes a turn that was given up for lack of memory.
type wideTurn struct {
	parked    *msg.Parked // live.parked, until the run is resumed
	neededKiB uint32
}

// neededKiB returns msg.Turn.NeededKiB. Only retryWideAt keeps the count of faults.
func (l *live) neededKiB() uint32 {
	if l.wide == nil || l.faults == 0 {
		return 0
	}
	return l.wide.neededKiB
}

// parkWide ends a turn whose outcome has NeededKiB.
func (g *group) parkWide(o *msg.Outcome) {
	p, i, l := g.p, g.i, g.i.live
	reason := o.Fault
	if o.Passing && l.wide != nil { // the program has not replayed the run, so it could not count the steps
		reason = l.wide.parked.Reason
	}
	g.handleFault(reason, true)
	l.wide = &wideTurn{l.parked, o.NeededKiB}

	pause := min(widePauseMin<<min(l.faults-1, 16), widePauseMax)
	p.retryWideAt(i, l.parked, p.now.Add(pause))

	// The cancellation may have come during the turn, or before a restart.
	if !g.hasWideCancellation() {
		p.resumeIfCancelled(i)
	}
}

// retryWideAt resumes a run at a time, or at the end of the shortage after it, if the run is still parked for that reason.
func (p *Partition) retryWideAt(i *instance, why *msg.Parked, at msg.Time) {
	p.timers.Arm(at, func(p *Partition) {
		switch {
		case i.live == nil || i.live.parked != why:
		case p.memory.isShort():
			p.retryWideAt(i, why, p.now.Add(widePauseMin))
		default:
			faults := i.live.faults
			p.unpark(i)
			i.live.faults = faults
			p.startNext(i)
		}
	})
}

// resumeIfCancelled resumes a run that is parked for its width, if a cancellation waits. The caller starts it.
func (p *Partition) resumeIfCancelled(i *instance) {
	if l := i.live; l.wide != nil && l.parked == l.wide.parked && p.placeOfWideCancellation(i) >= 0 {
		p.unpark(i)
	}
}

// placeOfWideCancellation returns the place in the queue of a cancellation that passes the other inputs, or -1.
func (p *Partition) placeOfWideCancellation(i *instance) int {
	for n := range i.live.queue.Len() {
		switch in := *i.live.queue.At(n); {
		case in.mode() == msg.ModeWorkflow && in.message.OnConflict == msg.ConflictReplace: // a later one is for the next run
			return -1
		case in.message.Kind == msg.MessageCancel && !in.isStale(i.workflow()):
			return n
		}
	}
	return -1
}

// addWideCancellation adds such a cancellation to the group, and reports whether there is one.
func (g *group) addWideCancellation() bool {
	place := g.p.placeOfWideCancellation(g.i)
	if place < 0 {
		return false
	}
	in := g.p.queues.remove(g.i, place)
	d := in.delivery()
	d.Name = msg.WideCancellation
	g.inputs = append(g.inputs, in)
	g.add(d)
	return true
}

func (g *group) hasWideCancellation() bool {
	last := len(g.deliveries) - 1
	return last >= 0 && g.deliveries[last].Kind == msg.DeliveryCancel && g.deliveries[last].Name == msg.WideCancellation
}

// addReplies adds waiting replies to the group, also those of activities: see msg.Outcome.TakesReplies.
// They take several times more memory in a queue than in the run.
func (g *group) addReplies(w *msg.Workflow) {
	for n := 0; n < g.i.live.queue.Len() && !g.isFull(); {
		in := *g.i.live.queue.At(n)
		isReply := in.message.Kind == msg.MessageReply || in.message.Kind == msg.MessageActivityOutcome
		if !isReply || in.isStale(w) || g.decideDelivery(in, w) != gatherTake {
			n++
			continue
		}
		g.inputs = append(g.inputs, g.p.queues.remove(g.i, n))
		g.add(in.delivery())
	}
}
