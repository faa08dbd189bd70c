package field

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/sorted"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a partial field behaves as a whole one, and its cost does not grow. Method: seeded histories of turns,
// batches and evictions over a store that keeps deleted rows, compared with a Go map and a slice.

var errBroken = errors.New("broken")

// store has rows. Like Pebble, it passes deleted ones in scans.
type store struct {
	rows *sorted.Bytes
	*usage
}

type usage struct {
	touched int // rows
	broken  bool
	during  func() // a read
}

func newStore() store { return store{sorted.NewBytes(), &usage{during: func() {}}} }

func (s store) Snapshot() rows.Reader { return store{s.rows.Copy(), s.usage} }

func (s store) set(key string, value []byte) { s.rows.Set(key, value) }

func (s store) Get(key string) ([]byte, bool, error) {
	if s.during(); s.broken {
		return nil, false, errBroken
	}
	s.touched++
	value, _ := s.rows.Get(key)
	return value, value != nil, nil
}

func (s store) ScanBack(from, before string, yield func(key, value []byte) bool) error {
	if s.during(); s.broken {
		return errBroken
	}
	s.rows.Descend(before, func(key string, value []byte) bool {
		s.touched++
		return key >= from && (key == before || value == nil || yield([]byte(key), value))
	})
	return nil
}

func (s store) Scan(from, before string, yield func(key, value []byte) bool) error {
	if s.during(); s.broken {
		return errBroken
	}
	s.rows.Ascend(from, func(key string, value []byte) bool {
		s.touched++
		return key < before && (value == nil || yield([]byte(key), value))
	})
	return nil
}

// change changes a map as the engine does. A nil value removes an entry.
func (s store) change(f *Field, key string, value []byte) {
	if f.Lacks(key) {
		old, found, _ := s.Get(f.Rows.Prefix + key)
		f.Fill(key, old, found)
	}
	if value == nil {
		f.Remove(key)
	} else {
		f.Put(key, value)
	}
}

// model has a list and a map, each with its twin.
type model struct {
	*rand.Rand
	store
	keys    int
	fields  []*Field
	items   []string
	entries map[string]string
	old     func() error // checks an earlier view, and lets the map learn of it
}

func (m *model) key() string { // with keys that follow each other at once
	return strings.TrimPrefix(fmt.Sprint(m.IntN(m.keys)), "0") + strings.Repeat("\x00", m.IntN(2))
}

func (m *model) step() error {
	list, table, value := m.fields[0], m.fields[1], strings.Repeat("v", m.IntN(3))
	switch n, key := m.IntN(100), m.key(); {
	case n < 22:
		m.change(table, key, []byte(value))
		m.entries[key] = value
	case n < 44:
		m.change(table, key, nil)
		delete(m.entries, key)
	case n < 48:
		list.Append([]byte(value))
		m.items = append(m.items, value)
	case n < 52:
		m.fields[n%2].Save(m.set)
	case n < 56:
		m.fields[n%2] = m.fields[n%2].Shed(m.store)
	case n < 57:
		table.Save(m.set)
		m.fields[1] = Stored("m", false, table.Len(), table.Bytes, "m/", m.store)
	case n < 67:
		old := m.old
		m.old = m.view()
		return old()
	default:
		return m.view()()
	}
	return nil
}

// view makes a view, and returns the function that compares a part of it with the twins of this moment.
func (m *model) view() func() error {
	v, entries, items, bytes := ViewOf(m.fields), maps.Clone(m.entries), m.items, 0
	return func() error {
		defer Learn(m.fields, v)
		from, count := m.key(), 1+m.IntN(2)*m.IntN(9)
		var got, want []string
		v.EntriesFrom("m", from, func(key string, value []byte) bool {
			got = append(got, key+"="+string(value))
			return len(got) < count
		})
		for _, key := range slices.Sorted(maps.Keys(entries)) {
			if bytes += len(key) + len(entries[key]); key >= from && len(want) < count {
				want = append(want, key+"="+entries[key])
			}
		}
		if err := m.checkRange(v, entries); err != nil {
			return err
		}
		key := m.key()
		value, found := v.Entry("m", key)
		wanted, exists := entries[key]
		got = append(got, fmt.Sprint(string(value), found, v.Len("m"), v.Fields[1].Bytes, v.Len("l")))
		want = append(want, fmt.Sprint(wanted, exists, len(entries), bytes, len(items)))
		if err := m.checkItems(v, items); err != nil {
			return err
		}
		if n := m.IntN(8 * (len(items) + 1)); n < len(items) {
			shown := WithRows(msg.Reply{State: &msg.Snapshot{Fields: v}}).State.Fields
			shown.Items("l", func(_ int, item []byte) bool { got = append(got, string(item)); return true })
			got = append(got, string(v.Item("l", n)), fmt.Sprint(shown.Len("m"), ReadsRows(shown)))
			want = append(append(want, items...), items[n], fmt.Sprint(len(entries), false))
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("from %q, and key %q: got %q, want %q", from, key, got, want)
		}
		return nil
	}
}

