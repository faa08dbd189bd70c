package rewind

import (
	"encoding/binary"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file is frozen. It honours the lineages in which restarts before msg.FormatRules have stored their guess of the
// undone children. Package family decides for all others, and comes back to those lineages only in hidden.go.

// childBytes is the size of a child in msg.Lineage.Undone. It is the msg.Starter that its own children have.
const childBytes = 8

// passedMax bounds the undone children that a start passes on, to a header of 4 KiB.
const passedMax = 256

// clockErrorMax is far above the difference between the clocks of two nodes, and above the usual correction of a clock.
const clockErrorMax = time.Minute

func bytesOf(child msg.Starter) string {
	return string(binary.BigEndian.AppendUint64(nil, uint64(child)))
}

func hashOf(child msg.Ref) string { return bytesOf(msg.StarterOf(child)) }

// Replaced returns msg.RestartMarks.Replaced for a lineage with undone children. A child with a generated id never runs again.
// The one that takes its place gets the list, and so can redo the children of the old one.
func Replaced(l *msg.Lineage) msg.UndoneChildren {
	return msg.UndoneChildren{Hashes: l.Undone[max(len(l.Undone)-passedMax*childBytes, 0):], At: l.UndoneAt}
}

// BeganBefore reports whether a run has begun before the compensation of an ancestor. A compensation may follow the start of a
// child at once, and has the time of another clock. The restart of an operator needs no such allowance.
func BeganBefore(w *msg.Workflow, compensation msg.Time) bool {
	lineage := w.LineageOrZero()
	if lineage.Earlier > 0 && !lineage.Replaced {
		return w.StartedAt <= compensation
	}
	return w.StartedAt <= compensation.Add(clockErrorMax)
}

// HasUndoneStarter reports whether an undone child of a lineage has started a run, before it was undone.
func HasUndoneStarter(l *msg.Lineage, w *msg.Workflow) bool {
	return BeganBefore(w, l.UndoneAt) && strings.Contains(l.Undone, bytesOf(w.Starter))
}

// NoteRedone adds the completed children of a run to the lineage of the run that does its work again.
func NoteRedone(next *msg.Lineage, w *msg.Workflow, stored [][]byte) {
	journal, err := Decode(stored)
	if err != nil {
		return // next.Redoes still covers the children with fixed ids
	}
	undone := []byte(next.Undone)
	for _, s := range Read(w, journal, nil).steps {
		if s.kind == msg.StepChild && s.hasSucceeded() {
			undone = append(undone, hashOf(msg.ParseRef(s.name))...)
		}
	}
	next.Undone, next.UndoneAt = string(undone), next.Redoes
}

// IsUndone reports whether a lineage names a child that has to start anew.
func IsUndone(l *msg.Lineage, child msg.Ref) bool {
	return l.Undone != "" && strings.Contains(l.Undone, hashOf(child))
}

// NoteUndone writes the undone children of earlier restarts that w has not reached into the lineage of the run that a
// restart of w begins.
func NoteUndone(next *msg.Lineage, w *msg.Workflow, stored [][]byte) {
	earlier := w.LineageOrZero()
	next.Undone, next.UndoneAt, next.Redoes = earlier.Undone, earlier.UndoneAt, earlier.Redoes
	journal, err := Decode(stored)
	if err != nil || len(journal) == 0 { // a restart from the beginning is the repair of such a journal
		return
	}
	reached := map[string]bool{}
	for _, s := range Read(w, journal, nil).steps {
		if s.kind == msg.StepChild && s.hasSucceeded() {
			reached[hashOf(msg.ParseRef(s.name))] = true
		}
	}
	var rest []byte
	for list := earlier.Undone; len(list) >= childBytes; list = list[childBytes:] {
		if hash := list[:childBytes]; !reached[hash] {
			rest = append(rest, hash...)
		}
	}
	next.Undone = string(rest)
}
