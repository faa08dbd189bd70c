package world

import (
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/marks"
	"github.com/holdfast-io/holdfast/internal/node/marks/suspects"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// search passes runs through a gate, as a node does: while some inputs may have
// ended the last process, other inputs wait.
type search struct {
	process *process
	gate    suspects.Router[*group]
	lookAt  msg.Time // when begin is planned; 0: it is not
}

func (s *search) init(p *process, found []suspects.Suspect) {
	s.process = p
	s.gate = suspects.NewRouter[*group](s.now(), found)
}

// now is never 0, which has a meaning of its own for a gate.
func (s *search) now() msg.Time { return 1 + msg.Time(s.process.world.clock) }

func (s *search) submitTurn(g *group, t *msg.Turn) {
	if s.gate.Passes(t.Fingerprint) {
		t.Trial = s.gate.Trial()
		g.executors.submit(t)
		return
	}
	s.gate.Submit(suspects.OfTurn(g, t))
	s.startRuns()
}

func (s *search) submitTask(g *group, r *msg.TaskRun) {
	if r.NeverBegins() || s.gate.Passes(r.Fingerprint) {
		r.Trial = s.gate.Trial()
		g.activities.submit(r)
		return
	}
	s.gate.Submit(suspects.OfTask(g, r))
	s.startRuns()
}

func (s *search) interrupt(g *group, r *msg.TaskRun) {
	if waiting := s.gate.Interrupt(r); waiting != nil {
		g.activities.submit(waiting)
	}
	if !r.Spared {
		g.activities.requestCancel(r)
	}
	if r.Recalled {
		g.activities.recall(r)
	} else {
		g.activities.interrupt(r)
	}
}

// withdrawTurn ends a turn that the gate still holds back.
func (s *search) withdrawTurn(turn msg.Fingerprint) {
	if waiting := s.gate.TakeBack(turn); waiting != nil {
		t := waiting.Value.Turn
		waiting.Value.Group.command(t.Partition, t.Ended(t.Withdrawn()))
	}
}

func (s *search) ended(input msg.Fingerprint) {
	if s.gate.Ended(input) {
		s.startRuns()
	}
}

// startRuns submits the runs that the gate lets begin now, and plans its next call.
func (s *search) startRuns() {
	for _, r := range s.gate.Begin(s.now()) {
		if r.Task {
			r.Value.Group.activities.submit(r.Value.Task)
		} else {
			r.Value.Group.executors.submit(r.Value.Turn)
		}
	}
	next := s.gate.Next()
	if next == 0 || next == s.lookAt {
		return
	}
	s.lookAt = next
	s.process.after(max(0, time.Duration(next-s.now())), func() {
		if s.lookAt == next {
			s.lookAt = 0
		}
		s.startRuns()
	})
}

// Exit ends the process of the handler or activity that calls it, as os.Exit does.
func (w *World) Exit() { w.exiting = true }

// exits reports whether the code that has just run has called Exit. If so, it plans
// the end of the process for when the code would return.
func (w *World) exits(p *process, took time.Duration) bool {
	if !w.exiting {
		return false
	}
	w.exiting = false
	p.after(took, func() {
		w.trace.Line(w.clock, "the program ends its process")
		p.machine.endProcess(fault.Crash)
	})
	return true
}

// markTurn marks a turn and then calls run, which clears the mark when the turn has ended.
func (p *process) markTurn(g *group, t *msg.Turn, run func(clear func())) {
	if p.node != nil {
		p.ledger.beginRun(g, t.Partition, t.Fingerprint, t.Trial, run)
		return
	}
	run(p.mark(func(m *marks.Mark) { m.SetTurn(t) }))
}

// markTask is markTurn for an attempt of an activity.
func (p *process) markTask(g *group, one *attempt, run func(clear func())) {
	switch r := one.run; {
	case p.stopping:
		run(func() {})
	case p.node != nil:
		p.ledger.beginRun(g, r.Partition, r.Fingerprint, r.Trial, run)
	default:
		run(p.mark(func(m *marks.Mark) {
			one.place = m
			m.SetTask(r, p.now())
		}))
	}
}

// mark marks a run in memory, until clear is called.
func (p *process) mark(set func(*marks.Mark)) (clear func()) {
	place := p.marks.Take()
	set(place)
	return func() {
		place.Clear()
		p.marks.Put(place)
	}
}
