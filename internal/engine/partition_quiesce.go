package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// quiescence holds the runs of a partition whose owner is about to give it up (docs/design/shutdown.md#the-three-phases-of-a-stop).
//
// Invariants:
//
//  1. It never ends, and records nothing but the outcomes of activities. The next owner continues as after a crash.
//  2. It refuses only requests from outside that have had no effect, and that cannot be answered by this owner.
//  3. A move refuses nothing: its requests go to the next owner.
type quiescence struct {
	p         *Partition
	announced bool // by msg.CommandHold
	draining  bool // msg.Command.Drain of the last such command
	moving    bool // since msg.CommandSettle
}

// holds reports whether a run gets no turn.
func (s *quiescence) holds(i *instance) bool {
	return s.isStopping(i.ref.Kind) || (s.moving && i.kind != nil && i.kind.IsHoldable())
}

// isStopping reports whether the whole process holds the runs of a kind.
func (s *quiescence) isStopping(kind string) bool {
	return s.p.config.Holds != nil && s.p.config.Holds(kind)
}

// stepHold refuses the calls that wait for the locks of held runs, now and later.
func stepHold(p *Partition, c *msg.Command) {
	s := &p.quiescence
	s.announced = true
	s.draining = c.Drain
	for _, key := range p.locks.Locks("", 0) {
		p.resumeInputsAt(key.Ref)
	}
}

// stepSettle holds all runs, and tells the waiter whether one still has a turn, and whether a handler works towards the
// answer to a call.
func stepSettle(p *Partition, c *msg.Command) {
	p.quiescence.moving = true
	var reply msg.Reply
	for _, r := range p.runs.all() {
		// The turn of a queued run only makes its claim, and new starts would never let those end.
		if w := r.target.workflow(); r.group != nil && p.quiescence.holds(r.target) && w != nil && !w.Queued {
			reply.Found = true
		}
		if r.input != nil && (r.input.external || r.target.live.hasQueuedCall()) {
			reply.Status = msg.StatusPending
		}
	}
	p.out.reply(c.Waiter, p.index, reply)
}

// hasQueuedCall reports whether a request from outside waits in the queue.
func (l *live) hasQueuedCall() bool {
	for n := range l.queue.Len() {
		if (*l.queue.At(n)).external {
			return true
		}
	}
	return false
}

// refuseLockedOut refuses the calls at an entity whose inputs all wait, if a held run has its lock.
func (s *quiescence) refuseLockedOut(i *instance) {
	p := s.p
	if !s.announced {
		return
	}
	if key := p.locks.KeyOf(i.ref); !key.IsLocked() || !slices.ContainsFunc(key.Holders, s.isHeld) {
		return
	}
	for n := i.live.queue.Len() - 1; n >= 0; n-- {
		if in := *i.live.queue.At(n); in.external {
			p.refuseFlight(p.queues.remove(i, n), msg.ErrHeld)
		}
	}
}

// isHeld reports whether this process holds the holder of a lock. One on another node still releases it.
func (s *quiescence) isHeld(h msg.LockHolder) bool {
	run := h.Holder.Workflow
	isElsewhere := s.p.config.IsElsewhere
	return s.isStopping(run.Kind) && (isElsewhere == nil || !isElsewhere(s.p.partitionOf(run, "")))
}

// cannotAnswer reports whether an input is a query that needs a turn of its held run. Waiting is the number of
// inputs before it. An answer without them would miss a signal that was confirmed, which only a drain allows.
func (s *quiescence) cannotAnswer(in *input, waiting int) bool {
	i := in.target
	if in.mode() != msg.ModeQuery || in.message.Handler == msg.HandlerPromise || !s.holds(i) {
		return false
	}
	switch w := i.workflow(); {
	case w.Paused || w.Due > 0 || w.Queued: // the next owner would give the same answer
		return false
	case w.Yielded || w.Unfinished || i.entries() == 0:
		return true
	default:
		return !s.draining && (waiting > 0 || len(w.Begin) > 0 || i.carries())
	}
}

// refuses reports whether such a query gets an error. Otherwise it waits for the next owner.
func (s *quiescence) refuses(in *input) bool { return in.external && s.isStopping(in.target.ref.Kind) }
