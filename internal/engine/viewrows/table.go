package viewrows

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/tidwall/btree"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// Table has the changes of the views of one partition.
type Table struct {
	views, sets string // prefixes of the keys
	feeds       []*feed
	next        changes
	flying      changes // of the batch that is being written
}

// changes has the changes of one batch.
type changes struct {
	rows   btree.Map[string, []byte] // nil deletes a row
	purges Purges
	bytes  int
}

type feed struct {
	view.Feed
	isEmpty, wasEmpty bool // the open set is known to be empty; so is the sealed one
}

// The first byte of a value in a set.
const (
	markDeleted = iota
	markPresent
)

// rowBytes is the memory of a change beside its key and value.
const rowBytes = 64

// New returns a table whose rows and sets have keys with two prefixes.
func New(views, sets string) *Table { return &Table{views: views, sets: sets} }

// Changed returns the number of changes that no batch has.
func (t *Table) Changed() int { return t.next.rows.Len() + len(t.next.purges) }

// Bytes returns the size of the memory.
func (t *Table) Bytes() int { return t.next.bytes + t.flying.bytes }

func (t *Table) prefixOf(name string) string { return t.views + view.Key(name) }

func (t *Table) setOf(feed string, set msg.Index) string {
	return string(binary.BigEndian.AppendUint64([]byte(t.sets+view.Key(feed)), uint64(set)))
}

// target has the prefixes under which a change of a view's row is written.
type target struct {
	rows string
	sets []string
}

// targetOf is called before a change of a view.
func (t *Table) targetOf(name string) target {
	to := target{rows: t.prefixOf(name)}
	for _, f := range t.feeds {
		if f.View == name {
			f.isEmpty, to.sets = false, append(to.sets, t.setOf(f.Name, f.Open))
		}
	}
	return to
}

func (to *target) write(r view.Found, set func(string, []byte)) {
	set(to.rows+r.Place, r.Value)
	for _, prefix := range to.sets {
		if r.Value != nil {
			set(prefix+r.Place, append([]byte{markPresent}, r.Value...))
		} else if !invariant.Mutated(invariant.ForgetFeedDeletion) {
			set(prefix+r.Place, []byte{markDeleted})
		}
	}
}

func (t *Table) set(key string, value []byte) {
	old, found := t.next.rows.Set(key, value)
	if t.next.bytes += len(value) - len(old); !found {
		t.next.bytes += rowBytes + len(key)
	}
}

// rowsOf panics with a rows.Failure if an entry is damaged.
func rowsOf(of msg.Ref, source string, entry []byte) []view.Found {
	list, ok := view.RowsOf(of, source, entry)
	if !ok {
		rows.Must(fmt.Errorf("%w: the rows of %s in a view", host.ErrCorrupt, of))
	}
	return list
}

// Replace changes the rows of a source from those of one entry of the hidden map to those of another. Either may be nil.
func (t *Table) Replace(name string, of msg.Ref, source string, before, after []byte) {
	to, old, next := t.targetOf(name), rowsOf(of, source, before), rowsOf(of, source, after)
	for len(old)+len(next) > 0 {
		switch {
		case len(next) == 0 || len(old) > 0 && old[0].Place < next[0].Place:
			to.write(view.Found{Place: old[0].Place}, t.set)
			old = old[1:]
		case len(old) == 0 || next[0].Place < old[0].Place:
			to.write(next[0], t.set)
			next = next[1:]
		default:
			if !bytes.Equal(old[0].Value, next[0].Value) {
				to.write(next[0], t.set)
			}
			old, next = old[1:], next[1:]
		}
	}
}

// Purge deletes the rows that the stored entries of a hidden map have. Entries is the prefix of their keys.
func (t *Table) Purge(name string, of msg.Ref, entries string) {
	t.next.purges = append(t.next.purges, purge{from: entries, before: rows.End(entries), of: of, to: t.targetOf(name)})
}

// Feed returns a feed, or nil. Changed is false if both of its sets are empty.
func (t *Table) Feed(name string) (f *view.Feed, changed bool) {
	for _, known := range t.feeds {
		if known.Name == name {
			return &known.Feed, !known.isEmpty || !known.wasEmpty
		}
	}
	return nil, false
}

// Feeds returns all feeds.
func (t *Table) Feeds() (list []view.Feed) {
	for _, f := range t.feeds {
		list = append(list, f.Feed)
	}
	return list
}

// SetFeed replaces a feed, or deletes it if next is nil, and deletes the sets that it has no more. IsNew says that
// its open set is empty.
func (t *Table) SetFeed(name string, next *view.Feed, isNew bool) {
	wasEmpty := false
	if n := slices.IndexFunc(t.feeds, func(f *feed) bool { return f.Name == name }); n >= 0 {
		old := t.feeds[n]
		wasEmpty = old.isEmpty && next != nil && next.Sealed == old.Open
		for _, set := range []msg.Index{old.Sealed, old.Open} {
			if set > 0 && (next == nil || set != next.Sealed) {
				t.deleteRange(t.setOf(name, set), t.setOf(name, set+1))
			}
		}
	}
	if t.feeds = slices.DeleteFunc(t.feeds, func(f *feed) bool { return f.Name == name }); next != nil {
		t.feeds = append(t.feeds, &feed{*next, isNew, wasEmpty})
	}
}

func (t *Table) deleteRange(from, before string) {
	for _, r := range within(&t.next.rows, from, before) {
		t.next.rows.Delete(r.Place)
		t.next.bytes -= rowBytes + len(r.Place) + len(r.Value)
	}
	t.next.purges = append(t.next.purges, purge{from: from, before: before})
}

func within(tree *btree.Map[string, []byte], from, before string) (list []view.Found) {
	tree.Ascend(from, func(key string, value []byte) bool {
		if key < before {
			list = append(list, view.Found{Place: key, Value: value})
		}
		return key < before
	})
	return list
}

// Save calls set with each changed row. The caller writes the purges before those, and then calls Written.
func (t *Table) Save(set func(key string, value []byte)) Purges {
	t.flying, t.next = t.next, changes{}
	t.flying.rows.Scan(func(key string, value []byte) bool { set(key, value); return true })
	return t.flying.purges
}

// Written notes that the store has the changes of the last Save.
func (t *Table) Written() { t.flying = changes{} }
