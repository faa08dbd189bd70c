package world_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/anishathalye/porcupine"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

// history lists the operations of clients on registers, with their times.
type history struct{ operations []porcupine.Operation }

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

// registerModel is a register whose writes return the old value.
var registerModel = porcupine.Model{
	Partition: func(all []porcupine.Operation) [][]porcupine.Operation {
		of := map[string][]porcupine.Operation{}
		for _, o := range all {
			k := o.Input.(question).key
			of[k] = append(of[k], o)
		}
		var parts [][]porcupine.Operation
		for _, part := range of {
			parts = append(parts, part)
		}
		return parts
	},
	Init: func() any { return "" },
	Step: func(state, input, output any) (bool, any) {
		q, a := input.(question), output.(answer)
		next := state
		if q.write {
			next = q.value
		}
		return a.unknown || a.value == state.(string), next
	},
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
	ended := int64(w.Clock())
	if err != nil {
		if !q.write {
			return // a read without a result has no effect
		}
		// The write may happen at any later time. If it never does, it happens after the end.
		a.unknown, ended = true, 1<<62
	}
	h.operations = append(h.operations, porcupine.Operation{Input: q, Call: int64(begun), Output: a, Return: ended})
}

// check checks that the history is linearizable. It leaves out the writes without a result
// whose value no client saw: they fit at the end, but each would double the search.
func (h *history) check() error {
	seen := map[string]bool{}
	for _, o := range h.operations {
		seen[o.Output.(answer).value] = true
	}
	h.operations = slices.DeleteFunc(h.operations, func(o porcupine.Operation) bool {
		return o.Output.(answer).unknown && !seen[o.Input.(question).value]
	})
	if !porcupine.CheckOperations(registerModel, h.operations) {
		return fmt.Errorf("the %d operations on registers are not linearizable", len(h.operations))
	}
	return nil
}

func TestCheckFindsHistoriesWithoutAnOrder(t *testing.T) {
	write := func(value, old string, begin, end int64) porcupine.Operation {
		return porcupine.Operation{Input: question{key: "k", write: true, value: value}, Output: answer{value: old}, Call: begin, Return: end}
	}
	read := func(value string, begin, end int64) porcupine.Operation {
		return porcupine.Operation{Input: question{key: "k"}, Output: answer{value: value}, Call: begin, Return: end}
	}
	lost := write("b", "", 3, 1<<62)
	lost.Output = answer{unknown: true}
	for name, tc := range map[string]struct {
		history history
		ordered bool
	}{
		"one after the other":           {history{[]porcupine.Operation{write("a", "", 1, 2), read("a", 3, 4)}}, true},
		"a stale read":                  {history{[]porcupine.Operation{write("a", "", 1, 2), read("", 3, 4)}}, false},
		"a write that replaces nothing": {history{[]porcupine.Operation{write("a", "", 1, 2), write("b", "", 3, 4)}}, false},
		"a lost write that happened":    {history{[]porcupine.Operation{write("a", "", 1, 2), lost, read("b", 5, 6)}}, true},
		"a lost write that did not":     {history{[]porcupine.Operation{write("a", "", 1, 2), lost, read("a", 5, 6)}}, true},
		"a lost write that was undone":  {history{[]porcupine.Operation{write("a", "", 1, 2), lost, read("b", 5, 6), read("a", 7, 8)}}, false},
	} {
		if err := tc.history.check(); (err == nil) != tc.ordered {
			t.Errorf("%s: got %v, want ordered %v", name, err, tc.ordered)
		}
	}
}
