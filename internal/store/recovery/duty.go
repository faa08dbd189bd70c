package recovery

import (
	"encoding/binary"
	"fmt"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// dutyTable has one row, in the first partition of a log group.
const dutyTable = 'x'

// Duty is the row about erasures whose data may still be in files
// (docs/design/encryption-and-erasure.md#purging-deleted-data-from-the-files). A time of 0 is none.
type Duty struct {
	Oldest msg.Time // pending erasure; a purge on request counts as one
	Newest msg.Time // erasure in this log group
	Began  msg.Time // the last purge
}

// ReadDuty returns the duty of the log group with a first partition.
func ReadDuty(store rows.Store, first msg.Partition) (d Duty, err error) {
	value, _, err := store.Get(rows.Keys(first).Table(dutyTable))
	if err != nil {
		return d, fmt.Errorf("read the pending erasures: %w", err)
	}
	for _, t := range []*msg.Time{&d.Oldest, &d.Newest, &d.Began} {
		stored, n := binary.Uvarint(value)
		*t, value = msg.Time(stored), value[max(n, 0):]
	}
	return d, nil
}

// Write replaces the duty of the log group with a first partition.
func (d Duty) Write(store rows.Store, first msg.Partition) error {
	row := rows.Change{Key: rows.Keys(first).Table(dutyTable)}
	if d != (Duty{}) {
		for _, t := range []msg.Time{d.Oldest, d.Newest, d.Began} {
			row.Value = binary.AppendUvarint(row.Value, uint64(t))
		}
	}
	return store.Write([]rows.Change{row})
}

// Add notes a pending erasure, unless its time is 0.
func (d *Duty) Add(erased msg.Time) {
	if erased != 0 && (d.Oldest == 0 || erased < d.Oldest) {
		d.Oldest = erased
	}
}
