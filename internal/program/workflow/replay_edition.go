package workflow

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/journal"
)

// This file keeps a run on the function with which it began: no journal is executed by another edition than the one
// that it records or that an operator has assigned. See docs/design/changing-workflows.md#editions.

// editionGuard follows the record of an edition in data that release 0.4.0 may read. Its runtime skips an unknown
// patch, but parks the run at this step.
var editionGuard = journal.Request{Kind: msg.StepLocal, Name: [3]string{"edition guard"}, Hash: msg.FingerprintOf("edition", "guard")}

func (d *Definition) edition() msg.Edition { return cmp.Or(d.Edition, msg.FirstEdition) }

// followEdition gives a new run in memory the function of its edition. The error says that the program lacks it.
func (r *run) followEdition(t *msg.Turn) error {
	edition := r.definition.edition()
	if first := msg.EditionOf(t.State.Fields); first != 0 {
		edition = t.Workflow.Edition(t.State.Fields)
		d := r.definition.forJournal(first, edition)
		if d == nil {
			return r.missingEditionError(t, edition)
		}
		r.definition = d
	}
	if edition != msg.FirstEdition || msg.HeaderOf(t.Workflow.Attributes, msg.EditionAttribute) != "" { // a tail call keeps attributes
		r.attributes = []msg.Header{edition.Attribute()}
	}
	if r.past && r.definition.edition() != msg.FirstEdition {
		r.inherits = inheritsLocks(withoutEdition(t))
	}
	return nil
}

// forJournal returns the definition that has the function of an edition, and records the first edition of a journal.
// The two differ after an assignment. It returns nil if the program lacks the function.
func (d *Definition) forJournal(first, edition msg.Edition) *Definition {
	if edition != d.edition() {
		d = d.Earlier[edition]
	}
	if d == nil || first == edition {
		return d
	}
	assigned := *d
	assigned.Edition = first
	return &assigned
}

// errOlderCode may end by itself, when a rolling deployment reaches this node.
var errOlderCode = errors.New("deploy the newer code")

// missingEditionError advises no restart of an ended run, which would repeat its effects.
func (r *run) missingEditionError(t *msg.Turn, edition msg.Edition) error {
	newest := r.definition.edition()
	switch {
	case t.ChecksEdition():
		return errors.New("the program does not bind that edition")
	case !r.past:
		return fmt.Errorf("workflow %v cannot continue: %s", r.target, MissingEdition(edition, newest))
	case edition > newest:
		return fmt.Errorf("it has %v, which this program lacks; %w", edition, errOlderCode)
	}
	return fmt.Errorf("it has %v, which this program lacks; bind its function with Earlier", edition)
}

// refuseQuery returns the outcome of a query to an ended run that the code cannot replay. No work is stuck, so only the
// caller hears of it.
func (r *run) refuseQuery(t *msg.Turn) *msg.Outcome {
	if errors.Is(r.failure, errOlderCode) {
		return &msg.Outcome{Run: t.Run, Fault: r.failure.Error()}
	}
	return &msg.Outcome{Run: t.Run, Err: msg.Errorf(msg.CodeConflict, "%v has ended, and its queries need its code: %s", r.target, msg.Private(r.failure.Error()))}
}

// awaitsAssignment reports whether a run has got another edition since its last entry.
func awaitsAssignment(w *msg.Workflow) bool {
	return slices.ContainsFunc(w.Begin, func(d msg.Delivery) bool { return d.Assigns() != 0 })
}

// hasReceivedNone reports whether all signals that have arrived are still there.
func (in *inbox) hasReceivedNone() bool {
	var left uint64
	for _, s := range in.signals {
		left += uint64(len(s.queue))
	}
	return left == in.arrived
}

// MissingEdition describes a run whose edition a program does not bind, with the remedies.
func MissingEdition(edition, newest msg.Edition) string {
	remedy := "bind its function with Earlier"
	if edition > newest {
		remedy = "deploy the newer code"
	}
	return fmt.Sprintf("it has %v, which this program lacks; %s, or restart the run from its beginning", edition, remedy)
}

// RecordEdition makes the first steps of a run of a later edition. Definition.Run must begin with it.
func (x *Context) RecordEdition() {
	edition := x.run.definition.edition()
	if edition == msg.FirstEdition {
		return
	}
	r := x.live()
	r.addStep(journal.Request{Kind: msg.StepPatch, Name: [3]string{edition.String()}, Hash: msg.EditionHash})
	r.stopAtCut()
	guards := !r.writer.Facts()
	if r.cursor.Replaying() {
		guards = len(r.cursor.Recorded()) > 0 && r.cursor.Recorded()[0].Hash == editionGuard.Hash
	}
	if guards {
		r.addStep(editionGuard)
	}
	if !r.cursor.Replaying() { // the function begins here, so a divided turn has the edition in its first entry
		r.writer.NoteOpening()
	}
}

// precedesEdition reports whether an entry comes before the record of the run's edition. Another edition may have
// made it, before a restart from step 1, so the function does not begin there.
func (r *run) precedesEdition(e *msg.Entry) bool {
	return r.cursor.Steps() == 0 && len(e.Steps) == 0 && r.definition.edition() != msg.FirstEdition
}

// withoutEdition returns a turn whose journal begins with the steps of the function.
func withoutEdition(t *msg.Turn) *msg.Turn {
	var journal msg.Journal
	begun := false
	t.State.Fields.Items(msg.JournalField, func(_ int, item []byte) bool {
		if !begun {
			entry, _ := msg.DecodeEntry(item) // the execution reports the error
			entry.Steps = slices.DeleteFunc(entry.Steps, func(s msg.Step) bool { return s.Hash == msg.EditionHash || s.Hash == editionGuard.Hash })
			begun = len(entry.Steps) > 0
			item = msg.AppendEntry(nil, &entry)
		}
		journal = append(journal, item)
		return true
	})
	return &msg.Turn{Workflow: t.Workflow, State: msg.Snapshot{Fields: journal}}
}
