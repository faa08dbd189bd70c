package workflow

import (
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/journal"
)

// This file records the values that a run refuses (docs/design/values.md#waived-refusals), and the fields of the types that
// only the code of a run knows.

// Refusal describes a value that would lose data.
type Refusal struct {
	Hash   msg.Fingerprint // tells it from other refusals; it is recorded, and may be zero
	Waived bool            // the value is accepted, unless the journal has refused it
}

// MayBeAtRefusal reports whether a replay may have reached a place at which its journal has refused a value.
func (x *Context) MayBeAtRefusal() bool {
	r := x.run
	if !r.cursor.Replaying() {
		return false
	}

	// The next use of the context may lead to another entry, and the mark would then be there.
	leavesEntry := r.end.waitsOnUse || r.cursor.AtDivision()
	return leavesEntry || r.cursor.HasPatch(msg.MarkRefusal.Hash)
}

// RefuseValue reports whether the run refuses a value that would lose data. It does, and records that, unless its
// journal has gone on with the value.
func (x *Context) RefuseValue(refusal Refusal) bool {
	r := x.live()
	mark := &msg.MarkRefusal

	refuses := !refusal.Waived
	if r.cursor.Replaying() {
		// An accepted value may have left no step, so the mark may be that of the next value.
		// A mark without a hash is from a release that waived nothing.
		step := r.cursor.FindPatch(mark.Hash)
		refuses = step != nil && (!refusal.Waived || step.ValueHash == refusal.Hash || step.ValueHash == msg.Fingerprint{})
	}
	if !refuses {
		return false
	}

	_, step := r.addStep(journal.Request{Kind: msg.StepPatch, Name: [3]string{mark.Name}, Hash: mark.Hash})
	if !r.cursor.Replaying() {
		step.ValueHash = refusal.Hash
	}
	return true
}

// Advise adds advice for people to the error with which the run ends. Compensations do not see it, because they may
// pass the error to a step, whose input must be the same in each release.
func (x *Context) Advise(advice string) { x.run.end.advice = advice }

func withAdvice(err *msg.Error, advice string) *msg.Error {
	if advice == "" {
		return err
	}

	// The advice may quote the value, which the run may have kept out of its own message.
	advised := *err
	advised.Message += advice
	if _, private := err.Split(true); private == "" {
		advised.PrivateFrom = uint32(len(err.Message)) + 1
	}
	return &advised
}

// Step returns the number of the future's step, which tells the refusals of equal outcomes apart.
func (f *Future) Step() msg.StepNumber { return f.step }

// Fields of results. Only the code of a run knows the types of local steps and promises. Such a step has no input, so the content
// type of its input has room for the fields. See docs/design/changing-types.md#steps-record-their-own-fields.

const fieldsPrefix = "fields "

// NoteFields records the fields of the last step's result, a step without an input. While the journal is executed, it returns
// the recorded fields if they differ. It returns "" for a run that has ended, which only answers queries.
func (x *Context) NoteFields(fields string) (earlier string) {
	r := x.usable() // the step has to stay in the present turn
	if !r.cursor.Replaying() {
		r.writer.LastStep().Input.ContentType = fieldsPrefix + fields
		return ""
	}
	recorded, ok := strings.CutPrefix(r.cursor.LastFields(), fieldsPrefix)
	if !ok || recorded == fields || r.past {
		return ""
	}
	return recorded
}
