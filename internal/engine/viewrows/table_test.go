package viewrows

import (
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// Goal: invariants 1 and 5. Method: the rows of a source move among few places, so that they often return.
func TestBatchesLeaveThePresentRowsAndDeleteOnlyStoredOnes(t *testing.T) {
	random, table, stored := rand.New(rand.NewPCG(1, 0)), New("v", "c"), map[string]string{}
	index, of := view.Index{View: "x", Order: view.TypeNumber}, msg.Ref{Kind: "k", Key: "a"}
	var entry []byte
	for batch := range 500 {
		for range random.IntN(6) {
			list := make([]view.Row, random.IntN(7))
			for n := range list {
				list[n] = view.Row{Group: "g", Order: view.Int(random.Int64N(4)), Value: []byte("12")[random.IntN(2):]}
			}
			c, err := index.Change("", list)
			if err != nil {
				t.Fatal(err)
			}
			table.Replace(index.View, of, "", entry, c.Value)
			entry = c.Value
		}
		bytes := table.Bytes()
		table.Save(func(key string, value []byte) {
			bytes -= rowBytes + len(key) + len(value)
			switch {
			case value != nil:
				stored[key] = string(value)
			case stored[key] == "":
				t.Fatalf("batch %d deletes %q, which the store lacks", batch, key)
			default:
				delete(stored, key)
			}
		})
		table.Written()
		want := map[string]string{}
		present, _ := view.RowsOf(of, "", entry)
		for _, r := range present {
			want["v"+view.Key(index.View)+r.Place] = string(r.Value)
		}
		if !maps.Equal(stored, want) || bytes != 0 {
			t.Fatalf("batch %d: got %q and %d bytes too many, want %q", batch, stored, bytes, want)
		}
	}
}
