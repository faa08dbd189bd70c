package engine

import "github.com/holdfast-io/holdfast/internal/msg"

// This file chooses the inputs for the next turn of an open run.

// gathering is the decision about one queued input.
type gathering uint8

const (
	gatherTake          gathering = iota // the turn gets it
	gatherWait                           // it stays in the queue, and later groups do not look at it until the run changes
	gatherSkip                           // it stays in the queue for the next group
	gatherEndGroup                       // the turn begins without it and the inputs behind it
	gatherCancelWaiting                  // it cancels a run that gets no turn for that
	gatherRefuseHeld                     // it is a query that this process will not answer any more
	gatherAnswerRepeat                   // it gets the answer of an earlier input with its key
	gatherProcessAlone                   // it is processed without a turn
)

// gather is startTurn for an open run that may have work. It fills the group, and requests its turn or frees it.
func (g *group) gather(w *msg.Workflow) bool {
	p, i := g.p, g.i
	held := w.Paused || w.Due > 0 || w.Queued || p.quiescence.holds(i)
	if i.needsClaim() {
		g.requestClaim()
		return true
	}
	if i.live.wide != nil && !held && g.addWideCancellation() {
		g.requestRun()
		return true
	}
	if divided := w.Unfinished && !w.Yielded; !held && (divided || i.carries()) { // before all inputs
		if !divided {
			g.addCarried()
		} else if i.owned.replies {
			g.addReplies(w)
		}
		if divided && i.owned.awaitsReply && len(g.deliveries) == 0 {
			g.free()
			return false
		}
		g.requestRun()
		return true
	}

	for n := i.live.passed; n < i.live.queue.Len() && (held || !g.isFull()); {
		in := *i.live.queue.At(n)
		switch g.decide(in, n, w, held) {
		case gatherTake:
			g.inputs = append(g.inputs, p.queues.removeBehind(i, n))
			g.add(in.delivery())
			g.noteStillWaits(in)
		case gatherWait:
			n++
			i.live.passed = n
		case gatherSkip:
			n++
		case gatherRefuseHeld:
			p.refuseFlight(p.queues.removeBehind(i, n), msg.ErrHeld)
		case gatherEndGroup:
			g.requestRun()
			return true
		case gatherCancelWaiting:
			g.free()
			p.cancelWaiting(i, n)
			return true
		case gatherAnswerRepeat:
			g.free()
			p.answerRepeat(p.queues.removeBehind(i, n), p.earlierAnswer(in))
			return true
		case gatherProcessAlone:
			g.free()
			p.processWithoutTurn(p.queues.removeBehind(i, n))
			return true
		}
	}

	if held || (len(g.deliveries) == 0 && !w.Yielded) {
		g.free()
		return false
	}
	g.requestRun()
	return true
}

// decide returns the decision about the input at a place of the queue. A held run gets no turn now.
func (g *group) decide(in *input, place int, w *msg.Workflow, held bool) gathering {
	p, i, mode := g.p, g.i, in.mode()
	isDelivery := mode != msg.ModeWorkflow && mode != msg.ModeQuery && !in.isStale(w)

	// A run that has not begun has no code to tell, and an invocation that waits would keep its key.
	if isDelivery && in.message.Kind == msg.MessageCancel && (i.hasNotBegun() || ((w.Paused || w.Queued) && i.kind.isForeign())) {
		return gatherCancelWaiting
	}

	// These wait until the header changes: the run is resumed or due, or has created the entity.
	if (isDelivery && held) || (i.initialising() && in.message.Kind != msg.MessageReply && !isForWorkflow(in.message)) {
		return gatherWait
	}

	if held && p.quiescence.cannotAnswer(in, place) {
		if p.quiescence.refuses(in) {
			return gatherRefuseHeld
		}
		return gatherWait
	}
	if i.awaitsEnd(place, w) || (w.Yielded && !held && g.putsOff(in, w)) {
		return gatherWait
	}

	if isDelivery {
		return g.decideDelivery(in, w)
	}

	// The inputs that have left the queue keep their place before this one, and a query sees the run's beginning.
	if len(g.inputs) > 0 || (len(w.Begin) > 0 && !held && mode == msg.ModeQuery) {
		return gatherEndGroup
	}
	return gatherProcessAlone
}

// decideDelivery is decide for an input that the run could get now.
func (g *group) decideDelivery(in *input, w *msg.Workflow) gathering {
	switch {
	case g.passesRepeat(in, w):
		return gatherSkip
	case in.isKeyed() && len(g.inputs) > 0 && !g.looksAhead(w): // The group may have its key.
		return gatherEndGroup
	case in.mode() == msg.ModeSignal && g.cancels(): // The signal would complete the wait that the cancellation ends.
		return gatherEndGroup
	case len(g.deliveries) > 0 && in.isForRemoteOutbox(): // It keeps its order with the remote child's start and cancellation.
		return gatherEndGroup
	}

	isRepeat := g.p.earlierAnswer(in) != nil
	switch {
	case !isRepeat && !in.isForRemoteOutbox():
		return gatherTake
	case len(g.inputs) > 0: // They have left the queue, so their turn comes first.
		return gatherEndGroup
	case isRepeat:
		return gatherAnswerRepeat
	}
	return gatherProcessAlone
}
