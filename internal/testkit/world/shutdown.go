package world

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// This file carries out fault.GracefulStop, in the stages of node.Node.Close. Other faults go on meanwhile.

// The times of a server with the default shutdown timeout of 30 seconds.
const (
	stopWorkMax     = 25 * time.Second // for requests and activities together
	stopMessagesMax = time.Second
	stopTurnsMax    = time.Second
	stopFlushMax    = 3 * time.Second
)

// shutDown begins to stop the process, as SIGTERM does.
func (p *process) shutDown() {
	w := p.world
	w.trace.Line(w.clock, "fault: %v", fault.GracefulStop)
	p.stopping = true
	switch {
	case p.node == nil:
		shutdown{group: p.groups[0], workEnd: w.clock + stopWorkMax}.drainRequests()
	case p.node.left == 0:
		p.node.leaveCluster()
	}
}

// shutdown is the stop of a process that is alone.
type shutdown struct {
	*group
	workEnd time.Duration
}

// await calls next when a condition holds or the time is over, and never within the present event.
func (s shutdown) await(most time.Duration, holds func() bool, next func()) {
	s.process.quiet.poll(most, holds, func() { s.after(0, next) })
}

func (s shutdown) drainRequests() {
	s.process.ingress.Stop()
	s.await(stopWorkMax, s.isDrained, s.closeActivities)
}

// isDrained reports whether no admitted request can still get its reply in time.
func (s shutdown) isDrained() bool {
	if !slices.ContainsFunc(s.world.calls, func(c *call) bool { return c.process == s.process }) {
		return true
	}
	end := s.now().Add(s.workEnd - s.world.clock)
	return s.idle() && !slices.ContainsFunc(s.loops, func(l *partition.Loop) bool { return !l.Idle(end) })
}

func (s shutdown) closeActivities() {
	s.activities.closed = true
	s.await(s.workEnd-s.world.clock, func() bool { return s.activities.running == 0 }, func() {
		s.activities.interruptAll()
		s.await(stopMessagesMax, s.idle, s.closeExecutors)
	})
}

func (s shutdown) closeExecutors() {
	s.closeWorkers()
	s.executors.closed = true
	s.await(stopTurnsMax, func() bool { return s.executors.running == 0 }, func() {
		s.executors.interrupted = true
		s.executors.interruptSteps()
		s.flush()
	})
}

func (s shutdown) flush() {
	s.flushing = len(s.loops)
	s.tellAll(inputFlush)
	s.await(stopFlushMax, func() bool { return s.flushing == 0 && !s.saving && !s.writing }, s.exit)
}

func (s shutdown) exit() {
	w := s.world
	s.saver.Close()
	if err := s.host.Close(); err != nil { // a fault of the disk; the next start checks that no durable record is lost
		w.trace.Line(w.clock, "the host does not close: %v", err)
	}
	if !w.doomed() {
		w.trace.Line(w.clock, "the process has stopped")
		s.process.machine.endProcess(fault.GracefulStop)
	}
}
