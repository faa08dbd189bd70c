package history

import "fmt"

// This file has the law about the work that is under way when its run is cancelled.

// cancellationsHideNothing demands that work which has returned the cancellation has not succeeded.
func (j *judge) cancellationsHideNothing() string {
	for _, ended := range j.of(Ended, "call", "raise", "activity", "step", "child") {
		if ended.Error != cancelled || ended.run.lives > 0 || j.mayComeFromScope(ended) || j.mayBeOfAnotherStep(ended) {
			continue
		}

		// In a cancelled run, the timeout of a scope still ends a wait, and its error is the cancellation.
		timeout := *ended
		timeout.Error = timedOut
		if j.mayComeFromScope(&timeout) {
			continue
		}

		if ended.Node.Op == "child" {
			if child := j.named(ended.Node.Word("run")); j.hasHiddenResult(child) {
				return fmt.Sprintf("its child has completed: %v", ended)
			}
			continue
		}
		if effects := j.about(Effect, ended.Node); len(effects) > 0 && !j.mayLoseAttempt(ended) {
			return fmt.Sprintf("%v\n%v", effects[0], ended)
		}
	}
	return ""
}

// hasHiddenResult reports whether a child has completed, and its parent was bound to wait for that.
func (j *judge) hasHiddenResult(child *run) bool {
	_, shielded := j.around(child.Node)
	isAwaited := !child.Has("abandon") && !shielded
	return isAwaited && child.Status.Status == "completed" && child.lives == 0 && !child.Contains("handover")
}

// mayLoseAttempt reports whether an attempt of an outcome's activity may have ended between its effect and its result:
// by its timeout, by a stop of the server, or because it sends heartbeats and so learns of it at once.
func (j *judge) mayLoseAttempt(outcome *Record) bool {
	n := outcome.Node
	return n.Op == "activity" && (n.Has("timeout") || n.Contains("count") || j.wasDown(0, outcome.At))
}
