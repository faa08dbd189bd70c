package node

import (
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/marks/suspects"
	"github.com/holdfast-io/holdfast/internal/program"
)

// search submits turns and attempts of activities to their pools. If inputs may have ended the
// last process, a suspects.Gate first tries these and delays all others. The log groups of a
// node share one.
type search struct {
	remote map[string]bool // activities that run in other processes
	began  time.Time
	view   atomic.Pointer[gateView]

	crashPause crashPause

	// order is held from the moment at which the gate starts runs until the pools have them,
	// so that an activity cannot end before it was submitted. Meanwhile, a pool may wait for
	// a run that is ending, which needs only mu.
	order sync.Mutex
	timer *time.Timer

	mu   sync.Mutex
	gate suspects.Router[*group]
}

// localRun is a turn or an attempt of an activity with its log group.
type localRun = suspects.Local[*group]

// gateView is a copy of the state of the gate, so that most runs can pass it without a lock.
type gateView struct {
	open   bool
	paused bool                         // see suspects.Gate.Pause
	idle   bool                         // it is open, no run waits in it, and it needs to know of no end
	absent map[msg.Fingerprint]struct{} // suspects that have not arrived
	trial  msg.Trial
}

// passes reports whether a run need not be submitted to the gate.
func (v *gateView) passes(input func() msg.Fingerprint) bool {
	if !v.open || len(v.absent) == 0 {
		return v.open
	}
	_, suspect := v.absent[input()]
	return !suspect
}

func newSearch(p program.Program, found []suspects.Suspect) *search {
	s := &search{began: time.Now(), remote: map[string]bool{}}
	s.gate = suspects.NewRouter[*group](s.now(), found)
	for _, a := range p.Describe().Activities {
		if a.Remote { // an empty map answers without hashing
			s.remote[a.Name] = true
		}
	}
	s.timer = time.AfterFunc(math.MaxInt64, s.onTimer)
	s.update()
	return s
}

// inherit adds the suspects of a log group that the node has taken over.
func (s *search) inherit(g *group) {
	s.order.Lock()
	defer s.order.Unlock()
	s.mu.Lock()
	s.gate.Inherit(s.now(), g.suspects, g.config.Host.Identity().Owns)
	s.mu.Unlock()
	s.startRuns()
}

// now returns a monotonic time. If the gate used the system clock, a change of the clock could
// keep it closed.
func (s *search) now() msg.Time { return 1 + msg.Time(time.Since(s.began)) }

// submitTurns submits turns. It changes the slice but does not keep it.
func (s *search) submitTurns(g *group, list []*msg.Turn) {
	v, passed := s.view.Load(), list[:0]
	var held []suspects.Run[localRun]
	for _, t := range list {
		if v.passes(t.Fingerprint) {
			t.Trial = v.trial
			passed = append(passed, t)
		} else {
			held = append(held, suspects.OfTurn(g, t))
		}
	}
	g.executors.Submit(passed)
	s.submitToGate(held)
}

// submitTasks submits attempts of activities. It changes the slice but does not keep it.
func (s *search) submitTasks(g *group, list []*msg.TaskRun) {
	v, passed := s.view.Load(), list[:0]
	var held []suspects.Run[localRun]
	for _, r := range list {
		paused := v.paused && s.crashPause.holds(r)
		r.Inherited = r.Inherited && (g.seized || r.Ticket != nil)
		switch {
		case s.remote[r.Task.Activity], r.NeverBegins(), !paused && v.passes(r.Fingerprint):
			r.Trial = v.trial
			passed = append(passed, r)
		case paused:
			held = append(held, v.pausedRun(g, r))
		default:
			held = append(held, suspects.OfTask(g, r))
		}
	}
	g.activities.Submit(passed)
	s.submitToGate(held)
}

func (s *search) submitToGate(held []suspects.Run[localRun]) {
	if len(held) == 0 {
		return
	}
	s.order.Lock()
	defer s.order.Unlock()
	s.mu.Lock()
	for _, r := range held {
		s.gate.Submit(r)
	}
	s.mu.Unlock()
	s.startRuns()
}

