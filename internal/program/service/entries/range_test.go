package entries

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a range yields the stored entries with the changes of the turn, and reads few others. Method: seeded
// turns, compared with a Go map, and a count of the stored entries that are read.

var _ seeker = (*field.View)(nil) // or each range would read from the first key

// sorted is a stored map whose values are made of its keys.
type sorted struct {
	msg.Fields
	keys []string
	read int
}

func (s *sorted) Entry(_, key string) ([]byte, bool) {
	_, found := slices.BinarySearch(s.keys, key)
	return []byte(key + "!"), found
}

func (s *sorted) Entries(field string, yield func(string, []byte) bool) {
	s.EntriesIn(field, "", "", false, yield)
}

func (s *sorted) EntriesIn(_, from, before string, reverse bool, yield func(string, []byte) bool) {
	first, _ := slices.BinarySearch(s.keys, from)
	end, _ := slices.BinarySearch(s.keys, before)
	if before == "" {
		end = len(s.keys)
	}
	for n := first; n < end; n++ {
		key := s.keys[n]
		if s.read++; reverse {
			key = s.keys[first+end-1-n]
		}
		if !yield(key, []byte(key+"!")) {
			return
		}
	}
}

// turn has a map and its twin.
type turn struct {
	*rand.Rand
	keys int
	m    *Map
	twin map[string]string
}

func (t *turn) key() string {
	return strings.TrimPrefix(fmt.Sprint(t.IntN(t.keys)), "0") + strings.Repeat("\x00", t.IntN(2))
}

func (t *turn) change(key string) {
	switch n := t.IntN(400); {
	case n == 0 && t.keys < 100:
		t.m.Writable("").Clear()
		clear(t.twin)
	case n < 200:
		t.m.Writable("").Delete(key)
		delete(t.twin, key)
	default:
		t.twin[key] = fmt.Sprint(n)
		t.m.Writable("").Put(key, []byte(t.twin[key]))
	}
}

// check passes a random span, and changes the map meanwhile. Only a key that was absent at some time may be missed.
func (t *turn) check() (err error) {
	s := Span{Reverse: t.IntN(2) == 0}
	if t.IntN(2) == 0 {
		s.From, s.Before = t.key(), t.key()
	}
	due := slices.DeleteFunc(slices.Sorted(maps.Keys(t.twin)), func(key string) bool { return key < s.From || s.Before != "" && key >= s.Before })
	if s.Reverse {
		slices.Reverse(due)
	}
	left, rest := 1+t.IntN(2)*t.IntN(t.keys), s
	t.m.Range(s, func(key string, entry []byte) bool {
		if len(due) > 0 && due[0] == key {
			due = due[1:]
		}
		if want := t.twin[key]; want != string(entry) || !rest.has(key) || left <= 0 || len(due) > 0 && s.precedes(due[0], key) {
			err = fmt.Errorf("%+v: got %q=%s, want the value %q, and next %q", s, key, entry, want, due[:min(len(due), 1)])
		}
		if rest, left = rest.after(key), left-1; t.IntN(2+t.keys/20) == 0 {
			t.change([]string{key, t.key()}[t.IntN(2)])
			due = slices.DeleteFunc(due, func(key string) bool { return t.twin[key] == "" })
		}
		return left > 0 && err == nil
	})
	if err == nil && left > 0 && len(due) > 0 {
		return fmt.Errorf("%+v: got no %q", s, due[0])
	}
	return err
}

func TestRangesShowTheStoredEntriesWithTheChangesOfTheTurn(t *testing.T) {
	for seed := range uint64(60) {
		x := &turn{Rand: rand.New(rand.NewPCG(seed, 0)), keys: []int{3, 10, 40}[seed%3], twin: map[string]string{}}
		if seed < 2 {
			x.keys = 6 * chunkKeys
		}
		for range min(x.keys, 100) {
			key := x.key()
			x.twin[key] = key + "!"
		}
		var source msg.Fields = &sorted{keys: slices.Sorted(maps.Keys(x.twin))}
		if seed%4 == 3 {
			source = struct{ msg.Fields }{source} // it cannot seek
		}
		x.m = BindMap(nil, nowhere, source, nil)
		for step := range 60 {
			for range x.IntN(3 + x.keys/10) {
				x.change(x.key())
			}
			if err := x.check(); err != nil {
				t.Fatalf("seed %d, step %d: %v", seed, step, err)
			}
		}
	}
}

func TestATurnThatTakesTheFirstEntryAgainAndAgainReadsFew(t *testing.T) {
	const taken = 2000
	source := &sorted{}
	for n := range 5 * taken {
		source.keys = append(source.keys, fmt.Sprintf("%05d", n))
	}
	m := BindMap(nil, nowhere, source, nil).Writable("")
	for n := range taken {
		want := []string{source.keys[n/2], source.keys[len(source.keys)-1-n/2]}[n%2]
		m.Range(Span{Reverse: n%2 == 1}, func(key string, _ []byte) bool {
			if m.Delete(key); key != want {
				t.Fatalf("got %s, want %s", key, want)
			}
			return false
		})
	}
	if source.read > 3*taken {
		t.Errorf("got %d entries read for %d that are taken, want at most 3 for each", source.read, taken)
	}
}

func TestALoopThatAddsEntriesEnds(t *testing.T) {
	m, visited := Loaded(map[string][]byte{"a": {'1'}, "b": {'2'}}), ""
	m.Each(func(key string, entry []byte) bool {
		m.Put(key+"+", entry)
		visited += key
		return len(visited) < 9
	})
	if visited != "ab" {
		t.Errorf("got the keys %q, want ab", visited)
	}
}

func TestARangeShowsChangesThatAreAppliedAfterAnotherRange(t *testing.T) {
	b, keys := Bound{table: Loaded(map[string][]byte{"a": {'1'}})}, ""
	for _, key := range []string{"b", "c"} {
		b.Apply(&msg.Change{Kind: msg.ChangePut, Key: key, Value: []byte("1")})
		b.table.Each(func(key string, _ []byte) bool { keys += key; return true })
	}
	if keys != "ababc" {
		t.Errorf("got the keys %q, want ab and abc", keys)
	}
}
