package msg

import (
	"slices"
	"strconv"
)

// This file records losses of frames in the field log.

// lossesSlot has two paths for each loss of frames: its time in nanoseconds, and its name after lossPrefix. It is apart
// from restoresSlot, because a loss counts as a restore only for AtMostOnce and old children.
// See docs/design/cluster-database.md#lost-commits.
const lossesSlot Slot = "losses"

// lossPrefix keeps a name from being read as a time.
const lossPrefix = "#"

// LossRule returns the entry that records a loss of frames, also in a full log. The data is older than at.
func LossRule(name string, at Time) KindRule {
	return fieldChange{Slot: lossesSlot, Added: []string{lossPrefix + name, strconv.FormatInt(int64(at), 10)}}.rule()
}

// HasLoss reports whether a loss is recorded.
func (l *FieldLog) HasLoss(name string) bool {
	return slices.Contains(l.At(lossesSlot, AnyTime), lossPrefix+name)
}

// RewoundAt returns the time of the last recorded restore or loss of frames, or 0.
func (l *FieldLog) RewoundAt() Time { return max(l.RestoredAt(), l.latestTimeIn(lossesSlot)) }