// checkItems compares some items of a view with the twin of its list, and counts the rows that they cost.
func (m *model) checkItems(v *View, items []string) error {
	from, count := m.IntN(len(items)+3), 1+m.IntN(9)
	var got, want []string
	for n := from; n < min(from+count, len(items)); n++ {
		want = append(want, fmt.Sprint(n, "=", items[n]))
	}

	before := m.touched
	v.ItemsFrom("l", from, func(index int, item []byte) bool {
		got = append(got, fmt.Sprint(index, "=", string(item)))
		return len(got) < count
	})

	// A scan that ends by itself also touches the row after its range.
	if read := m.touched - before; !slices.Equal(got, want) || read > len(want)+1 {
		return fmt.Errorf("items from %d: got %q for %d rows, want %q", from, got, read, want)
	}
	return nil
}

// checkRange compares the beginning of a random range of a view with the twin of its map.
func (m *model) checkRange(v *View, entries map[string]string) error {
	from, before, reverse, count := m.key(), m.key(), m.IntN(3) > 0, 1+m.IntN(2)*m.IntN(9)
	from, before = from[:m.IntN(2)*len(from)], before[:m.IntN(2)*len(before)]
	var got, want []string
	v.EntriesIn("m", from, before, reverse, func(key string, value []byte) bool {
		got = append(got, key+"="+string(value))
		return len(got) < count
	})
	keys := slices.Sorted(maps.Keys(entries))
	if reverse {
		slices.Reverse(keys)
	}
	for _, key := range keys {
		if key >= from && (before == "" || key < before) && len(want) < count {
			want = append(want, key+"="+entries[key])
		}
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("from %q before %q, reverse %v: got %q, want %q", from, before, reverse, got, want)
	}
	return nil
}

func history(seed uint64) error {
	m := &model{Rand: rand.New(rand.NewPCG(seed, 0)), store: newStore(), keys: []int{3, 12, 150}[seed%3],
		fields: []*Field{List("l"), Map("m")}, entries: map[string]string{}, old: func() error { return nil }}
	for _, f := range m.fields {
		f.SaveAll(f.Name+"/", m.set)
	}
	for n := range 1000 {
		if err := m.step(); err != nil {
			return fmt.Errorf("seed %d, step %d: %w", seed, n, err)
		}
		if count := len(m.fields[1].Rows.gaps); count > gapsMax {
			return fmt.Errorf("seed %d, step %d: got %d gaps, want at most %d", seed, n, count, gapsMax)
		}
	}
	return nil
}

func TestPartialFieldsBehaveAsWholeOnes(t *testing.T) {
	for seed := range uint64(9) {
		if err := history(seed); err != nil {
			t.Fatal(err)
		}
	}
}

// filled returns a partial map with some entries.
func filled(s store, count int) *Field {
	f := Map("m")
	for n := range count {
		f.Put(fmt.Sprintf("%d/%06d", n%3, n), []byte("v"))
	}
	f.SaveAll("m/", s.set)
	return f.Shed(s)
}

