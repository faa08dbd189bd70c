package suspects

import "github.com/holdfast-io/holdfast/internal/msg"

// Local is a turn or an attempt of an activity that runs in this process, with its log group.
type Local[G any] struct {
	Turn  *msg.Turn    // nil for an attempt
	Task  *msg.TaskRun // nil for a turn
	Group G
}

// OfTurn returns a turn as a run.
func OfTurn[G any](group G, t *msg.Turn) Run[Local[G]] {
	return Run[Local[G]]{Input: t.Fingerprint(), Value: Local[G]{Turn: t, Group: group}}
}

// OfTask returns an attempt of an activity as a run.
func OfTask[G any](group G, r *msg.TaskRun) Run[Local[G]] {
	return Run[Local[G]]{Input: r.Fingerprint(), Task: true, Value: Local[G]{Task: r, Group: group}}
}

// Router is the gate in front of the pools of a node, live or simulated. It decides which runs the pools get.
type Router[G any] struct{ *Gate[Local[G]] }

// NewRouter is NewGate for a Router.
func NewRouter[G any](now msg.Time, suspects []Suspect) Router[G] {
	return Router[G]{NewGate[Local[G]](now, suspects)}
}

// Begin returns the runs that may start now. Their turns and attempts have their trials.
func (r Router[G]) Begin(now msg.Time) []Run[Local[G]] {
	begun := r.Gate.Begin(now)
	for _, run := range begun {
		if run.Task {
			run.Value.Task.Trial = run.Trial
		} else {
			run.Value.Turn.Trial = run.Trial
		}
	}
	return begun
}

// Interrupt removes the waiting attempt that an interrupt names. It returns that attempt if the engine awaits a report:
// the outcome of a recalled one, or the end of a permit. The caller submits it to its pool, which does not begin it,
// and then passes on the interrupt in any case.
func (r Router[G]) Interrupt(interrupt *msg.TaskRun) *msg.TaskRun {
	if interrupt.Recalled {
		waiting := r.TakeBack(interrupt.Fingerprint())
		if waiting == nil {
			return nil
		}
		waiting.Value.Task.Recalled = true
		return waiting.Value.Task
	}
	waiting := r.Withdraw(interrupt.Fingerprint())
	if waiting == nil || waiting.Value.Task.Ticket == nil {
		return nil
	}
	waiting.Value.Task.Unwanted = true
	return waiting.Value.Task
}
