package engine

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/seedtest"
)

func TestNumberOfARunIsNeverZero(t *testing.T) {
	table := slotTable[int]{generation: 1<<(64-slotBits) - 1}
	if id := table.add(7); table.get(id) != 7 || table.len() != 1 {
		t.Errorf("got %d runs and run %d by number %d, want run 7", table.len(), table.get(id), id)
	}
}

// TestSlotTableGivesEachRunANewNumber compares a table with a map over random operations.
func TestSlotTableGivesEachRunANewNumber(t *testing.T) {
	seedtest.Check(t, func(t *seedtest.T) {
		var table slotTable[*int]
		model, given := map[uint64]*int{}, []uint64{0, 1}
		for n := range seedtest.In(t, 0, 100) {
			if t.Bool() {
				id := table.add(&n)
				if model[id] != nil {
					t.Fatalf("got number %d twice, want a new one", id)
				}
				model[id], given = &n, append(given, id)
			} else {
				id := seedtest.Of(t, given...)
				if got, want := table.get(id), model[id]; got != want {
					t.Fatalf("get %d: got %v, want %v", id, got, want)
				}
				if got, want := table.remove(id), model[id]; got != want {
					t.Fatalf("take %d: got %v, want %v", id, got, want)
				}
				delete(model, id)
			}
			for id, value := range table.all() {
				if model[id] != value {
					t.Fatalf("run %d: got %v, want %v", id, value, model[id])
				}
			}
		}
		if table.len() != len(model) {
			t.Fatalf("got %d runs, want %d", table.len(), len(model))
		}
	})
}
