package field

import (
	"bytes"
	"errors"
	"strings"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// stored reads the rows of the partial fields of a view.
type stored struct {
	rows rows.Reader

	lock    Locker // guards the rest, and the notes of the fields; nil: one goroutine uses the view
	failure error
	waiting int // reads that the store has not answered
	room    int // bytes for notes
}

// Locker is sync.Locker.
type Locker interface {
	Lock()
	Unlock()
}

// ReadsRows reports whether reading fields may wait for storage, and may panic with a rows.Failure.
func ReadsRows(fields msg.Fields) bool {
	v, ok := fields.(*View)
	return ok && v.stored != nil
}

// Share makes fields that read rows safe for concurrent use. A handler may start goroutines, and may still
// read when its turn is abandoned.
func Share(fields msg.Fields, lock Locker) { fields.(*View).stored.lock = lock }

var errWaiting = errors.New("the storage has not answered in time")

// FailureOf returns the error of a read of fields that has failed or has not returned, or nil. A handler may
// have recovered from its panic.
func FailureOf(fields msg.Fields) (err error) {
	if ReadsRows(fields) {
		s := fields.(*View).stored
		s.guarded(func() {
			if err = s.failure; err == nil && s.waiting > 0 {
				err = errWaiting
			}
		})
	}
	return err
}

// Failure is FailureOf for package service, which must not import this one.
func (v *View) Failure() error { return FailureOf(v) }

func (s *stored) guarded(use func()) {
	if s.lock != nil {
		s.lock.Lock()
		defer s.lock.Unlock()
	}
	use()
}

func (s *stored) wait(reads int) { s.guarded(func() { s.waiting += reads }) }

func (s *stored) must(err error) {
	if err != nil {
		s.guarded(func() { s.failure = err })
		rows.Must(err)
	}
}

func (s *stored) row(key string) ([]byte, bool) {
	s.wait(1)
	value, found, err := s.rows.Get(key)
	defer s.wait(-1)
	s.must(err)
	return value, found
}

// scan yields copies of some rows, and reports whether yield wants more.
func (s *stored) scan(from, before string, reverse bool, yield func(key, value []byte) bool) (more bool) {
	more = true
	s.wait(1)
	visit := func(key, value []byte) bool {
		s.wait(-1)
		more = yield(key, present(bytes.Clone(value)))
		s.wait(1)
		return more
	}
	var err error
	if reverse {
		err = s.rows.ScanBack(from, before, visit)
	} else {
		err = s.rows.Scan(from, before, visit)
	}
	defer s.wait(-1)
	s.must(err)
	return more
}

func (s *stored) entry(f *Field, key string) ([]byte, bool) {
	value, known := f.Entries.Get(key)
	if !known {
		s.guarded(func() { value, known = f.Rows.notes.entries.Get(key) })
	}
	if known {
		return value, value != nil
	}

	if row := f.Rows.Prefix + key; !f.Rows.gaps.has(row) {
		value, known = s.row(row)
		if known {
			value = present(value)
		}
	}
	s.noteEntry(f, key, value)
	return value, known
}

// end returns the row before which a range of keys ends.
func (r *Rows) end(before string) string {
	if before == "" {
		return rows.End(r.Prefix)
	}
	return r.Prefix + before
}

// entries yields a range of a map, and notes its first entries with the gaps before them.
func (s *stored) entries(f *Field, from, before string, yield func(string, []byte) bool) {
	prefix, left := f.Rows.Prefix, scanNotesMax
	empty, end := prefix+from, f.Rows.end(before)
	ended := s.aroundGaps(f, empty, end, func(key string, value []byte) bool {
		left--
		if left >= 0 {
			s.noteGap(f, empty, prefix+key)
			s.noteEntry(f, key, value)
			empty = prefix + key + "\x00"
		}
		return yield(key, value)
	})
	if ended && left >= 0 {
		s.noteGap(f, empty, end)
	}
}

// entriesBack is entries from the end of the range.
func (s *stored) entriesBack(f *Field, from, before string, yield func(string, []byte) bool) {
	prefix, left := f.Rows.Prefix, scanNotesMax
	first, empty := prefix+from, f.Rows.end(before)
	ended := s.backAroundGaps(f, first, empty, func(key string, value []byte) bool {
		left--
		if left >= 0 {
			s.noteGap(f, prefix+key+"\x00", empty)
			s.noteEntry(f, key, value)
			empty = prefix + key
		}
		return yield(key, value)
	})
	if ended && left >= 0 {
		s.noteGap(f, first, empty)
	}
}

// aroundGaps yields a range of the rows of a map, and reports whether yield wants more. It looks into no gap.
func (s *stored) aroundGaps(f *Field, row, end string, yield func(string, []byte) bool) (more bool) {
	r := f.Rows
	for more = true; more && row < end; {
		key, next := row[len(r.Prefix):], gap{from: end}
		if n := r.gaps.place(row); n < len(r.gaps) {
			next = r.gaps[n]
		}
		switch value, known := f.Entries.Get(key); {
		case next.from <= row:
			row = next.before
		case known:
			more = value == nil || yield(key, value)
			row += "\x00"
		default:
			more = s.merge(f, row, min(next.from, end), false, yield)
			row = next.from
		}
	}
	return more
}

// backAroundGaps is aroundGaps from the end of the range.
func (s *stored) backAroundGaps(f *Field, first, end string, yield func(string, []byte) bool) (more bool) {
	r := f.Rows
	for more = true; more && first < end; {
		previous := gap{before: first}
		if n := r.gaps.begunBefore(end); n > 0 {
			previous = r.gaps[n-1]
		}

		row, follows := strings.CutSuffix(end, "\x00") // then no row is between the two
		key, inside := strings.CutPrefix(row, r.Prefix)
		switch value, known := f.Entries.Get(key); {
		case previous.before >= end:
			end = previous.from
		case follows && inside && known:
			more = value == nil || yield(key, value)
			end = row
		default:
			more = s.merge(f, max(previous.before, first), end, true, yield)
			end = previous.before
		}
	}
	return more
}

// merge merges some rows of a map with its entries in memory, which win. It reports whether yield wants more.
func (s *stored) merge(f *Field, from, before string, reverse bool, yield func(string, []byte) bool) bool {
	prefix := f.Rows.Prefix
	held := f.Entries.Cursor()
	more := true
	left := false
	switch key, inside := strings.CutPrefix(before, prefix); {
	case !reverse:
		left = held.Seek(from[len(prefix):])
	case inside && held.Seek(key):
		left = held.Prev()
	default:
		left = held.Last()
	}

	// A nil value in memory says that the entry is deleted. It hides the row, and is not yielded.
	next := func() {
		more = held.Value() == nil || yield(held.Key(), held.Value())
		if reverse {
			left = held.Prev()
		} else {
			left = held.Next()
		}
	}

	s.scan(from, before, reverse, func(row, value []byte) bool {
		key := string(row[len(prefix):])
		for more && left && held.Key() != key && (held.Key() < key) != reverse {
			next()
		}
		if more && left && held.Key() == key {
			next()
		} else if more {
			more = yield(key, value)
		}
		return more
	})

	// Memory may have entries beyond the last row of the range.
	for more && left && held.Key() >= from[len(prefix):] && prefix+held.Key() < before {
		next()
	}
	return more
}

// items yields the items of a list that are not in memory, from an index on. It reports whether yield wants more.
func (s *stored) items(f *Field, from int, yield func(int, []byte) bool) bool {
	index := from - 1
	return s.scan(f.Rows.itemKey(from), f.Rows.itemKey(f.Rows.first), false, func(_, item []byte) bool {
		index++
		return yield(index, item)
	})
}
