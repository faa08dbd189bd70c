package world

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/quiesce"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// This file carries out fault.GracefulStop, in the three phases of a server (docs/design/shutdown.md#the-three-phases-of-a-stop).
// Other faults go on meanwhile.

// The times of a server with the default shutdown timeout of 30 seconds.
const (
	stopWorkMax     = 25 * time.Second // for all phases together
	stopQuietMax    = 2 * time.Second  // for requests of which none is answered
	stopReturnMax   = 100 * time.Millisecond
	stopMessagesMax = time.Second
	stopTurnsMax    = time.Second
	stopFlushMax    = 3 * time.Second
)

// Stop sends SIGTERM to the process of a machine soon, unless it is stopping already. Another one starts later.
func (w *World) Stop(machine int) {
	w.after(0, nil, func() {
		if p := w.machines[machine].process; p != nil && !p.stopping {
			p.shutDown()
		}
	})
}

// shutDown begins to stop the process, as SIGTERM does. A node of a cluster first gives its log groups away.
func (p *process) shutDown() {
	w := p.world
	w.trace.Line(w.clock, "fault: %v", fault.GracefulStop)
	w.result.Stops++
	p.stopping = true
	p.hold = quiesce.New(p.program.Describe())
	for _, g := range p.groups {
		g.activities.unmarkAll()
		w.result.Awaited += len(g.executors.timed)
	}
	s := shutdown{p, w.clock + stopWorkMax}
	if p.node == nil {
		s.finishUnrepeatable()
		return
	}
	if p.node.left == 0 {
		p.node.announceLeave()
	}
	s.await(s.left(), p.node.mayEnd, s.finishUnrepeatable)
}

// shutdown is the stop of a process.
type shutdown struct {
	*process
	workEnd time.Duration
}

// left returns the time that remains for the phases.
func (s shutdown) left() time.Duration { return s.workEnd - s.world.clock }

// await calls next when a condition holds or the time is over, and never within the present event.
func (s shutdown) await(most time.Duration, holds func() bool, next func()) {
	s.quiet.poll(most, holds, func() { s.after(0, next) })
}

// all returns a condition that holds if another one does for each log group that the process still has.
func (s shutdown) all(holds func(*group) bool) func() bool {
	return func() bool { return !slices.ContainsFunc(s.groups, func(g *group) bool { return !holds(g) }) }
}

// runs reports whether a chosen attempt runs in the process.
func (s shutdown) runs(chosen func(*msg.TaskRun) bool) bool {
	return slices.ContainsFunc(s.groups, func(g *group) bool { return g.activities.runs(chosen) })
}

// finishUnrepeatable is the first phase.
func (s shutdown) finishUnrepeatable() {
	s.hold.HoldUnrepeatable()
	workers := s.hub
	if workers != nil {
		workers.step(workers.table.BeginStop)
	}
	// Initialisers are not held yet, so only the present attempts count.
	first := map[*msg.TaskRun]bool{}
	for _, g := range s.groups {
		for _, one := range g.activities.current {
			first[one.run] = s.hold.IsUnrepeatable(one.run)
		}
	}
	s.await(s.left(), func() bool {
		return !s.runs(func(r *msg.TaskRun) bool { return first[r] }) && (workers == nil || workers.table.Unrepeatable() == 0)
	}, s.finishHeld)
}

// finishHeld is the second phase.
func (s shutdown) finishHeld() {
	s.world.trace.Line(s.world.clock, "process %d holds its runs", s.number)
	s.hold.Stop(stopWorkMax)
	for _, g := range s.groups {
		g.commandAll(msg.Command{Kind: msg.CommandHold})
	}
	s.keepRefusingWaits()
	s.await(s.left(), func() bool { return !s.runs(s.hold.CoversAttempt) }, func() {
		s.await(s.left(), s.all((*group).settle), s.finishInitialisers)
	})
}

// finishInitialisers ends the second phase. New entities come last, because all other work may need them.
func (s shutdown) finishInitialisers() {
	for _, g := range s.groups {
		g.activities.held = s.hold.IsUnrepeatable
	}
	s.await(s.left(), func() bool { return !s.runs(s.hold.IsUnrepeatable) }, s.closeGate)
}

// closeGate is the third phase.
func (s shutdown) closeGate() {
	s.world.trace.Line(s.world.clock, "process %d refuses requests", s.number)
	s.ingress.Stop()
	for _, c := range s.calls() {
		if c.request.Wait {
			c.giveUp(errBroken)
		}
	}
	s.awaitAnswers(s.calls())
}

// awaitAnswers waits for accepted requests as long as some are answered.
func (s shutdown) awaitAnswers(open []*call) {
	hasEnded := func(c *call) bool { return c.ended }
	s.await(min(stopQuietMax, s.left()), func() bool { return len(open) == 0 || slices.ContainsFunc(open, hasEnded) }, func() {
		if slices.ContainsFunc(open, hasEnded) {
			s.awaitAnswers(slices.DeleteFunc(open, hasEnded))
			return
		}
		s.closeActivities()
	})
}

func (s shutdown) closeActivities() {
	for _, g := range s.groups {
		g.activities.closed = true
	}
	haveEnded := s.all(func(g *group) bool { return g.activities.running == 0 })
	s.await(s.left(), haveEnded, func() {
		for _, g := range s.groups {
			g.activities.cancelAll()
		}
		s.await(stopReturnMax, haveEnded, s.awaitMessages)
	})
}

func (s shutdown) awaitMessages() {
	for _, g := range s.groups {
		g.activities.interruptAll()
	}
	s.await(stopMessagesMax, s.all((*group).idle), s.closeExecutors)
}

func (s shutdown) closeExecutors() {
	for _, g := range s.groups {
		g.closeWorkers()
		g.executors.closed = true
	}
	s.await(max(s.left(), stopTurnsMax), s.all(func(g *group) bool { return g.executors.running == 0 }), s.flush)
}

func (s shutdown) flush() {
	for _, g := range s.groups {
		g.executors.interrupted = true
		g.executors.interruptSteps()
		g.flushing = len(g.loops)
		g.tellAll(inputFlush)
	}
	s.await(stopFlushMax, s.all(func(g *group) bool { return g.flushing == 0 && !g.saving && !g.writing }), s.exit)
}

func (s shutdown) exit() {
	if s.node != nil {
		s.node.quit()
		return
	}
	w, g := s.world, s.groups[0]
	if err := g.host.Close(); err != nil { // a fault of the disk; the next start checks that no durable record is lost
		w.trace.Line(w.clock, "the host does not close: %v", err)
	}
	if !w.doomed() {
		w.trace.Line(w.clock, "the process has stopped")
		s.machine.endProcess(fault.GracefulStop)
	}
}
