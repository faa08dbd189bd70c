package engine

import (
	"slices"
	"strconv"

	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file keeps the open promises of workflows. They are entries of a map of the
// instance. Earlier versions stored them in the header.

func promiseKey(step msg.StepNumber) string { return strconv.FormatUint(uint64(step), 10) }

// shownWorkflow returns the header of a workflow with its open promises.
func (i *instance) shownWorkflow() *msg.Workflow {
	w, f := i.workflow(), i.fieldNamed(msg.PromisesField)
	if f == nil || w == nil {
		return w
	}
	shown := *w
	shown.Promises = slices.Clone(w.Promises)
	f.Entries.Scan(func(key string, _ []byte) bool {
		step, _ := strconv.ParseUint(key, 10, 64) // written by promiseKey
		shown.Promises = append(shown.Promises, msg.StepNumber(step))
		return true
	})
	slices.Sort(shown.Promises)
	return &shown
}

// storedTag returns the recorded tag of an open promise, or nil.
func (i *instance) storedTag(step msg.StepNumber) []byte {
	f := i.fieldNamed(msg.PromisesField)
	if f == nil {
		return nil
	}
	tag, _ := f.Entries.Get(promiseKey(step))
	return tag
}

// promiseReply returns a reply with the header of a workflow, and with the tags of its open promises. It leaves out
// the journal, which may be too large for another node.
func (i *instance) promiseReply(id msg.InvocationID) msg.Reply {
	reply := msg.Reply{Invocation: id, Workflow: i.shownWorkflow()}
	if f := i.fieldNamed(msg.PromisesField); f != nil {
		reply.State = &msg.Snapshot{Fields: field.ViewOf([]*field.Field{f})}
	}
	return reply
}

// hasTagOf reports whether an id has the tag of the run's promise with its step. It reads the journal only for
// a promise that is not open, or for a wrong tag.
func (i *instance) hasTagOf(id msg.PromiseID, restored msg.Time) bool {
	w := i.workflow()
	own := w.Promise(i.ref, id.Step)
	if own.WithTag(i.storedTag(id.Step)).Tag == id.Tag {
		return true
	}
	if step := i.stepNumbered(id.Step); step != nil {
		return step.Kind == msg.StepPromise && own.WithTag(step.PromiseTag()).Tag == id.Tag
	}

	// Local code may hand out an id before its step is recorded. The data remembers a restore for longer than the program does.
	willHave := func(restored msg.Time) bool {
		return own.WithTag(msg.OwnTag(w.Seed, w.Run, id.Step, restored)).Tag == id.Tag
	}
	return willHave(restored) || willHave(0)
}

// openPromises writes the new promises of a turn into its record.
func openPromises(r *msg.Record, o *msg.Outcome) {
	for _, step := range o.Promises {
		r.Changes = append(r.Changes, msg.Change{Kind: msg.ChangePut, Field: msg.PromisesField, Key: promiseKey(step), Value: o.PromiseTags[step]})
	}
}

// closedPromiseError returns the error of an answer to a promise that is not open. It reads the journal.
func (i *instance) closedPromiseError(step msg.StepNumber) *msg.Error {
	if !i.workflow().Seed.IsZero() && i.stepNumbered(step) == nil { // a local step has handed out the id within its turn
		return msg.Errorf(msg.CodeUnavailable, "%s has not recorded the promise yet: try again later", i.ref)
	}
	if rewind.IsStopped(step, i.journal()) {
		return msg.Errorf(msg.CodeConflict, "the promise is closed: %s has stopped its scope, and takes no answer", i.ref)
	}
	return msg.Errorf(msg.CodeConflict, "the promise is already completed").With(msg.CodeAlreadyExists)
}

// closePromise writes into a record that a promise is completed, and reports whether the
// promise was open.
func (i *instance) closePromise(r *msg.Record, step msg.StepNumber) bool {
	if f := i.fieldNamed(msg.PromisesField); f != nil {
		if _, open := f.Entries.Get(promiseKey(step)); open {
			r.Changes = append(r.Changes, msg.Change{Kind: msg.ChangeRemove, Field: msg.PromisesField, Key: promiseKey(step)})
			return true
		}
	}
	known := *i.workflow()
	place := slices.Index(known.Promises, step)
	if place < 0 {
		return false
	}
	known.Promises = slices.Delete(slices.Clone(known.Promises), place, place+1)
	r.Workflow = &known
	return true
}
