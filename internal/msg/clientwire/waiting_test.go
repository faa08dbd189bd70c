package clientwire

import (
	"maps"
	"math/rand/v2"
	"testing"
)

func TestWaitingActsAsAMap(t *testing.T) {
	var w Waiting[int]
	model, random := map[uint64]*int{}, rand.New(rand.NewPCG(1, 2))
	for step := range 10_000 {
		number := random.Uint64N(3) + waitingSlots*random.Uint64N(3)
		equal := w.Find(number) == model[number] && w.Len() == len(model)
		switch {
		case step%100 == 0:
			equal = maps.Equal(w.RemoveAll(), model) && equal
			clear(model)
		case model[number] == nil && random.IntN(4) > 0:
			model[number] = &step
			w.Add(number, &step)
		default:
			equal = w.Remove(number) == model[number] && equal
			delete(model, number)
		}
		if !equal {
			t.Fatalf("step %d with number %d differs from a map", step, number)
		}
	}
}
