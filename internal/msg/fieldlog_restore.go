package msg

import "strconv"

// This file records restores of the data in the field log.

// restoresSlot has a path for each restore of the data: its time in nanoseconds. Replicas and transfers copy the
// field log, so they keep it. See docs/design/activities.md#at-most-once.
const restoresSlot Slot = "restores"

// RestoreRule returns the entry that records a restore, also in a full log.
func RestoreRule(at Time) KindRule {
	return fieldChange{Slot: restoresSlot, Added: []string{strconv.FormatInt(int64(at), 10)}}.rule()
}

// RestoredAt returns the time of the last recorded restore, or 0.
func (l *FieldLog) RestoredAt() Time { return l.latestTimeIn(restoresSlot) }

// latestTimeIn returns the greatest path of a slot whose paths are times, or 0.
func (l *FieldLog) latestTimeIn(s Slot) (latest Time) {
	if l == nil {
		return 0
	}
	for _, c := range l.changes[s] {
		for _, path := range c.Added {
			if number, err := strconv.ParseInt(path, 10, 64); err == nil {
				latest = max(latest, Time(number))
			}
		}
	}
	return latest
}

// RestoredAt returns FieldLog.RestoredAt of the log group that has replied to OperationActivate.
func (r *Reply) RestoredAt() Time { return Time(r.Version) }

// SetRestoredAt sets the result of RestoredAt.
func (r *Reply) SetRestoredAt(at Time) { r.Version = Index(at) }
