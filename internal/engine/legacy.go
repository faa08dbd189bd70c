package engine

import (
	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file has code that only old data reaches. It guesses the starter of a run whose header is from an earlier release, and repeats
// the children that an old restart has noted.

// seemsFromJoiner is isFromJoiner by the callers. A parent that waits is the first one.
func seemsFromJoiner(m *msg.Message, w *msg.Workflow) bool {
	return w.Joined && len(w.Callers) > 0 && !isCancelledWait(m, w.Callers[0])
}

// seemsStartedBy reports whether a start has probably begun the run. An erasure cannot be undone, so the
// answer is no in doubt. Equal arguments are usual for the key of a service's workflow, and prove nothing.
func (i *instance) seemsStartedBy(child *msg.ErasureChild) bool {
	w := i.workflow()
	input, kept := i.startInput()
	if i.kind.isForeign() || input.ContentType == invocationContentType {
		_, shared := readInvocation(input)
		return kept && !shared
	}
	another := w.Joined && len(w.Callers) > 0 && msg.StarterOf(w.Callers[0].Target) != child.Starter
	return !another && i.compareInput(child) == inputSame
}

// The code below is frozen. It repeats the completed children that a restart before msg.FormatRules has noted in a lineage.

// addUndone passes the undone work of a lineage on to the start of a child.
func addUndone(m *msg.Message, l *msg.Lineage) {
	undone := l.Redoes
	if rewind.IsUndone(l, m.Target) {
		undone = max(undone, l.UndoneAt)
	} else if l.Undone != "" {
		m.Marks.Update(func(marks *msg.RareMarks) { marks.Restart.Replaced = rewind.Replaced(l) })
	}
	if undone != 0 {
		m.Marks.Update(func(marks *msg.RareMarks) { marks.Restart.Undone = undone })
	}
}

// redoes reports whether a start begins a completed run anew, because a compensation of its parent may have undone it.
// Each run is redone once. One that the parent has only joined, or that was restarted since, is left alone.
func redoes(start *msg.Message, w *msg.Workflow) bool {
	l, undone := w.LineageOrZero(), workUndoneAt(start, w)
	return undone > l.Redoes && (l.Earlier == 0 || rewind.BeganBefore(w, undone))
}

// workUndoneAt returns the time before which the work of a run may have been undone, as far as a start tells, or 0.
func workUndoneAt(start *msg.Message, w *msg.Workflow) (at msg.Time) {
	if w.Starter == msg.StarterOf(start.Sender) || (w.Starter == msg.StarterUnrecorded && !w.Joined) {
		at = start.Marks.Restart().Undone
	}
	if replaced := replacedBy(start); rewind.HasUndoneStarter(&replaced, w) {
		at = max(at, replaced.UndoneAt)
	}
	return at
}

// replacedBy returns a lineage with the undone children that a start names, if any.
func replacedBy(start *msg.Message) msg.Lineage {
	replaced := start.Marks.Restart().Replaced
	return msg.Lineage{Undone: replaced.Hashes, UndoneAt: replaced.At}
}

// inheritUndone writes the work that may have been undone into the lineage of the run that a start begins.
func (i *instance) inheritUndone(next *msg.Lineage, start *msg.Message) {
	replaced := replacedBy(start)
	next.Redoes = start.Marks.Restart().Undone
	next.Undone = replaced.Undone
	next.UndoneAt = replaced.UndoneAt
	if w := i.workflow(); w != nil && w.Status == msg.WorkflowCompleted && redoes(start, w) {
		next.Redoes = max(next.Redoes, workUndoneAt(start, w))
		rewind.NoteRedone(next, w, i.journal())
	}
}
