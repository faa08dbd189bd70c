package history

import (
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the laws about the values that workflow code sees.

// counts reports whether the run has gone on with a value. An execution that does not fit its journal
// may see anything, because its run is parked.
func (j *judge) counts(value *Record) bool {
	if value.run.Parked != "" || value.run.Status.Status == "terminated" {
		return false
	}
	return j.first(func(r *Record) bool {
		return r.Execution == value.Execution && r.index >= value.index && (r.Kind == Ended || r.Kind == Returned)
	}) != nil
}

// inherits reports whether a statement may have got the value of another one because deployments have both added and
// removed a call. If the number of calls between two steps stays the same, the server cannot tell.
func (j *judge) inherits(value *Record) bool {
	changes := func(how string) bool {
		return slices.ContainsFunc(value.run.All(), func(n *script.Node) bool {
			return j.places[n].run == value.run && n.Op == value.Node.Op && n.Has(how)
		})
	}
	if !value.is(Drew, "id", "rand") || !changes("added") || !changes("removed") {
		return false
	}
	return j.first(func(r *Record) bool {
		return r.Kind == Drew && r.run == value.run && r.Node != value.Node && r.Value == value.Value && r.Execution < value.Execution
	}) != nil
}

func (j *judge) valuesStay() string {
	firsts := map[sameness]*Record{}
	for i := range j.Records {
		r := &j.Records[i]
		first := firsts[r.sameness()]
		switch {
		case r.Execution == 0 || first != nil && first.Value == r.Value && first.Error == r.Error:
		case first == nil && (r.Kind != Drew || !r.Node.Has("added") || j.counts(r)):
			firsts[r.sameness()] = r
		case first != nil && j.counts(r) && !j.inherits(r):
			return fmt.Sprintf("first: %v\nlater: %v", first, r)
		}
	}
	return ""
}

func (j *judge) idsAreUnique() string {
	owners := map[string]*Record{}
	for i := range j.Records {
		r := &j.Records[i]
		if r.Kind != Attempted && (!r.is(Drew, "id") || !j.counts(r)) {
			continue
		}
		if owner := owners[r.Value]; owner != nil && owner.Node != r.Node && owner.life == r.life && !j.inherits(r) {
			return fmt.Sprintf("%v\n%v", owner, r)
		}
		owners[r.Value] = r
	}
	return ""
}

// SharedID returns an id that the runs of two installations have both drawn, or "".
func SharedID(a, b *History) string {
	for _, r := range a.Records {
		if r.is(Drew, "id") && slices.ContainsFunc(b.Records, func(other Record) bool { return other.Value == r.Value }) {
			return r.Value
		}
	}
	return ""
}

func (j *judge) patchesAreTaken() string {
	for _, patch := range j.of(Drew, "patch") {
		entered := j.about(Entered, patch.run.Node)[0]
		changed := j.first(func(r *Record) bool {
			return r.is(Command, "deploy") && r.index > entered.index && r.index < patch.index
		})
		if patch.Value == "false" && changed == nil {
			return fmt.Sprintf("the code has not changed since the run began: %v", patch)
		}
	}
	return ""
}

// withoutEffect has the statements that only wait, or only enclose others.
var withoutEffect = []string{"go", "scope", "shield", "guard", "all", "any", "select", "sleep", "receive", "promise"}

// isFailedEffect reports whether a statement has made a step with an effect that has not succeeded. A stopped scope makes none.
func (j *judge) isFailedEffect(began *Record) bool {
	return !slices.Contains(withoutEffect, began.Node.Op) && !j.hasSucceeded(began) && !j.mayBeStopped(began.Node, began.index)
}

// restartKeepsValues compares the values from before the earliest step at which a restart may begin.
func (j *judge) restartKeepsValues() string {
	for _, again := range j.of(Drew, "id", "rand", "patch") {
		before := j.latest(Drew, again.Node, again)
		if before == nil || before.Value == again.Value || !j.counts(again) || j.mayPark(again.run) {
			continue
		}
		if again.run.hasLocks() { // its restart begins at the lock, before all values
			continue
		}
		compensated := j.first(func(r *Record) bool {
			return r.is(Entered, "undo", "cleanup") && r.run == before.run && r.life == before.life
		})
		if compensated != nil { // the compensation may have voided the value
			continue
		}
		steps := j.all(func(r *Record) bool { return r.Kind == Began && r.run == before.run && r.life == before.life })
		if !slices.ContainsFunc(steps, j.isFailedEffect) { // only that keeps the values before it
			continue
		}
		failed := slices.IndexFunc(steps, func(step *Record) bool { return !j.hasSucceeded(step) })
		if failed >= 0 && before.index < steps[failed].index {
			return fmt.Sprintf("before the restart: %v\nafter it: %v", before, again)
		}
	}
	return ""
}

// restartMovesNoValue demands that no statement gets the value that another one had before a restart.
func (j *judge) restartMovesNoValue() string {
	owners := map[string]*Record{}
	for _, r := range j.of(Drew, "id") {
		if !j.counts(r) || j.mayPark(r.run) {
			continue
		}
		if owner := owners[r.Value]; owner != nil && owner.Node != r.Node {
			return fmt.Sprintf("%v\n%v", owner, r)
		}
		owners[r.Value] = r
	}
	return ""
}

// hasSucceeded reports whether a statement that has begun has also ended without an error.
func (j *judge) hasSucceeded(began *Record) bool {
	return j.first(func(r *Record) bool {
		return r.Kind == Ended && r.Node == began.Node && r.life == began.life && r.Error == ""
	}) != nil
}

// mayPark reports whether a deployment may have changed the code of a run in a way that parks it: it
// adds or removes a random value, or one of several calls of Patch with the same name.
func (j *judge) mayPark(r *run) bool {
	if len(j.of(Command, "deploy")) == 0 {
		return false
	}
	calls, changed := map[string]int{}, map[string]bool{}
	for _, n := range r.All() {
		if j.places[n].run != r {
			continue
		}
		changes := n.Has("added") || n.Has("removed")
		if n.Op == "patch" {
			name := n.Word("name")
			calls[name]++
			changed[name] = changed[name] || changes
			changes = calls[name] > 1 && changed[name]
		}
		if changes {
			return true
		}
	}
	return false
}

func (j *judge) timersAreNotEarly() string {
	for _, ended := range j.of(Ended, "sleep", "receive", "promise") {
		began := j.latest(Began, ended.Node, ended)
		fired := ended.Error == "" && ended.Value == "0"
		if due := began.Now + ended.Node.Time("for"); fired && ended.life == 0 && (ended.At < due || ended.Now < due) {
			return fmt.Sprintf("it was due at %v, and ctx.Now is %v: %v", due, ended.Now, ended)
		}
	}
	return ""
}