func TestQueuesInAMapPassNoDeletedEntryAgain(t *testing.T) {
	const count = 600
	for _, shedEvery := range []int{1, 50, 2 * count} {
		s := newStore()
		fields := []*Field{filled(s, count)}
		for n := range 2 * count {
			v, first := ViewOf(fields), ""
			v.EntriesFrom("m", fmt.Sprint(n%3), func(key string, _ []byte) bool { first = key; return false })
			if want := fmt.Sprintf("%d/%06d", n%3, n); first != want {
				t.Fatalf("got %s first, want %s", first, want)
			}
			last := fmt.Sprintf("%d/%06d", n%3, n+count)
			ReadReplaced(v, []msg.Change{{Kind: msg.ChangeRemove, Field: "m", Key: first}, {Kind: msg.ChangePut, Field: "m", Key: last}})
			if Learn(fields, v); fields[0].Lacks(first) || fields[0].Lacks(last) {
				t.Fatalf("turn %d waits for a load, want none", n)
			}
			fields[0].Remove(first)
			fields[0].Put(last, []byte("v"))
			if fields[0].Save(s.set); n%shedEvery == shedEvery-1 && n < count {
				fields[0] = fields[0].Shed(s)
			}
		}
		if s.touched > 5*2*count || fields[0].IsPartial() {
			t.Errorf("shed every %d: got %d rows read and partial %v, want at most 5 for each turn, and a whole map in the end",
				shedEvery, s.touched, fields[0].IsPartial())
		}
	}
}

func TestStacksInAMapPassNoDeletedEntryAgain(t *testing.T) {
	const count = 600
	s := newStore()
	f := filled(s, count)
	for n := count - 1; n >= 3; n-- {
		v, last := ViewOf([]*Field{f}), ""
		v.EntriesIn("m", fmt.Sprint(n%3), fmt.Sprint(n%3+1), true, func(key string, _ []byte) bool { last = key; return false })
		if want := fmt.Sprintf("%d/%06d", n%3, n); last != want {
			t.Fatalf("got %s last, want %s", last, want)
		}
		Learn([]*Field{f}, v)
		f.Remove(last)
		if f.Save(s.set); n%50 == 0 {
			f = f.Shed(s)
		}
	}
	if s.touched > 4*count {
		t.Errorf("got %d rows read in %d turns, want at most 4 for each", s.touched, count)
	}
}

func TestReadsThatFailOrWaitAreNoted(t *testing.T) {
	for name, read := range map[string]func(*View){
		"entry":   func(v *View) { v.Entry("m", "k") },
		"entries": func(v *View) { v.Entries("m", func(string, []byte) bool { return true }) },
		"reverse": func(v *View) { v.EntriesIn("m", "", "", true, func(string, []byte) bool { return true }) },
		"item":    func(v *View) { v.Item("l", 0) },
		"items":   func(v *View) { v.Items("l", func(int, []byte) bool { return true }) },
	} {
		s := newStore()
		fields := []*Field{Stored("l", true, 1, 1, "l/", s), filled(s, 3)}
		v := ViewOf(fields)
		var waiting error
		s.broken, s.during = true, func() { waiting = FailureOf(v) }
		panicked := func() (err error) { defer rows.Catch(&err); read(v); return nil }()
		if !errors.Is(waiting, errWaiting) || !errors.Is(panicked, errBroken) || !errors.Is(FailureOf(v), errBroken) {
			t.Errorf("%s: got %v during the read, the panic %v, and then %v", name, waiting, panicked, FailureOf(v))
		}
		if Learn(fields, v); !fields[1].Lacks("k") || len(fields[1].Rows.gaps) > 0 {
			t.Errorf("%s: the map has learnt an absence from a failure", name)
		}
	}
}

func TestRepliesAreWholeOrErrors(t *testing.T) {
	s := newStore()
	show := func(f *Field) msg.Reply {
		r := msg.Reply{State: &msg.Snapshot{Fields: ViewOf([]*Field{f})}}
		if !ShowsRows(&r) {
			t.Fatal("got a reply that needs no rows")
		}
		return WithRows(r)
	}
	f := filled(s, 3)
	whole := show(f)
	if s.broken = true; text(whole.State.Fields.(*View)) != "mfalse 3 0/000000=v 1/000001=v 2/000002=v; " {
		t.Errorf("got %s, want all entries", text(whole.State.Fields.(*View)))
	}
	if r := show(f); r.State != nil || r.Err.Code != msg.CodeUnavailable {
		t.Errorf("got %+v from a broken store, want unavailable", r)
	}
	if r := show(Stored("m", false, 1, shownBytesMax+1, "m/", s)); r.State != nil || r.Err.Code != msg.CodePayloadTooLarge {
		t.Errorf("got %+v for a huge map, want payload_too_large", r)
	}
}
