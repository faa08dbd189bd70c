package history

import (
	"fmt"
	"slices"
	"time"
)

// This file has the laws about the ways in which runs stop and end.

func (j *judge) compensationsRun() string {
	for _, returned := range j.of(Returned) {
		r := returned.run
		if returned.life > 0 || r.Status.Status == "terminated" || j.anyParked() {
			continue
		}
		lines := func(kind Kind, ops ...string) (lines []int) {
			for _, e := range j.all(func(e *Record) bool { return e.is(kind, ops...) && e.run == r && e.life == 0 }) {
				lines = append(lines, e.Node.Line)
			}
			return lines
		}
		due := lines(Began, "cleanup")
		if returned.Error != "" && returned.Error != Tailed || j.mayHaveLostAStart(r) && len(lines(Entered, "undo")) > 0 {
			due = append(due, lines(Began, "undo")...)
		}
		slices.Reverse(due)
		if got := lines(Entered, "undo", "cleanup"); !slices.Equal(got, due) {
			return fmt.Sprintf("%s has run the lines %v, want %v", r.name, got, due)
		}
	}
	return ""
}

// mayHaveLostAStart reports whether a cancellation may have refused a step that the run never awaited. Such a
// run is cancelled, although its function has succeeded.
func (j *judge) mayHaveLostAStart(r *run) bool {
	return j.mayBeCancelled(r, j.end()) && j.first(func(e *Record) bool {
		lasting := e.is(Began, "call", "raise", "child") || e.is(Began, "activity") && r.mayBeLocked()
		return lasting && e.run == r && len(j.about(Ended, e.Node)) == 0
	}) != nil
}

// noStepFollowsCompensation is about the work of a failed function. A call or message that was on its
// way may still arrive: the compensation's requests to the same key come after it.
func (j *judge) noStepFollowsCompensation() string {
	for _, undo := range j.of(Entered, "undo") {
		for _, late := range j.of(Effect, "activity", "step", "call", "send", "raise") {
			if late.run != undo.run || late.index < undo.index || late.life != undo.life || j.places[late.Node].atEnd {
				continue
			}
			if j.commanded(late.run, late.index, "interrupt", "terminate") {
				continue
			}
			if late.Node.Op == "activity" || j.request(late).index > undo.index {
				return fmt.Sprintf("%v\n%v", undo, late)
			}
		}
		for _, late := range j.of(Attempted, "activity") {
			if j.endsWithParent(late.run) && late.run.parent == undo.run && late.At > undo.At+slack && undo.run.lives == 0 &&
				!j.places[late.Node].atEnd && j.isUndisturbed(late.run, undo.At, late.At) {
				return fmt.Sprintf("%v\n%v", undo, late)
			}
		}
	}
	return ""
}

func (j *judge) endsWithParent(r *run) bool {
	return r.isChild() && !r.Has("abandon") && !r.Has("wait")
}

// isUndisturbed reports whether a run could act on a request to stop between two times.
func (j *judge) isUndisturbed(r *run, from, to time.Duration) bool {
	return !j.wasDown(from, to) && !j.commanded(r, j.end(), "pause", "retry") && !j.anyParked()
}

// askedToStop returns the earliest time at which a run was certainly asked to stop.
func (j *judge) askedToStop(r *run) (at time.Duration, asked bool) {
	if cancel := j.first(func(e *Record) bool { return e.is(Command, "cancel") && e.run == r && e.Error == "" }); cancel != nil {
		return cancel.At, true
	}
	if j.endsWithParent(r) && r.parent.lives == 0 && r.parent.EndedAt > 0 {
		return r.parent.EndedAt, true
	}
	return 0, false
}

func (j *judge) cancellationsEndWaits() string {
	for _, ended := range j.of(Ended, "sleep") {
		at, asked := j.askedToStop(ended.run)
		if !asked || ended.Error != "" || j.places[ended.Node].atEnd || j.isLeftOver(ended) || !j.isUndisturbed(ended.run, at, ended.At) {
			continue
		}
		if due := j.latest(Began, ended.Node, ended).Now + ended.Node.Time("for"); due > at+slack && !j.isShielded(ended.Node) {
			return fmt.Sprintf("the run was asked to stop at %v: %v", at, ended)
		}
	}
	return ""
}

func (j *judge) stoppedRunsRest() string {
	for _, stop := range j.of(Command, "pause", "terminate") {
		if stop.Error != "" {
			continue
		}
		next := j.first(func(r *Record) bool {
			resumes := r.is(Command, "retry") || r.is(Command, "resume") && stop.Node.Op == "pause"
			return r.run == stop.run && r.index >= stop.Answered && (r.isProgress() || resumes)
		})
		if next != nil && next.isProgress() && !j.mayPark(stop.run) {
			return fmt.Sprintf("%v\n%v", stop, next)
		}
	}
	return ""
}

func (j *judge) parentsWait() string {
	for _, r := range j.runs {
		if !r.Has("wait") || r.lives > 0 || r.parent.lives > 0 || r.parent.EndedAt == 0 || r.parent.Status.Status == "terminated" {
			continue
		}
		// No other law checks the errors in a history, so one counts only if the case can have a deadlock.
		recorded := j.mayDeadlock() && slices.Contains(j.StepErrors[r.parent.name], "would_deadlock")
		gotDeadlock := recorded || j.hasFailedWith(r.parent, "would_deadlock")
		if r.EndedAt > r.parent.EndedAt && !gotDeadlock {
			return fmt.Sprintf("%s has ended at %v, and its child %s at %v", r.parent.name, r.parent.EndedAt, r.name, r.EndedAt)
		}
	}
	return ""
}

func (j *judge) runsEnd() string {
	for _, r := range j.runs {
		switch {
		case r.Parked != "" && r.lives > 0 && r.isChild() && r.hasLocks(): // a restart does not get the locks of the parent
		case r.Parked != "" && !j.mayPark(r):
			return fmt.Sprintf("%s is parked: %s", r.name, r.Parked)
		case j.anyParked():
		case r.Status.Status == "running" || r.Status.Status == "scheduled":
			return fmt.Sprintf("%s is %s", r.name, r.Status.Status)
		}
	}
	if j.Locks > 0 && !j.anyParked() {
		return fmt.Sprintf("all runs have ended, and %d keys are locked", j.Locks)
	}
	return ""
}

func (j *judge) statusesAreTrue() string {
	for _, r := range j.runs {
		returned := j.returned(r, r.lives)
		if returned == nil || returned.Error == Tailed || r.EndedAt == 0 || r.Status.Status == "terminated" {
			continue
		}
		want := returned.Error
		if r.Status.Status == cancelled && j.mayHaveLostAStart(r) {
			continue
		}
		if r.Error != want || (r.Status.Status == "completed") != (want == "") {
			return fmt.Sprintf("%s is %s with the error %q, want %q", r.name, r.Status.Status, r.Error, want)
		}
	}
	return ""
}
