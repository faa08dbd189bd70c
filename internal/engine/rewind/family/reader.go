package family

import (
	"maps"

	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file reads runs, and finds out how they are related.

// runsMax bounds the runs that one restart reads, and so its time and its memory. It keeps no journals.
const runsMax = 100_000

// run has the facts about a run that decisions need.
type run struct {
	id         msg.Holder
	status     msg.WorkflowStatus
	lineage    msg.Lineage
	starter    msg.Starter
	calls      []rewind.Call
	policies   map[int]msg.ConflictPolicy // the conditional ones, by the place of the call
	once       []rewind.Unrepeatable      // that the plan does not have yet
	repeats    rewind.Repeats
	entries    int
	kept       []msg.Index // the runs of its id
	lastStart  msg.Index   // the latest of those that a start has begun, and no restart
	tombstone  bool
	renewable  bool // see msg.Workflow.IsRenewable
	hidesRun   bool // it is a refused start, and its id has a msg.StandingRun
	cancelling bool
	cancelled  bool // its error has that code, which a remote child also gets from the other application
	handedOver bool
	hidesIDs   bool // see rewind.MayHideIDs
	hidesCalls bool // its journal is unreadable, or lacks earlier passes
}

// runsFunction reports whether the run may still call children and compensate.
func (r *run) runsFunction() bool { return !r.status.Ended() && !r.handedOver }

// wasRestarted reports whether an operator has begun the run.
func (r *run) wasRestarted() bool { return r.lineage.Earlier > 0 && !r.lineage.Replaced }

// reader reads each run once. After an error it finds no further runs.
type reader struct {
	source    func(msg.Holder) (History, *msg.Error)
	workflows map[string]*msg.Kind // without services, whose invocations never start over
	once      map[string]bool      // see Restart.AtMostOnce
	runs      map[msg.Holder]*run
	fresh     rewind.FreshIDs // of all runs so far, since a parent may pass an id on
	lasting   rewind.FreshIDs // the ids that a restart from a step keeps, and that earlier runs have too
	former    map[*run]map[msg.Starter]bool
	err       *msg.Error
}

func newReader(restart Restart) *reader {
	r := &reader{
		source: restart.Read, workflows: map[string]*msg.Kind{}, runs: map[msg.Holder]*run{},
		fresh: rewind.FreshIDs{}, former: map[*run]map[msg.Starter]bool{}, once: restart.AtMostOnce,
	}
	for n := range restart.Kinds {
		if k := &restart.Kinds[n]; k.Form == msg.FormWorkflow && !k.Foreign {
			r.workflows[k.Name] = k
		}
	}
	return r
}

// read returns a run of an id, or nil. The number 0 stands for the present one.
func (r *reader) read(ref msg.Ref, number msg.Index) *run {
	id := msg.Holder{Workflow: ref, Run: number}
	if known, found := r.runs[id]; found || r.err != nil || r.workflows[ref.Kind] == nil {
		return known
	}
	if len(r.runs) >= runsMax {
		r.err = msg.Errorf(msg.CodeConflict, "the restart concerns more than %d runs: restart from a later step, or restart the children", runsMax)
		return nil
	}
	var found *run
	history, err := r.source(id)
	if err != nil {
		r.err = err
	} else if history.Workflow != nil {
		found = r.digest(ref, history, 0, 0)
	}
	r.runs[id] = found
	return found
}

// digest returns the facts about a run that starts over from a step.
func (r *reader) digest(ref msg.Ref, h History, from msg.StepNumber, options msg.RestartOptions) *run {
	w := h.Workflow
	journal, err := rewind.Decode(h.Journal)
	ledger := rewind.Read(w, journal, w.Begin)
	r.noteIDs(ledger, from)

	found := &run{
		id: msg.Holder{Workflow: ref, Run: w.Run}, status: w.Status, lineage: w.LineageOrZero(), starter: w.Starter,
		calls: ledger.Calls(from), entries: len(journal), tombstone: w.Tombstone, cancelling: w.Cancelling,
		handedOver: w.HandedOver(), hidesIDs: rewind.MayHideIDs(w, journal), once: ledger.Unrepeatables(from, 0, r.once),
	}
	found.repeats = ledger.Repeats(from, options)
	found.cancelled = w.Err != nil && w.Err.Code == msg.CodeCancelled
	found.renewable = w.IsRenewable()
	found.hidesRun = msg.StandingRun(h.Kept) != nil
	found.policies = ledger.Policies(from)
	found.hidesCalls = err != nil || mayFollowPass(found, h, journal)
	for _, kept := range h.Kept {
		found.kept = append(found.kept, kept.Run)
		if l := kept.LineageOrZero(); l.Earlier == 0 || l.Replaced {
			found.lastStart = max(found.lastStart, kept.Run)
		}
	}
	return found
}

func (r *reader) noteIDs(ledger *rewind.Ledger, from msg.StepNumber) {
	fresh := ledger.FreshIDs(from)
	if from > 0 {
		r.lasting = ledger.FreshIDs(0)
		maps.DeleteFunc(r.lasting, func(id string, _ bool) bool { return fresh[id] })
	}
	maps.DeleteFunc(fresh, func(id string, _ bool) bool { return r.lasting[id] })
	maps.Copy(r.fresh, fresh)
}

// hasLaterInput reports whether a journal begins with another input than that of the start, as that of a later pass does.
func hasLaterInput(w *msg.Workflow, journal []msg.Entry) bool {
	if len(journal) == 0 || len(journal[0].Deliveries) == 0 {
		return false
	}
	input := journal[0].Deliveries[0].Payload
	return msg.FingerprintOf([]byte(input.ContentType), input.Body) != w.Input
}

// calledBy returns the run that a call has reached: the present run of its id, an earlier one, or nil if that is unknown.
func (r *reader) calledBy(c rewind.Call, present *run) *run {
	switch {
	case c.Run == present.id.Run, c.Run == 0 && present.lineage.Earlier == 0, c.Awaited && !present.status.Ended():
		return present
	case present.handedOver && !present.wasRestarted(): // the target of its tail call has replied
		return present
	case c.Tail && present.lineage.Earlier == 0:
		return present
	case c.Run == 0 || c.Tail:
		return nil
	}
	return r.read(c.Target, c.Run)
}

// isOwn reports whether a caller has started a run, and not only joined it. A caller with a generated id inherits
// the children of those whose place it has taken.
func (r *reader) isOwn(by caller, child *run) bool {
	if child.starter == msg.StarterOf(by.run.id.Workflow) || child.starter == msg.StarterUnrecorded {
		return true
	}
	return by.run != by.named && r.formerChildren(by.named)[child.starter]
}

// formerChildren returns the descendants with generated ids that the earlier runs of an id had.
func (r *reader) formerChildren(named *run) map[msg.Starter]bool {
	if found := r.former[named]; found != nil {
		return found
	}
	found := map[msg.Starter]bool{}
	for _, number := range named.kept {
		if number != named.id.Run {
			r.addGenerated(found, r.read(named.id.Workflow, number))
		}
	}
	r.former[named] = found
	return found
}

func (r *reader) addGenerated(found map[msg.Starter]bool, parent *run) {
	if parent == nil {
		return
	}
	for _, c := range parent.calls {
		if starter := msg.StarterOf(c.Target); r.fresh.Name(c.Target) && !found[starter] {
			found[starter] = true
			r.addGenerated(found, r.read(c.Target, 0))
		}
	}
}

// leavesResults reports whether a completed descendant of a replaced run still returns the result that it gave to that run.
func (r *reader) leavesResults(parent *run, seen map[*run]bool) bool {
	if parent.hidesCalls {
		return true
	}

	seen[parent] = true
	for _, c := range parent.calls {
		present := r.read(c.Target, 0)
		if present == nil || !r.isOwn(caller{run: parent, named: parent}, present) {
			continue
		}
		switch called := r.calledBy(c, present); {
		case called == nil:
			return true
		case called == present && called.status == msg.WorkflowCompleted && !r.fresh.Name(c.Target) && !called.lineage.Verdict.Repeats:
			return true
		case !seen[called] && r.leavesResults(called, seen):
			return true
		}
	}
	return false
}
