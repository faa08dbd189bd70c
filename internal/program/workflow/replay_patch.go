package workflow

import (
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/journal"
)

// This file lets code that has changed ask which way its journal has taken.

// Patch reports whether the run takes the new way at a change of its code.
func (x *Context) Patch(name string) bool {
	r := x.live()
	isNew, isStep := r.cursor.Patch(name)
	if isStep {
		r.addStep(journal.PatchRequest(name))
		r.cursor.NotePatched(name)
	}
	if !isNew { // All that follows may depend on the old branch, which no new run takes.
		r.mistakes.isLikeNew = false
	}
	return isNew
}

// takesMark reports whether the run takes a way that earlier releases did not have, and records that.
// During replay, the journal decides in place of wanted.
func (r *run) takesMark(mark *msg.JournalMark, wanted bool) bool {
	if r.cursor.Replaying() {
		wanted = r.cursor.HasPatch(mark.Hash)
	}
	if wanted {
		r.addStep(journal.Request{Kind: msg.StepPatch, Name: [3]string{mark.Name}, Hash: mark.Hash})
	}
	return wanted
}

// Entry returns the rules of the current entry, and reports whether that is a stored one. It is no use of the context
// that a journal could show: it never ends the turn.
func (x *Context) Entry() (rules msg.Rules, isReplayed bool) {
	return x.run.rules, x.run.cursor.Replaying()
}

// Recorded reports whether the journal is being executed, and a remaining step of the present
// turn has sent a message to a target.
func (x *Context) Recorded(target msg.Ref) bool {
	r := x.live()
	return r.cursor.Replaying() && slices.ContainsFunc(r.cursor.Recorded(), func(s msg.Step) bool { return strings.HasPrefix(s.Name, target.String()) })
}
