package node

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node/marks"
	"github.com/holdfast-io/holdfast/internal/node/marks/suspects"
)

// This file chooses and describes the attempts that wait in a crash pause (docs/design/crashing-inputs.md#the-pause-under-kubernetes).

// suspectsShownMax bounds the suspects in an overview to a part of a screen. The log names all.
const suspectsShownMax = 10

// deadlinePausesMin is the time, in lengths of the pause, that an attempt must have left in order to wait. It thus
// keeps nine tenths of its time.
const deadlinePausesMin = 10

// crashPause is the period of a pause, by the clock of the log group. It is set before the loops start.
type crashPause struct{ began, end msg.Time }

// holds reports whether an attempt waits for the end of the pause.
//
// Not only suspects wait. Another attempt from before the start could be a second culprit, whose crash would make the
// search forget them.
func (p crashPause) holds(r *msg.TaskRun) bool {
	// Attempts that get a permit or run at most once are not marked as inherited.
	wasDue := r.Inherited || max(r.Task.Asked, r.Task.Due) < p.began
	canWait := p.spares(r.Task.Deadline) && p.spares(r.NeededBy)
	isUsedUp := r.Task.Once == msg.OnceBegun // Its function never begins again.
	return wasDue && canWait && !isUsedUp
}

// spares reports whether the pause takes only a small share of the time until a deadline, for which 0 means none.
// Leaving one Timeout would not do, because an attempt also needs time for retries and for the wait for a slot.
func (p crashPause) spares(deadline msg.Time) bool {
	return deadline == 0 || (deadline-p.began)/deadlinePausesMin >= p.end-p.began
}

// pause applies Config.CrashPauseEnd to a new search, given the marks of the last process's attempts.
// A cluster must not call it, because its ledger and its moves would forget the suspects meanwhile.
func (s *search) pause(g *group, attempts []marks.Found) {
	// Turns never wait, so a pause prevents no crash unless an attempt is suspected.
	helps := slices.ContainsFunc(attempts, func(f marks.Found) bool {
		return slices.ContainsFunc(g.suspects, func(x suspects.Suspect) bool { return x.Input == f.Input })
	})
	left := time.Until(g.config.CrashPauseEnd)

	s.mu.Lock()
	defer s.mu.Unlock()
	if !helps || left <= 0 || !s.gate.Pause(s.now().Add(left)) {
		return
	}

	now := g.now()
	s.crashPause = crashPause{began: now, end: now.Add(left)}
	s.update()
	g.config.Logger.Warn("crash pause: earlier activities wait, after several crashes in a row",
		"for", left.Round(time.Second).String(), "remedy", "terminate the run that causes the crashes; an orderly restart ends the pause")
}

// pausedRun returns an attempt as a run that waits for the end of the pause. It logs a suspect.
func (v *gateView) pausedRun(g *group, r *msg.TaskRun) suspects.Run[localRun] {
	run := suspects.OfTask(g, r)
	run.Pausable = true
	if _, isSuspect := v.absent[run.Input]; isSuspect {
		g.config.Logger.Warn("an activity that may have crashed the last processes waits",
			"kind", r.Target.Kind, "key", r.Target.Key, "activity", r.Task.Activity)
	}
	return run
}

// describePause returns nil unless attempts wait in a pause.
func (s *search) describePause(g *group) *answer.CrashPause {
	if !s.view.Load().paused {
		return nil
	}
	kinds := g.config.Program.Describe().Kinds
	pause := &answer.CrashPause{Until: s.crashPause.end.Std()}

	s.mu.Lock()
	defer s.mu.Unlock()
	for run := range s.gate.Paused() {
		pause.Attempts++
		if run.Trial.Deaths == 0 {
			continue
		}
		if len(pause.Suspects) == suspectsShownMax {
			pause.SuspectsOmitted++
			continue
		}

		r := run.Value.Task
		isWorkflow := slices.ContainsFunc(kinds, func(k msg.Kind) bool { return k.Name == r.Target.Kind && k.Form == msg.FormWorkflow })
		pause.Suspects = append(pause.Suspects, answer.Suspect{Kind: r.Target.Kind, Key: r.Target.Key, Workflow: isWorkflow, Activity: r.Task.Activity})
	}

	if pause.Attempts == 0 {
		return nil
	}
	return pause
}
