package history

import (
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the laws about the reasons of errors.

func (j *judge) errorsHaveReasons() string {
	for _, ended := range j.of(Ended) {
		if ended.Error != "" && ended.Error != cancelled && !j.mayFail(ended.Node, ended) && !j.mayComeFromScope(ended) {
			return ended.String()
		}
	}
	return ""
}

// mayFail reports whether the guide gives a statement a reason for the error of an outcome.
func (j *judge) mayFail(n *script.Node, outcome *Record) bool {
	r, code := outcome.run, outcome.Error
	switch n.Op {
	case "go", "all", "any", "select", "patch", "scope", "shield", "guard":
		return slices.ContainsFunc(n.Body, func(part *script.Node) bool { return j.mayFail(part, outcome) }) || n.Contains("await")
	case "child", "join":
		return j.mayFailAsRun(j.named(n.Word("run")+n.Word("to")), outcome)
	case "receive", "promise": // a child takes its keys again
		return code == "would_deadlock" && r.borrows() && j.root.Contains("join")
	case "finish":
		return code == "would_deadlock" && (r.mayBeLocked() || j.mayDeadlock())
	case "activity":
		return code == Refused && n.Has("refuse") || code == "payload_too_large" && n.Has("huge") ||
			code == "deadline_exceeded" && n.Has("timeout") || code == "failed" && n.Has("timeout") && n.Has("flaky") ||
			code == "failed" && j.commanded(r, outcome.index, "interrupt")
	}
	if code == "conflict" || code == "would_deadlock" {
		return n.Op != "sleep" && n.Op != "step" && j.mayLackLock(n, outcome)
	}
	return code == Refused && slices.ContainsFunc(n.All(), func(part *script.Node) bool { return part.Has("refuse") })
}

// mayDeadlock reports whether runs of the case can wait for each other.
func (j *judge) mayDeadlock() bool { return slices.ContainsFunc(j.runs, (*run).hasLocks) }

// mayLackLock reports whether a request of a run may be refused because of locks.
func (j *judge) mayLackLock(n *script.Node, outcome *Record) bool {
	r, code := outcome.run, outcome.Error
	if j.mayHaveLostLocks(r, outcome.index) {
		return true
	}
	held := r.List("locks")
	if n.Op == "read" {
		held = slices.Concat(held, r.List("shares"))
	}
	for _, part := range n.All() {
		for _, key := range slices.Concat(part.List("key"), part.List("keys")) {
			if !slices.Contains(held, key) {
				return r.hasLocks() || code == "would_deadlock" && j.mayDeadlock()
			}
		}
	}
	return false
}

// mayFailAsRun reports whether a call of a run may end with the error of an outcome.
func (j *judge) mayFailAsRun(called *run, outcome *Record) bool {
	code := outcome.Error
	switch {
	case called == nil:
		return false
	case code == "would_deadlock" && j.mayDeadlock():
		return true
	case code == "conflict" && (called.Has("requires") || called.Contains("handover") || called.hasLocks() && outcome.run.hasLocks()):
		return true
	case code == called.Error || j.hasFailedWith(called, code):
		return true
	}
	last := called.Body[max(len(called.Body)-1, 0):]
	return len(last) == 1 && last[0].Op == "handover" && j.mayFailAsRun(j.named(last[0].Word("run")), outcome)
}

func (j *judge) hasFailedWith(r *run, code string) bool {
	return j.first(func(e *Record) bool { return e.run == r && e.Execution > 0 && e.Error == code }) != nil
}

// mayBeCancelled reports whether a run has had a reason to be cancelled before the record with an index.
func (j *judge) mayBeCancelled(r *run, before int) bool {
	switch {
	case j.commanded(r, before, "cancel"):
		return true
	case r.Op == "start" || r.Op == "spawn" || r.Has("abandon"):
		return false
	case r.isChild() && j.mayBeStopped(r.Node, before):
		return true
	case j.mayBeCancelled(r.parent, before) || j.commanded(r.parent, before, "terminate", "retry"):
		return true
	}
	returned := j.returned(r.parent, 0)
	return r.isChild() && !r.Has("wait") && returned != nil && returned.index < before
}

// mayPassCancellation reports whether a statement waits for a run that was cancelled or terminated.
func (j *judge) mayPassCancellation(n *script.Node, before int) bool {
	return slices.ContainsFunc(n.All(), func(part *script.Node) bool {
		other := j.named(part.Word("run"))
		if part.Op == "join" {
			other = j.named(part.Word("to"))
			return other != nil && j.mayPassCancellation(other.Node, before)
		}
		return other != nil && (j.mayBeCancelled(other, before) || j.commanded(other, before, "terminate", "retry"))
	})
}

func (j *judge) cancellationsHaveCauses() string {
	for _, ended := range j.of(Ended) {
		if ended.Error != cancelled || j.mayPassCancellation(ended.Node, ended.index) || j.mayComeFromScope(ended) {
			continue
		}
		reached := j.mayBeCancelled(ended.run, ended.index) && (!j.isShielded(ended.Node) || ended.Node.Has("async"))
		if j.places[ended.Node].atEnd || !j.isLeftOver(ended) && !reached {
			return ended.String()
		}
	}
	for _, r := range j.runs {
		if r.Status.Status == cancelled && !j.mayPassCancellation(r.Node, j.end()) ||
			r.Status.Status == "terminated" && !j.commanded(r, j.end(), "terminate") && !r.Contains("handover") {
			return fmt.Sprintf("%s is %s", r.name, r.Status.Status)
		}
	}
	return ""
}
