package history

import (
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the laws about scopes and conditions.

const timedOut = "deadline_exceeded"

// around returns the scopes that can stop a statement, the innermost first, and whether a shield ends that list.
func (j *judge) around(n *script.Node) (scopes []*script.Node, shielded bool) {
	for n = j.places[n].parent; n != nil && !n.Has("run") && n.Op != "undo" && n.Op != "cleanup"; n = j.places[n].parent {
		if n.Op == "shield" {
			return scopes, true
		}
		if n.Op == "scope" {
			scopes = append(scopes, n)
		}
	}
	return scopes, false
}

// isShielded reports whether the cancellation of its run cannot end a statement.
func (j *judge) isShielded(n *script.Node) bool {
	_, shielded := j.around(n)
	return n.Op == "shield" && !n.Contains("await") || shielded && !n.Contains("await")
}

// mayHaveStopped reports whether a scope may have stopped with an error before the record with an index.
func (j *judge) mayHaveStopped(scope *script.Node, code string, before int) bool {
	at := j.Records[min(before, j.end()-1)].At
	return j.first(func(r *Record) bool {
		if r.Node != scope || r.index >= before {
			return false
		}
		if code == timedOut {
			return r.Kind == Began && scope.Has("within") && (r.Now+scope.Time("within") <= at || before == j.end())
		}
		return r.Kind == Stopped && code == cancelled
	}) != nil
}

// mayBeStopped reports whether a scope around a statement may have stopped before the record with an index.
func (j *judge) mayBeStopped(n *script.Node, before int) bool {
	scopes, _ := j.around(n)
	return slices.ContainsFunc(scopes, func(scope *script.Node) bool {
		return j.mayHaveStopped(scope, cancelled, before) || j.mayHaveStopped(scope, timedOut, before)
	})
}

// mayComeFromScope reports whether the error of an outcome may be that of a scope: one around its statement or within it,
// or one in which the statement is awaited.
func (j *judge) mayComeFromScope(outcome *Record) bool {
	n := outcome.Node
	scopes, _ := j.around(n)
	scopes = append(scopes, n.All()...)
	for _, other := range outcome.run.All() {
		if n.Has("async") && other.Contains("await") || n.Contains("await") {
			scopes = append(scopes, other)
		}
		if joined := j.named(other.Word("to")); other.Op == "join" && joined != nil {
			scopes = append(scopes, j.root.All()...)
		}
	}
	return slices.ContainsFunc(scopes, func(scope *script.Node) bool {
		return scope.Op == "scope" && j.mayHaveStopped(scope, outcome.Error, outcome.index)
	})
}

// stopOf returns the first record of the stop of a scope around a record's statement in the run's first life, or nil.
func (j *judge) stopOf(r *Record) *Record {
	scopes, _ := j.around(r.Node)
	return j.first(func(e *Record) bool {
		return e.Kind == Stopped && e.life == 0 && r.life == 0 && slices.Contains(scopes, e.Node)
	})
}

func (j *judge) stoppedActivitiesRest() string {
	for _, attempt := range j.of(Attempted, "activity") {
		if stop := j.stopOf(attempt); stop != nil && attempt.At > stop.At+slack && !j.mayPark(attempt.run) {
			return fmt.Sprintf("%v\n%v", stop, attempt)
		}
		if attempt.life > 0 || j.mayPark(attempt.run) {
			continue
		}
		if at, has := j.timeoutOf(attempt); has && attempt.At > at+slack {
			return fmt.Sprintf("its scope had a timeout at %v: %v", at, attempt)
		}
	}
	return ""
}

func (j *judge) stoppedScopesStartNothing() string {
	for _, began := range j.of(Began, "call", "activity", "step", "raise") {
		stop := j.stopOf(began)
		if stop == nil || began.index < stop.index || began.run.lives > 0 || j.mayPark(began.run) {
			continue
		}
		if effects := j.about(Effect, began.Node); len(effects) > 0 {
			return fmt.Sprintf("%v\n%v", stop, effects[0])
		}
	}
	return ""
}

func (j *judge) stopsEndWaits() string {
	for _, ended := range j.of(Ended, "sleep") {
		if ended.Error != "" || ended.life > 0 || j.mayPark(ended.run) {
			continue
		}
		due := j.latest(Began, ended.Node, ended).Now + ended.Node.Time("for")
		if stop := j.stopOf(ended); stop != nil && stop.Now < due {
			return fmt.Sprintf("%v\n%v", stop, ended)
		}
		if at, has := j.timeoutOf(ended); has && at+slack < due && j.isUndisturbed(ended.run, 0, ended.At) {
			return fmt.Sprintf("its scope had a timeout at %v: %v", at, ended)
		}
	}
	return ""
}

// timeoutOf returns the earliest timeout of the scopes around a record's statement.
func (j *judge) timeoutOf(r *Record) (at time.Duration, has bool) {
	scopes, _ := j.around(r.Node)
	for _, scope := range scopes {
		if due := j.latest(Began, scope, r).Now + scope.Time("within"); scope.Has("within") && (!has || due < at) {
			at, has = due, true
		}
	}
	return at, has
}

// stoppedPromisesClose is about the action resolve, which answers the latest promise of a run.
func (j *judge) stoppedPromisesClose() string {
	for _, resolve := range j.of(Command, "resolve") {
		promises := j.all(func(r *Record) bool { return r.is(Began, "promise") && r.run == resolve.run && r.index < resolve.index })
		if resolve.Error != "" || resolve.life > 0 || len(promises) == 0 || j.mayPark(resolve.run) {
			continue
		}
		if stop := j.stopOf(promises[len(promises)-1]); stop != nil && stop.At < resolve.At {
			return fmt.Sprintf("%v\n%v", stop, resolve)
		}
	}
	return ""
}

// guardsExclude demands that a strand finds the condition of its guard still true.
func (j *judge) guardsExclude() string {
	for i := range j.Records {
		if r := &j.Records[i]; r.is(Entered, "guard") && r.Value != "false" {
			return fmt.Sprintf("another strand is in a guard: %v", r)
		}
	}
	return ""
}
