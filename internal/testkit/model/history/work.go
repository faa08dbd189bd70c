package history

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the laws about the effects of steps, and about their order.

// The codes of errors that the laws know.
const (
	Refused   = "refused"  // by a statement with refuse
	GivenUp   = "given_up" // by the statement fail
	Tailed    = "tailed"   // no error: the function has returned with a tail call
	cancelled = "cancelled"
)

// slack is the time within which an idle server acts.
const slack = 500 * time.Millisecond

// isActivity reports whether the partner recognises repeats of the node by the id of their attempts.
func isActivity(n *script.Node) bool { return n.Op == "activity" || n.Op == "post" }

// workHappensAtMostOnce allows two repeats after a restart: a run that fails again is compensated again, and
// the requests of a failed activity belong to it.
func (j *judge) workHappensAtMostOnce() string {
	for _, effect := range j.of(Effect) {
		for _, earlier := range j.about(Effect, effect.Node) {
			mayRepeat := earlier.life < effect.life && (j.places[effect.Node].atEnd || effect.Node.Op == "count")
			if earlier.index < effect.index && !mayRepeat && repeats(effect, earlier) && !j.isCompensatedAgain(effect) {
				return fmt.Sprintf("%v\n%v", earlier, effect)
			}
		}
	}
	return ""
}

// repeats reports whether two effects of a statement do the same work twice.
func repeats(a, b *Record) bool { return (a.Value == b.Value) != isActivity(a.Node) }

// isCompensatedAgain reports whether compensations or cleanups have sent a message once for each of its effects up
// to this one. A message outlives its run, so it may arrive after a restart, beside that of the next run.
func (j *judge) isCompensatedAgain(effect *Record) bool {
	sent := effect.Node
	for sent.Op == "tail" {
		sent = j.places[sent].parent
	}
	if !j.places[sent].atEnd || sent.Op != "send" && sent.Op != "announce" {
		return false
	}
	requests := j.all(func(r *Record) bool { return r.Kind == Began && r.Node == sent && r.index < effect.index })
	earlier := j.all(func(r *Record) bool {
		return r.Kind == Effect && r.Node == effect.Node && r.index < effect.index && repeats(effect, r)
	})
	return len(earlier) < len(requests)
}

func distinct(keys []string) int { return len(slices.Compact(slices.Sorted(slices.Values(keys)))) }

// isDone reports whether a statement has had all its effects.
func (j *judge) isDone(n *script.Node) bool {
	if n.Has("run") {
		return j.named(n.Word("run")).Status.Status != ""
	}
	if n.Op == "meet" { // it has no effect
		return true
	}
	effects := len(j.about(Effect, n))
	return effects > 0 && effects >= distinct(n.List("keys")) && !slices.ContainsFunc(n.Body, func(part *script.Node) bool { return !j.isDone(part) })
}

// mayBeOfAnotherStep reports whether changed code has got an outcome in a replay that has parked its run. The
// server may find a difference of inputs only after the step has returned, and then discards the execution.
func (j *judge) mayBeOfAnotherStep(outcome *Record) bool {
	deployed := j.first(func(r *Record) bool { return r.is(Command, "deploy") && r.index < outcome.index })
	return deployed != nil && j.mayPark(outcome.run) && !j.counts(outcome)
}

func (j *judge) outcomesAreTrue() string {
	for _, ended := range j.of(Ended, "call", "raise", "activity", "step", "child") {
		effect := j.latest(Effect, ended.Node, ended)
		switch {
		case j.mayBeOfAnotherStep(ended):
		case ended.Error == "" && !j.isDone(ended.Node):
			return fmt.Sprintf("it has not had its effects: %v", ended)
		case ended.Error == Refused && ended.Node.Has("refuse") && effect != nil:
			return fmt.Sprintf("%v\n%v", effect, ended)
		case ended.Error == "" && ended.Node.Op == "child" && j.named(ended.Node.Word("run")).Status.Status != "completed":
			return fmt.Sprintf("the child has not completed: %v", ended)
		}
	}
	for _, effect := range j.of(Effect, "raise", "announce") {
		if !j.isDone(effect.Node) {
			return fmt.Sprintf("the event is applied only to some of its keys: %v", effect)
		}
	}
	return ""
}

