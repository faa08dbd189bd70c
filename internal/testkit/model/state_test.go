//go:build integration

package model

import (
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/model/exact"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the Go types that the states of entities have in different deployments.

type (
	storedMap = holdfast.Map[string, int]

	usualState = state[storedMap, holdfast.List[int]]
	plainState = state[goMap, goList]
	keyedState = state[storedMap, storedMap]
)

type state[Table, List any] struct {
	N           int
	Items, Paid Table
	Notes       List
}

func (s *state[Table, List]) view() view { return viewOf(&s.N, &s.Items, &s.Paid, &s.Notes) }

// renamedState is usualState after a careless change.
type renamedState struct {
	Count       int
	Items, Paid storedMap
	Notes       holdfast.List[int]
}

func (s *renamedState) view() view { return viewOf(&s.Count, &s.Items, &s.Paid, &s.Notes) }

// spoil changes the state of a read, which no other turn may see, even if the server keeps decoded states.
func spoil(state any) {
	if s, ok := state.(*plainState); ok {
		clear(s.Items)
		clear(s.Paid)
		clear(s.Notes)
	}
}

// viewable is a pointer to a state.
type viewable[S any] interface {
	*S
	view() view
}

// view gives statements the same access to each type of state.
type view struct {
	n           *int
	items, paid table
	notes       list
	assign      func(s *script.Node) // does reset and swap
}

type table interface {
	Get(key string) (int, bool)
	Put(key string, value int)
	Delete(key string)
	Clear()
	Len() int
	Range(from, before string) iter.Seq2[string, int]
	Backward(from, before string) iter.Seq2[string, int]
}

type list interface {
	Append(values ...int)
	Clear()
	Len() int
	All() iter.Seq[int]
}

func viewOf[Table any](n *int, items, paid *Table, notes any) view {
	if keyed, ok := notes.(*storedMap); ok {
		notes = keyedList{keyed}
	}
	assign := func(s *script.Node) {
		var empty Table
		switch {
		case s.Op == "swap":
			*items, *paid = *paid, *items
		case s.Has("paid"):
			*paid = empty
		default:
			*items = empty
		}
	}
	return view{n: n, items: any(items).(table), paid: any(paid).(table), notes: notes.(list), assign: assign}
}

// change does a statement about data, and returns the text that it has seen, or "".
func (v view) change(s *script.Node) (seen string) {
	t := v.items
	if s.Has("paid") {
		t = v.paid
	}
	switch s.Op {
	case "add":
		*v.n = exact.Mix(*v.n, s.Int("n"))
	case "put":
		old, _ := t.Get(s.Word("key"))
		t.Put(s.Word("key"), exact.Mix(old, s.Int("n")))
	case "remove":
		t.Delete(s.Word("key"))
	case "clear":
		t.Clear()
	case "reset", "swap":
		v.assign(s)
	case "fill":
		for _, key := range exact.Filling() {
			t.Put(key, s.Line)
		}
	case "append":
		v.notes.Append(s.Int("n"))
	case "truncate":
		v.notes.Clear()
	case "look":
		entries := t.Range
		if s.Has("backward") {
			entries = t.Backward
		}
		var pairs []string
		for key, value := range entries(s.Word("from"), s.Word("before")) {
			pairs = append(pairs, exact.Pair(key, value))
		}
		return fmt.Sprint(t.Len(), pairs, v.notes.Len(), slices.Collect(v.notes.All()))
	default:
		panic("unknown statement " + s.Op)
	}
	return ""
}

func (v view) data() exact.Data {
	return exact.Data{N: *v.n, Items: maps.Collect(v.items.Range("", "")), Paid: maps.Collect(v.paid.Range("", "")), Notes: slices.Collect(v.notes.All())}
}

// stateOf returns a new state with the data. It does not touch a collection that stays empty.
func stateOf[S any, P viewable[S]](d exact.Data) (s S) {
	v := P(&s).view()
	*v.n = d.N
	for key, value := range d.Items {
		v.items.Put(key, value)
	}
	for key, value := range d.Paid {
		v.paid.Put(key, value)
	}
	for _, note := range d.Notes {
		v.notes.Append(note)
	}
	return s
}

// decodeData reads the JSON of usualState, plainState or keyedState.
func decodeData(stored []byte) (exact.Data, error) {
	var listed plainState
	if json.Unmarshal(stored, &listed) == nil {
		return listed.view().data(), nil
	}
	var keyed keyedState
	err := json.Unmarshal(stored, &keyed)
	return keyed.view().data(), err
}

type goMap map[string]int

func (m *goMap) Get(key string) (int, bool) {
	value, ok := (*m)[key]
	return value, ok
}

func (m *goMap) Put(key string, value int) {
	if *m == nil {
		*m = goMap{}
	}
	(*m)[key] = value
}

func (m *goMap) Delete(key string) { delete(*m, key) }
func (m *goMap) Clear()            { clear(*m) }
func (m *goMap) Len() int          { return len(*m) }

func (m *goMap) Range(from, before string) iter.Seq2[string, int] {
	return m.each(slices.All, from, before)
}

func (m *goMap) Backward(from, before string) iter.Seq2[string, int] {
	return m.each(slices.Backward, from, before)
}

func (m *goMap) each(order func([]string) iter.Seq2[int, string], from, before string) iter.Seq2[string, int] {
	return func(yield func(string, int) bool) {
		for _, key := range order(slices.Sorted(maps.Keys(*m))) {
			if key >= from && (before == "" || key < before) && !yield(key, (*m)[key]) {
				return
			}
		}
	}
}

type goList []int

func (l *goList) Append(values ...int) { *l = append(*l, values...) }
func (l *goList) Clear()               { *l = nil }
func (l *goList) Len() int             { return len(*l) }
func (l *goList) All() iter.Seq[int]   { return slices.Values(*l) }

// keyedList is a list whose items have their positions as keys.
type keyedList struct{ *storedMap }

func (l keyedList) Append(values ...int) {
	for _, value := range values {
		l.Put(fmt.Sprintf("%04d", l.Len()), value)
	}
}

func (l keyedList) All() iter.Seq[int] {
	return func(yield func(int) bool) {
		for _, value := range l.storedMap.All() {
			if !yield(value) {
				return
			}
		}
	}
}
