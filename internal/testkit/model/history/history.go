package history

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// Kind is the sort of a record.
type Kind string

// The kinds of records. Workflow code makes the first six, in each of its executions.
const (
	Entered   Kind = "entered"   // the function of a run, of a compensation or of a cleanup has begun
	Began     Kind = "began"     // a statement is about to ask for its step
	Ended     Kind = "ended"     // a statement has its outcome
	Drew      Kind = "drew"      // a statement has got a value from the context
	Returned  Kind = "returned"  // the function of a run has returned
	Stopped   Kind = "stopped"   // the code is about to stop a scope
	Attempted Kind = "attempted" // an attempt of an activity has begun; Value is its id
	Effect    Kind = "effect"    // Value is the key of a ledger, or the id of an attempt
	Undone    Kind = "undone"    // an effect on a ledger that has not committed
	Command   Kind = "command"   // the client has done an action
)

// Record is one observation.
type Record struct {
	Kind      Kind
	At        time.Duration
	Node      *script.Node
	Value     string
	Error     string        // its code
	Execution int           // of workflow code
	Now       time.Duration // of the workflow's context
	Answered  int           // of a command, the number of records at its answer

	index int
	run   *run // nil for actions without a run
	life  int  // the number of restarts of the run before the record
}

// String returns the record as one line.
func (r Record) String() string {
	text := fmt.Sprintf("%v %s line %d (%s) %s %s", r.At, r.Kind, r.Node.Line, r.Node.Head(), r.Value, r.Error)
	if r.Execution > 0 {
		text += fmt.Sprint(" in execution ", r.Execution)
	}
	return strings.Join(strings.Fields(text), " ")
}

// Status is the state of a run at the end of a case.
type Status struct {
	Status, Error, Parked string
	EndedAt               time.Duration
}

// History has all observations of a case.
type History struct {
	Records  []Record
	Statuses map[string]Status // by the name of the run; a run that does not exist has none
	Letters  []int             // the lines of the statements whose requests are dead letters
	Locks    int               // the number of keys that are still locked

	Promises []Promise // all ids that the code has got

	// StepErrors has the codes that a run's history shows for the steps of its children, by the name of the run.
	// Records lack those that arrive after the function has returned.
	StepErrors map[string][]string
}

// run is a node with a workflow function.
type run struct {
	*script.Node
	Status
	name   string
	parent *run // nil for the client's runs
	lives  int  // the number of its restarts
}

func (r *run) isChild() bool { return r.Op == "child" }

// isFar reports whether the run is in the second application. The target of a tail call is where its caller is.
func (r *run) isFar() bool {
	if r.Op == "handover" {
		return r.parent.isFar()
	}
	return r.Has(script.Far)
}

// descendsFrom reports whether a chain of children leads from another run to this one.
func (r *run) descendsFrom(ancestor *run) bool {
	return r.isChild() && (r.parent == ancestor || r.parent.descendsFrom(ancestor))
}

func (r *run) hasLocks() bool { return r.Has("locks") || r.Has("shares") || r.Has("requires") }

// borrows reports whether the run works under the locks of its parent.
func (r *run) borrows() bool { return r.isChild() && r.hasLocks() && r.parent.hasLocks() }

// mayBeLocked reports whether the run or an ancestor has locks.
func (r *run) mayBeLocked() bool { return r.hasLocks() || r.isChild() && r.parent.mayBeLocked() }

// place is the position of a statement in its case.
type place struct {
	run    *run // that executes it; nil for actions
	parent *script.Node
	atEnd  bool // it is part of a compensation or cleanup
}

// judge has a history in the form that the laws need.
type judge struct {
	*History
	root   *script.Node
	runs   []*run
	places map[*script.Node]place
	fresh  []*Record // without those that a replay has repeated
}

// sameness identifies the records that replays repeat.
type sameness struct {
	kind Kind
	node *script.Node
	life int
}

// laws has each law with its check, which returns a violation or "".
var laws = []struct {
	name  string
	check func(*judge) string
}{
	{"a value stays the same", (*judge).valuesStay},
	{"ids are unique", (*judge).idsAreUnique},
	{"a new run takes a patch", (*judge).patchesAreTaken},
	{"a restart keeps earlier values", (*judge).restartKeepsValues},
	{"a restart gives no id to another statement", (*judge).restartMovesNoValue},
	{"work happens at most once", (*judge).workHappensAtMostOnce},
	{"outcomes are true", (*judge).outcomesAreTrue},
	{"work happens or fails visibly", (*judge).workHappens},
	{"a restart repeats the failed steps", (*judge).restartRepeatsFailures},
	{"a safe restart is accepted", (*judge).safeRestartIsAccepted},
	{"the error of a remote update needs force", (*judge).remoteErrorNeedsForce},
	{"requests keep their order", (*judge).requestsKeepOrder},
	{"signals arrive once and in order", (*judge).signalsKeepOrder},
	{"holders exclude each other", (*judge).holdersExclude},
	{"a lock keeps other work out", (*judge).locksIsolate},
	{"a holder's effects precede the next holder", (*judge).effectsPrecedeNextHolder},
	{"a child does not wait for work that needs it", (*judge).helpersBegin},
	{"an error has a documented reason", (*judge).errorsHaveReasons},
	{"compensations run in reverse order", (*judge).compensationsRun},
	{"no step follows its compensation", (*judge).noStepFollowsCompensation},
	{"a cancellation has a cause", (*judge).cancellationsHaveCauses},
	{"a cancellation ends waits", (*judge).cancellationsEndWaits},
	{"a cancellation hides no result", (*judge).cancellationsHideNothing},
	{"no attempt follows the stop of its scope", (*judge).stoppedActivitiesRest},
	{"a stopped scope starts nothing", (*judge).stoppedScopesStartNothing},
	{"a stop ends waits", (*judge).stopsEndWaits},
	{"the id of a promise opens no other", (*judge).promisesHaveOwnTags},
	{"a stop closes promises", (*judge).stoppedPromisesClose},
	{"a condition holds when its strand runs", (*judge).guardsExclude},
	{"a paused or terminated run does nothing", (*judge).stoppedRunsRest},
	{"a parent waits for its child", (*judge).parentsWait},
	{"timers are never early", (*judge).timersAreNotEarly},
	{"every run ends", (*judge).runsEnd},
	{"a status is the function's result", (*judge).statusesAreTrue},
}

