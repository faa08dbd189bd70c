package deadletter

import (
	"bytes"
	"fmt"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file keeps the letters of a partition with rows (docs/design/messages.md#dead-letters-beyond-memory). Each letter has a row.
// Once the letters have
// exceeded their limits, the table is spilled for good: memory has only the changes that are not written yet, and a
// second row finds each letter by its target. A read that fails panics with a rows.Failure.

const (
	// readAheadRows and readAheadBytes cover the letters that one slice of a survey examines.
	readAheadRows  = 2100
	readAheadBytes = 2 << 20
	// erasedRows and erasedBytes bound the letters that one step of an erasure reads.
	erasedRows  = 1024
	erasedBytes = 1 << 20
)

// Store has the rows of a table.
type Store struct {
	Keys   rows.Keys
	Field  msg.FieldNumber // of the letter in its row
	Source rows.Reader
	Get    func(key string) (value []byte, found bool) // reads a row, which a load may have
}

// stored is the part of a table that only a partition with rows has.
type stored struct {
	store   *Store
	spilled bool
	changed []change       // that no batch has
	flying  []change       // in the batch that is not written yet
	unsaved map[string]int // the number of those changes by id; memory wins for these ids
}

// change names the rows of a letter that was added or discarded.
type change struct {
	id     string
	target msg.Ref
}

// UseRows makes the table keep any number of letters.
func (t *Table) UseRows(s Store) { t.stored = stored{store: &s, unsaved: map[string]int{}} }

// IsSpilled reports whether the letters are read from the store. The head of the partition records it.
func (t *Table) IsSpilled() bool { return t.spilled }

// LoadSpilled notes that the head says so. The caller then loads no letter.
func (t *Table) LoadSpilled() { t.spilled = true }

func (t *Table) note(d *msg.DeadLetter) {
	if t.store != nil {
		t.changed = append(t.changed, change{d.Place(), d.Message.Target})
		t.unsaved[d.Place()]++
	}
}

// NoteAll adds the letters in memory to the next batch.
func (t *Table) NoteAll() {
	for _, d := range t.held.Values() {
		t.note(d)
	}
}

// SaveRows adds the changed rows to a batch. A nil value deletes a row.
func (t *Table) SaveRows(set func(key string, value []byte), clearPrefix func(string)) {
	if !t.spilled && !t.fits(t.held.Len(), t.Bytes) {
		t.spilled = true
		clearPrefix(t.store.Keys.Table(rows.TableLetter)) // an older release may have discarded their letters
		t.NoteAll()
	}

	for _, c := range t.changed {
		var row, pointer []byte
		if d, found := t.held.Get(c.id); found {
			row = msg.AppendDeadLetterField(nil, t.store.Field, d)
			if d.Message.Target == c.target {
				pointer = []byte{}
			}
		}
		set(t.store.key(c.id), row)
		if t.spilled {
			set(t.store.Keys.LettersOf(c.target)+c.id, pointer)
		}
	}
	t.flying, t.changed = t.changed, nil
}

// Written notes that the last batch is written.
func (t *Table) Written() {
	for _, c := range t.flying {
		t.unsaved[c.id]--
		if t.unsaved[c.id] > 0 {
			continue
		}
		delete(t.unsaved, c.id)
		if t.spilled {
			t.drop(c.id)
		}
	}
	t.flying = nil
}

// isStored reports whether only the store can have a letter.
func (t *Table) isStored(id string) bool { return t.spilled && t.unsaved[id] == 0 }

func (s *Store) key(id string) string { return s.Keys.Head(rows.HeadDeadLetter, id) }

func (s *Store) find(id string) *msg.DeadLetter {
	if row, found := s.Get(s.key(id)); found {
		return decode(row)
	}
	return nil
}

func decode(row []byte) *msg.DeadLetter {
	d := msg.NewDecoder("row", row)
	if !d.Next() {
		rows.Must(fmt.Errorf("%w: the row of a dead letter is empty or damaged", host.ErrCorrupt))
	}
	letter := d.DeadLetter()
	if err := d.Err(); err != nil {
		rows.Must(fmt.Errorf("%w: the row of a dead letter: %w", host.ErrCorrupt, err))
	}
	return &letter
}

// ascendSpilled merges the rows with memory.
func (t *Table) ascendSpilled(from string, yield func(string, *msg.DeadLetter) bool) {
	more := true
	yieldHeld := func(before string) {
		t.held.Ascend(from, func(id string, d *msg.DeadLetter) bool {
			if before != "" && id >= before {
				return false
			}
			more = yield(id, d)
			return more
		})
		from = before
	}

	prefix := t.store.key("")
	rows.Must(t.store.Source.Scan(prefix+from, rows.End(prefix), func(key, row []byte) bool {
		id := string(key[len(prefix):])
		yieldHeld(id)
		if more && t.isStored(id) {
			more = yield(id, decode(bytes.Clone(row)))
		}
		return more
	}))

	if more {
		yieldHeld("")
	}
}

// To returns the ids of letters to a target. If there are too many for one step, all is false, and at least one
// is left out.
func (t *Table) To(target msg.Ref) (ids []msg.InvocationID, all bool) {
	t.held.Scan(func(_ string, d *msg.DeadLetter) bool {
		if d.Message.Target == target {
			ids = append(ids, d.ID)
		}
		return true
	})
	if !t.spilled {
		return ids, true
	}

	all = true
	prefix, size := t.store.Keys.LettersOf(target), 0
	rows.Must(t.store.Source.Scan(prefix, rows.End(prefix), func(key, _ []byte) bool {
		id := string(key[len(prefix):])
		if !t.isStored(id) {
			return true
		}
		switch d := t.store.find(id); {
		case d == nil || d.Message.Target != target: // targets may share a prefix
		case len(ids) >= erasedRows || size >= erasedBytes:
			all = false
		default:
			ids = append(ids, d.ID)
			size += bytesOf(d)
		}
		return all
	}))
	return ids, all
}

// RowOf returns the key of the row that Find would read, or an empty one.
func (t *Table) RowOf(id msg.InvocationID) string {
	if !t.isStored(string(id[:])) {
		return ""
	}
	return t.store.key(string(id[:]))
}

// ReadAhead returns a load that reads the first letters from an id on, at most a number of them unless that is 0.
// It has no result: the store then has the rows at hand for Ascend. The table must be spilled.
func (t *Table) ReadAhead(from string, count int) (name string, _ rows.Read) {
	first, end := t.store.key(from), rows.End(t.store.key(""))
	if count == 0 {
		count = readAheadRows
	}
	return fmt.Sprintf("%s and %d more", first, count), func(r rows.Reader, _ string) (rows.Value, bool, error) {
		seen, size := 0, 0
		return rows.Value{}, false, r.Scan(first, end, func(_, row []byte) bool {
			seen++
			size += len(row)
			return seen <= count && size < readAheadBytes
		})
	}
}

// ReadAheadTo is ReadAhead for To.
func (t *Table) ReadAheadTo(target msg.Ref) (name string, _ rows.Read) {
	s := t.store
	return s.Keys.LettersOf(target), func(r rows.Reader, prefix string) (_ rows.Value, _ bool, err error) {
		defer rows.Catch(&err)
		seen, size := 0, 0
		return rows.Value{}, false, r.Scan(prefix, rows.End(prefix), func(key, _ []byte) bool {
			row, _, unread := r.Get(s.key(string(key[len(prefix):])))
			rows.Must(unread)
			seen++
			size += len(row)
			return seen <= erasedRows && size < readAheadBytes
		})
	}
}
