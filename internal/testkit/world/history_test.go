//go:build integration

package world_test

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/replica"
)

// history lists the operations of clients on registers, with their times.
type history struct{ operations []operation }

// operation is a question with its answer, and their times.
type operation struct {
	question     question
	answer       answer
	began, ended int64
}

// question is the input of an operation.
type question struct {
	key   string
	write bool
	value string
}

// answer is the result of an operation.
type answer struct {
	value   string
	unknown bool // the client got no result
}

// applyQuestion is a register whose writes return the old value.
func applyQuestion(state string, q question) (next, result string) {
	if q.write {
		return q.value, state
	}
	return state, state
}

// registerEvents is the replica.Order of one register.
type registerEvents []operation

// Events makes each operation a node of its own. Operations that meet in one instant overlap.
func (r registerEvents) Events() (all []replica.Event[string]) {
	for i, o := range r {
		all = append(all, replica.Event[string]{Kind: replica.Asked, Node: replica.ID(i), Request: o.question})
		if !o.answer.unknown {
			all = append(all, replica.Event[string]{Kind: replica.Delivered, Node: replica.ID(i), Delivery: o.answer.value})
		}
	}
	at := func(e replica.Event[string]) int64 {
		if e.Kind == replica.Asked {
			return r[e.Node].began
		}
		return r[e.Node].ended
	}
	slices.SortStableFunc(all, func(a, b replica.Event[string]) int {
		return cmp.Or(cmp.Compare(at(a), at(b)), cmp.Compare(a.Kind, b.Kind))
	})
	return all
}

// act reads or writes a register, and notes the operation.
func (h *history) act(w *world.World, c *world.Client, door *holdfast.ClientContext) {
	q := question{key: key(c), write: c.Random.IntN(2) == 0}
	begun, a, err := w.Clock(), answer{}, error(nil)
	if q.write {
		q.value = fmt.Sprint("v", len(h.operations), c.Name)
		a.value, err = replace.Call(door, q.key, q.value)
	} else {
		a.value, err = look.Call(door, q.key, holdfast.Void{})
	}
	if _, limited := door.Deadline(); !limited || !errors.Is(err, holdfast.ErrDeadline) {
		expect(w, err)
	}
	if err != nil {
		if !q.write {
			return // a read without a result has no effect
		}
		a.unknown = true // the write may happen at any later time, or never
	}
	h.operations = append(h.operations, operation{q, a, int64(begun), int64(w.Clock())})
}

// check checks that the history is linearizable. It leaves out the writes without a result
// whose value no client saw: they fit at the end, but each would double the search.
func (h *history) check() error {
	seen := map[string]bool{}
	for _, o := range h.operations {
		seen[o.answer.value] = true
	}
	h.operations = slices.DeleteFunc(h.operations, func(o operation) bool { return o.answer.unknown && !seen[o.question.value] })
	registers := map[string]registerEvents{}
	for _, o := range h.operations {
		registers[o.question.key] = append(registers[o.question.key], o)
	}
	for _, key := range slices.Sorted(maps.Keys(registers)) {
		if err := replica.Linearizable(replica.History[string]{Order: registers[key]}, "", applyQuestion); err != nil {
			return fmt.Errorf("the %d operations on register %s: %w", len(registers[key]), key, err)
		}
	}
	return nil
}

func TestCheckFindsHistoriesWithoutAnOrder(t *testing.T) {
	write := func(value, old string, begin, end int64) operation {
		return operation{question{key: "k", write: true, value: value}, answer{value: old}, begin, end}
	}
	read := func(value string, begin, end int64) operation {
		return operation{question{key: "k"}, answer{value: value}, begin, end}
	}
	lost := write("b", "", 3, 4)
	lost.answer = answer{unknown: true}
	for name, tc := range map[string]struct {
		history history
		ordered bool
	}{
		"one after the other":           {history{[]operation{write("a", "", 1, 2), read("a", 3, 4)}}, true},
		"a read in the same instant":    {history{[]operation{write("a", "", 1, 2), read("", 2, 3)}}, true},
		"a stale read":                  {history{[]operation{write("a", "", 1, 2), read("", 3, 4)}}, false},
		"a write that replaces nothing": {history{[]operation{write("a", "", 1, 2), write("b", "", 3, 4)}}, false},
		"a lost write that happened":    {history{[]operation{write("a", "", 1, 2), lost, read("b", 5, 6)}}, true},
		"a lost write that did not":     {history{[]operation{write("a", "", 1, 2), lost, read("a", 5, 6)}}, true},
		"a lost write that was undone":  {history{[]operation{write("a", "", 1, 2), lost, read("b", 5, 6), read("a", 7, 8)}}, false},
	} {
		if err := tc.history.check(); (err == nil) != tc.ordered {
			t.Errorf("%s: got %v, want ordered %v", name, err, tc.ordered)
		}
	}
}
