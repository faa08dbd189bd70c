package world

import (
	"time"

	"github.com/holdfast-io/holdfast/internal/marks"
	"github.com/holdfast-io/holdfast/internal/marks/suspects"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/world/fault"
)

// search passes runs through a gate, as a node does: while some inputs may have
// ended the last process, other inputs wait.
type search struct {
	process *process
	gate    *suspects.Gate[suspects.Local]
	lookAt  msg.Time // when begin is planned; 0: it is not
}

func (s *search) init(p *process, found []suspects.Suspect) {
	s.process = p
	s.gate = suspects.NewGate[suspects.Local](s.now(), found)
}

// now is never 0, which has a meaning of its own for a gate.
func (s *search) now() msg.Time { return 1 + msg.Time(s.process.world.clock) }

func (s *search) submitTurn(t *msg.Turn) {
	if s.gate.Passes(t.Fingerprint) {
		t.Trial = s.gate.Trial()
		s.process.executors.submit(t)
		return
	}
	s.gate.Submit(suspects.OfTurn(t))
	s.begin()
}

func (s *search) submitTask(r *msg.TaskRun) {
	if s.gate.Passes(r.Fingerprint) {
		r.Trial = s.gate.Trial()
		s.process.activities.submit(r)
		return
	}
	s.gate.Submit(suspects.OfTask(r))
	s.begin()
}

func (s *search) interrupt(r *msg.TaskRun) {
	s.gate.Withdraw(r.Fingerprint())
	s.process.activities.interrupt(r)
}

func (s *search) ended(input msg.Fingerprint) {
	if s.gate.Ended(input) {
		s.begin()
	}
}

// begin submits the runs that the gate lets begin now, and plans its next call.
func (s *search) begin() {
	for _, r := range s.gate.Begin(s.now()) {
		if r.Task {
			r.Value.Task.Trial = r.Trial
			s.process.activities.submit(r.Value.Task)
		} else {
			r.Value.Turn.Trial = r.Trial
			s.process.executors.submit(r.Value.Turn)
		}
	}
	next := s.gate.Next()
	if next == 0 || next == s.lookAt {
		return
	}
	s.lookAt = next
	s.process.world.after(max(0, time.Duration(next-s.now())), s.process, func() {
		if s.lookAt == next {
			s.lookAt = 0
		}
		s.begin()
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
	w.after(took, p, func() {
		w.trace.Line(w.clock, "the program ends its process")
		w.endProcess(fault.Crash)
	})
	return true
}

// mark marks a run, until clear is called.
func (p *process) mark(set func(*marks.Mark)) (clear func()) {
	place := p.marks.Take()
	set(place)
	return func() {
		place.Clear()
		p.marks.Put(place)
	}
}