func (j *judge) workHappens() string {
	if j.anyParked() { // it may hold the lock that the work waits for
		return ""
	}
	for _, began := range j.of(Began, "send", "announce", "post", "spawn", "call", "child") {
		n := began.Node
		letter := slices.ContainsFunc(n.All(), func(part *script.Node) bool { return slices.Contains(j.Letters, part.Line) })
		if j.isDone(n) || letter || j.isLeftOver(began) || (n.Op == "call" || n.Op == "child") && j.mayEndUnseen(began) {
			continue
		}
		return fmt.Sprintf("it has no effect, no error and no dead letter: %v", began)
	}
	return ""
}

// isLeftOver reports whether a record is that of a strand which has outlived its function.
func (j *judge) isLeftOver(r *Record) bool {
	returned := j.returned(r.run, r.life)
	return returned != nil && returned.index < r.index && !j.places[r.Node].atEnd
}

// mayEndUnseen reports whether a call or a child may be without effect, although it is no dead letter.
func (j *judge) mayEndUnseen(began *Record) bool {
	n, r := began.Node, began.run
	switch {
	case n.Op == "child" && !n.Has("abandon") && !n.Has("wait"): // the end of its parent may cancel it
		return true
	case n.Op == "call" && slices.ContainsFunc(n.All(), func(part *script.Node) bool { return part.Has("refuse") }):
		return true
	case r.mayBeLocked() || r.Status.Status == cancelled || r.Status.Status == "terminated":
		return true
	case j.mayBeRefusedBeforeFailure(began), j.mayBeStopped(n, began.index):
		return true
	}
	return j.first(func(e *Record) bool {
		return e.Kind == Ended && e.run == r && (e.Error == cancelled || e.Error != "" && e.Node == n || j.mayHideDeadlock(e, began))
	}) != nil
}

// mayBeRefusedBeforeFailure reports whether a cancellation may have refused a start that the function never
// awaited, because it has failed. The run then keeps the function's error.
func (j *judge) mayBeRefusedBeforeFailure(began *Record) bool {
	returned := j.returned(began.run, began.life)
	if returned == nil || returned.Error == "" || returned.Error == Tailed || j.places[began.Node].atEnd {
		return false
	}
	return j.mayBeCancelled(began.run, began.index) && len(j.about(Ended, began.Node)) == 0
}

// deadlockTime is the least time for which a request waits before it is refused as part of a deadlock.
const deadlockTime = time.Second

// mayHideDeadlock reports whether an outcome is that of a group in which a call may have got would_deadlock. Select
// does not return the error of a member, and Any and All may return the result of another one.
func (j *judge) mayHideDeadlock(outcome, call *Record) bool {
	if !outcome.is(Ended, "all", "any", "select") || outcome.Node != j.places[call.Node].parent {
		return false
	}
	return outcome.Error == "would_deadlock" || j.mayDeadlock() && j.root.Contains("join") && outcome.At-call.At >= deadlockTime
}

// isSequential reports whether a run does one step after the other, and has no locks and no children.
func isSequential(r *run) bool {
	return !r.mayBeLocked() && !r.Contains("undo", "cleanup", "go", "all", "any", "select", "join", "handover", "scope") &&
		!slices.ContainsFunc(r.All()[1:], func(n *script.Node) bool { return n.Has("async") || n.Has("run") })
}

// restartRepeatsFailures demands that a mended run does not fail again with the error of a step.
func (j *judge) restartRepeatsFailures() string {
	mended := j.first(func(r *Record) bool { return r.is(Command, "mend") })
	for _, retry := range j.of(Command, "retry") {
		if mended == nil || retry.index < mended.index || retry.Error != "" || !isSequential(retry.run) || retry.run.Contains("fail") {
			continue
		}
		if again := j.returned(retry.run, retry.life+1); again != nil && again.Error == Refused {
			return fmt.Sprintf("%v\n%v", retry, again)
		}
	}
	return ""
}

// onlyFailure returns the outcome of the last step before a restart, if that is the only one that has failed, and has
// ended a sequential run. Otherwise it returns nil.
func (j *judge) onlyFailure(retry *Record) *Record {
	r := retry.run
	if r == nil || !isSequential(r) || r.Contains("receive", "promise") || j.mayPark(r) || j.wasDown(0, retry.At) {
		return nil
	}
	if r.Status.Status != "failed" && r.lives == 0 {
		return nil
	}

	outcomes := j.all(func(e *Record) bool { return e.Kind == Ended && e.run == r && e.life == 0 && e.index < retry.index })
	failed := slices.IndexFunc(outcomes, func(e *Record) bool { return e.Error != "" })
	if retry.life > 0 || failed < 0 || failed != len(outcomes)-1 || outcomes[failed].Node.Has("tolerate") {
		return nil
	}
	return outcomes[failed]
}

