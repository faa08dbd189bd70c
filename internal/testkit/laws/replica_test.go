package laws

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/anishathalye/porcupine"

	"github.com/holdfast-io/holdfast/replica"
)

type events []replica.Event[int]

func (e events) Events() []replica.Event[int] { return e }

// exchange is a register whose write returns the old value. The request 0 only reads.
func exchange(value, request int) (next, result int) {
	if request == 0 {
		return value, value
	}
	return request, value
}

// randomHistory returns a history with random results, also in the form of porcupine.
func randomHistory(r *rand.Rand) (all events, operations []porcupine.Operation) {
	open := map[replica.ID][]int{}
	for at := range int64(12) {
		switch id, value, choice := replica.ID(r.IntN(3)+1), r.IntN(3), r.IntN(10); {
		case choice == 0:
			all, open[id] = append(all, replica.Event[int]{Kind: replica.Crashed, Node: id}), nil
		case choice < 7 && len(open[id]) > 0:
			o := &operations[open[id][0]]
			o.Output, o.Return, open[id] = value, at, open[id][1:]
			all = append(all, replica.Event[int]{Kind: replica.Delivered, Node: id, Delivery: value})
		default:
			open[id], operations = append(open[id], len(operations)), append(operations, porcupine.Operation{Input: value, Call: at, Return: math.MaxInt64})
			all = append(all, replica.Event[int]{Kind: replica.Asked, Node: id, Request: value})
		}
	}
	return all, operations
}

func TestLinearizableAgreesWithPorcupine(t *testing.T) {
	model := porcupine.Model{Init: func() any { return 0 }, Step: func(state, in, out any) (bool, any) {
		next, result := exchange(state.(int), in.(int))
		return out == nil || out == result, next
	}}
	r, verdicts := rand.New(rand.NewPCG(1, 2)), map[bool]int{}
	for range 2000 {
		all, operations := randomHistory(r)
		err, want := replica.Linearizable(replica.History[int]{Order: all}, 0, exchange), porcupine.CheckOperations(model, operations)
		if verdicts[want]++; (err == nil) != want {
			t.Fatalf("%+v: got %v, want linearizable: %t", all, err, want)
		}
	}
	if min(verdicts[true], verdicts[false]) < 200 {
		t.Errorf("got the verdicts %v, want many of both", verdicts)
	}
}