// interrupt stops an attempt of an activity. A recalled one still has an outcome.
func (s *search) interrupt(g *group, r *msg.TaskRun) {
	if !s.view.Load().idle {
		s.order.Lock()
		defer s.order.Unlock()
		s.mu.Lock()
		waiting := s.gate.Interrupt(r)
		s.mu.Unlock()
		if waiting != nil {
			g.activities.Submit([]*msg.TaskRun{waiting})
		}
	}
	switch {
	case r.Spared:
		g.activities.RecallWaiting(r.ID())
	case r.Recalled:
		g.activities.Recall(r.ID())
	default:
		g.activities.Interrupt(r.ID())
	}
}

// holds reports whether the attempt of a task waits in the gate.
func (s *search) holds(task msg.TaskID) bool {
	if s.view.Load().idle {
		return false
	}
	run := msg.TaskRun{Target: task.Target, Task: msg.Task{Run: task.Name.Run, Step: task.Name.Step}}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.gate.Holds(run.Fingerprint())
}

// withdrawTurn ends a turn that the gate still holds back, so that a paused or terminated run does nothing later.
func (s *search) withdrawTurn(turn msg.Fingerprint) {
	s.mu.Lock()
	waiting := s.gate.TakeBack(turn)
	s.mu.Unlock()
	if waiting != nil {
		t := waiting.Value.Turn
		waiting.Value.Group.driver.Command(t.Partition, t.Ended(t.Withdrawn()))
	}
}

// ended tells the gate that a run has ended. It is safe to call from a pool.
func (s *search) ended(input msg.Fingerprint) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.gate.Ended(input) {
		s.timer.Reset(0)
	}
}

func (s *search) turnEnded(t *msg.Turn) {
	if suspects.OnTrial(t.Trial) {
		s.ended(t.Fingerprint())
	}
}

func (s *search) taskEnded(o *msg.TaskOutcome) {
	if !s.view.Load().idle {
		run := msg.TaskRun{Target: o.Target, Task: msg.Task{Run: o.Name.Run, Step: o.Name.Step}}
		s.ended(run.Fingerprint())
	}
}

// onTimer starts the runs that are due.
func (s *search) onTimer() {
	s.order.Lock()
	defer s.order.Unlock()
	s.startRuns()
}

// startRuns submits the runs that may start now to the pools. The caller holds s.order.
func (s *search) startRuns() {
	s.mu.Lock()
	begun := s.gate.Begin(s.now())
	s.mu.Unlock()
	for _, r := range begun {
		s.logSuspect(&r)
		if r.Task {
			r.Value.Group.activities.Submit([]*msg.TaskRun{r.Value.Task})
		} else {
			r.Value.Group.executors.Submit([]*msg.Turn{r.Value.Turn})
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.update()
}

// logSuspect writes a suspect to the log before it starts. If it crashes the process, this is the
// last line. After only one death, it writes nothing: the process may have been ended from
// outside.
func (s *search) logSuspect(r *suspects.Run[localRun]) {
	if r.Trial.Deaths < 2 {
		return
	}
	target, what := msg.Ref{}, slog.Attr{}
	if r.Task {
		run := r.Value.Task
		target, what = run.Target, slog.String("activity", run.Task.Activity)
	} else {
		m := r.Value.Turn.Message
		target, what = m.Target, slog.String("handler", m.Handler)
	}
	r.Value.Group.config.Logger.Warn("starting an input that may have crashed the last processes",
		"kind", target.Kind, "key", target.Key, what, "processes", r.Trial.Deaths)
}

// update publishes a new view of the gate and sets the timer for its next step.
func (s *search) update() {
	v := &gateView{open: s.gate.Open(), absent: map[msg.Fingerprint]struct{}{}, trial: s.gate.Trial()}
	v.idle = v.open && s.gate.Idle() && !s.gate.MayDelayAbsent()
	v.paused = s.gate.IsPaused()
	for input := range s.gate.Absent() {
		v.absent[input] = struct{}{}
	}
	s.view.Store(v)
	next := s.gate.Next()
	if next == 0 && len(v.absent) > 0 {
		next = s.gate.ForgetAt()
	}
	if next > 0 {
		s.timer.Reset(max(0, time.Duration(next-s.now())))
	}
}

// stop stops the timer, so that no more runs start.
func (s *search) stop() { s.timer.Stop() }