// isRemoteCall reports whether a record is about an update in the other application.
func (j *judge) isRemoteCall(r *Record) bool {
	return r.Node.Op == "call" && r.run.isFar() != j.root.Has(script.Far)
}

// safeRestartIsAccepted is about runs whose last step is the only one that has failed, and was refused.
func (j *judge) safeRestartIsAccepted() string {
	for _, retry := range j.of(Command, "retry") {
		last := j.onlyFailure(retry)
		if last == nil || retry.Error == "" || retry.run.EndedAt >= retry.At || retry.run.lives > 0 {
			continue
		}
		if last.Error == Refused && last.Node.Has("refuse") && !j.isRemoteCall(last) || last.Node.Has("huge") {
			return fmt.Sprintf("%v\n%v", last, retry)
		}
	}
	return ""
}

// remoteErrorNeedsForce demands the refusal of a restart after the error of a remote update, which may have taken effect.
func (j *judge) remoteErrorNeedsForce() string {
	for _, retry := range j.of(Command, "retry") {
		if last := j.onlyFailure(retry); last != nil && retry.Error == "" && last.Error == Refused && j.isRemoteCall(last) {
			return fmt.Sprintf("%v\n%v", last, retry)
		}
	}
	return ""
}

// wasDown reports whether the server has stopped between two times.
func (j *judge) wasDown(from, to time.Duration) bool {
	return j.first(func(r *Record) bool { return r.is(Command, "restart", "crash", "deploy") && r.At >= from && r.At <= to }) != nil
}

// request returns the record of the request that has caused an effect.
func (j *judge) request(effect *Record) *Record {
	if effect.Node.Op == "write" {
		return j.latest(Command, effect.Node, effect)
	}
	return j.latest(Began, effect.Node, effect)
}

func (j *judge) requestsKeepOrder() string {
	effects := j.all(func(r *Record) bool { return r.is(Effect, "call", "send", "write") && !r.Node.Has("after") })
	for i, later := range effects {
		for _, earlier := range effects[:i] {
			if earlier.Value == later.Value && earlier.run == later.run && later.life == 0 && j.request(later).index < j.request(earlier).index {
				return fmt.Sprintf("it has overtaken line %d: %v", later.Node.Line, earlier)
			}
		}
		if later.run != nil && later.run.Has("shares") { // its message waits for the end of its own lock, and its reads do not
			continue
		}
		for _, read := range j.of(Ended, "read") {
			if read.run == later.run && read.Node.Word("key") == later.Value && read.Error == "" && read.index < later.index &&
				later.life == 0 && j.request(later).index < j.latest(Began, read.Node, read).index {
				return fmt.Sprintf("it has overtaken line %d: %v", later.Node.Line, read)
			}
		}
	}
	return ""
}

// signalsKeepOrder demands that a run gets the oldest signal of a sender, and does not time out beside one.
func (j *judge) signalsKeepOrder() string {
	sent := j.all(func(r *Record) bool {
		return r.is(Command, "signal") && r.Error == "" || r.is(Began, "signal") && r.life == 0
	})
	for _, got := range j.of(Ended, "receive") {
		received := func(signal *Record) bool {
			return j.first(func(r *Record) bool {
				return r.is(Ended, "receive") && r.run == got.run && r.life == got.life && r.index < got.index && r.Value == strconv.Itoa(signal.Node.Line)
			}) != nil
		}
		this := slices.IndexFunc(sent, func(signal *Record) bool { return strconv.Itoa(signal.Node.Line) == got.Value })
		if this >= 0 && received(sent[this]) {
			return fmt.Sprintf("the run has this signal already: %v", got)
		}
		for i, waiting := range sent {
			if got.Error != "" || waiting.Node.Word("to") != got.run.name || received(waiting) || got.life > 0 {
				continue
			}
			overtaken := i < this && j.places[waiting.Node].run == j.places[sent[this].Node].run && sent[this].Node.Word("to") == got.run.name
			began := j.latest(Began, got.Node, got)
			missed := got.Value == "0" && waiting.At+slack < began.Now && !j.wasDown(waiting.At, waiting.At+slack)
			if overtaken || missed {
				return fmt.Sprintf("an earlier signal waits: %v\n%v", waiting, got)
			}
		}
	}
	return ""
}
