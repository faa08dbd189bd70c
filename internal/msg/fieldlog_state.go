package msg

import (
	"slices"
	"strconv"
)

// This file has the parts of the field log that concern entities (docs/design/changing-types.md#migrations).

// LayoutSlot returns the slot that records how one version of a kind stores its maps and lists.
func LayoutSlot(kind string, version int) Slot {
	return Slot("layout " + kind + " " + strconv.Itoa(version))
}

// renamesSlot has one path: the time of the last change that release 0.4.0 or earlier has recorded.
// Entities have worked on after such a change, so it must not park them now.
const renamesSlot Slot = "renames"

// RenamesMark returns the entry that separates the changes of earlier releases from those that park entities.
// Each program records it, and only the first one changes the log.
func (l *FieldLog) RenamesMark() SlotFields {
	if l.Has(renamesSlot) {
		return SlotFields{Slot: renamesSlot, Paths: l.At(renamesSlot, LatestTime)}
	}
	return SlotFields{Slot: renamesSlot, Paths: []string{strconv.FormatInt(int64(l.last), 10)}}
}

// markTime returns the time in RenamesMark, or LatestTime if the log has none. A merged log has several.
func (l *FieldLog) markTime() Time {
	if !l.Has(renamesSlot) {
		return LatestTime
	}
	return l.latestTimeIn(renamesSlot)
}

// HasRemovals reports whether a slot has lost any field after RenamesMark. It allocates nothing.
func (l *FieldLog) HasRemovals(s Slot) bool {
	return l.HasChanges() && l.hasRemoved(s, func(path string) bool { return !isTypeMark(path) })
}

// HasRemoved reports whether a slot has lost a path after RenamesMark.
func (l *FieldLog) HasRemoved(s Slot, path string) bool {
	return l.HasChanges() && l.hasRemoved(s, func(other string) bool { return other == path })
}

func (l *FieldLog) hasRemoved(s Slot, matches func(path string) bool) bool {
	for _, c := range slices.Backward(l.changes[s]) {
		if slices.ContainsFunc(c.Removed, matches) {
			return c.Time > l.markTime()
		}
	}
	return false
}

// EverHad reports whether any program has recorded a path in a slot.
func (l *FieldLog) EverHad(s Slot, path string) bool { return l.AddedAt(s, path) != LatestTime }

// FieldLog returns the field log of the snapshot's log group. It is nil for a snapshot from another node.
func (s *Snapshot) FieldLog() *FieldLog { return s.fieldLog }

// SetFieldLog sets the result of FieldLog.
func (s *Snapshot) SetFieldLog(l *FieldLog) { s.fieldLog = l }
