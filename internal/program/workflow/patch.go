package workflow

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/journal"
)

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