// Judge returns the first law that the history of a numbered case breaks, or nil.
func Judge(root *script.Node, h *History) *script.Failure {
	j := &judge{History: h, root: root, places: map[*script.Node]place{}}
	j.survey(root, place{})
	j.dropRepeats()
	for _, law := range laws {
		if violation := law.check(j); violation != "" {
			return &script.Failure{Law: law.name, Detail: violation}
		}
	}
	return nil
}

func (j *judge) survey(n *script.Node, at place) {
	j.places[n] = at
	at.parent = n
	at.atEnd = at.atEnd || n.Op == "undo" || n.Op == "cleanup"
	if name := n.Word("run"); name != "" {
		at.run = &run{Node: n, Status: j.Statuses[name], name: name, parent: at.run}
		j.runs = append(j.runs, at.run)
	}
	for _, child := range n.Body {
		j.survey(child, at)
	}
}

// named returns a run, or nil if the case has none with that name.
func (j *judge) named(name string) *run {
	for _, r := range j.runs {
		if r.name == name {
			return r
		}
	}
	return nil
}

func (j *judge) dropRepeats() {
	seen := map[sameness]bool{}
	for i := range j.Records {
		r := &j.Records[i]
		r.index = i
		r.run = j.places[r.Node].run
		switch {
		case r.Kind == Command:
			r.run = j.named(r.Node.Word("to") + r.Node.Word("run"))
		case r.Kind == Returned, r.Kind == Entered && r.Node.Has("run"):
			r.run = j.named(r.Node.Word("run"))
		}
		if r.run != nil {
			r.life = r.run.lives
		}
		if r.is(Command, "retry") && r.Error == "" {
			r.run.lives++
		}
		if key := r.sameness(); r.Execution == 0 || !seen[key] {
			seen[key] = true
			j.fresh = append(j.fresh, r)
		}
	}
}

func (r *Record) sameness() sameness { return sameness{r.Kind, r.Node, r.life} }

// is reports whether the record has a kind and, if any are given, one of the operations.
func (r *Record) is(kind Kind, ops ...string) bool {
	return r.Kind == kind && (len(ops) == 0 || slices.Contains(ops, r.Node.Op))
}

// isProgress reports whether the record shows that workflow code has advanced.
func (r *Record) isProgress() bool { return r.Execution > 0 && r.Kind != Drew }

// all returns the fresh records that match.
func (j *judge) all(match func(*Record) bool) (records []*Record) {
	for _, r := range j.fresh {
		if match(r) {
			records = append(records, r)
		}
	}
	return records
}

// first returns the first fresh record that matches, or nil.
func (j *judge) first(match func(*Record) bool) *Record {
	if i := slices.IndexFunc(j.fresh, match); i >= 0 {
		return j.fresh[i]
	}
	return nil
}

func (j *judge) of(kind Kind, ops ...string) []*Record {
	return j.all(func(r *Record) bool { return r.is(kind, ops...) })
}

func (j *judge) about(kind Kind, n *script.Node) []*Record {
	return j.all(func(r *Record) bool { return r.Kind == kind && r.Node == n })
}

// latest returns the last record of a kind about the node of another record, before that one, or nil.
func (j *judge) latest(kind Kind, n *script.Node, before *Record) (latest *Record) {
	for _, r := range j.about(kind, n) {
		if r.index < before.index {
			latest = r
		}
	}
	return latest
}

// commanded reports whether a run has got one of the commands before the record with an index.
func (j *judge) commanded(to *run, before int, ops ...string) bool {
	return j.first(func(r *Record) bool { return r.is(Command, ops...) && r.run == to && r.Error == "" && r.index < before }) != nil
}

func (j *judge) end() int { return len(j.Records) }

// returned returns the record of the end of a run's function in one of its lives, or nil.
func (j *judge) returned(of *run, life int) *Record {
	return j.first(func(r *Record) bool { return r.Kind == Returned && r.run == of && r.life == life })
}

func (j *judge) anyParked() bool {
	return slices.ContainsFunc(j.runs, func(r *run) bool { return r.Parked != "" })
}
