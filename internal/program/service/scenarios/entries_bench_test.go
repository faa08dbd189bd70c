//go:build integration

package scenarios

import (
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/field"
)

// How much does a turn cost that leaves a Map of 100 entries alone, and one that returns it?
func BenchmarkTurnWithEntries(b *testing.B) {
	items := field.Map("Items")
	for n := range 100 {
		items.Put(fmt.Sprint("key", n), []byte(`{"Cents":500,"Fax":"555 0100"}`))
	}
	program := plainShelf[holding[withFax]]().Program()
	for _, handler := range []string{"patch", "show"} {
		b.Run(handler, func(b *testing.B) {
			turn := turnOn("shelf", handler, `{}`, `{"Last":{"Cents":0,"Fax":""},"Items":null,"Log":null}`)
			turn.State.Fields = field.ViewOf([]*field.Field{items})
			b.ReportAllocs()
			for b.Loop() {
				if o := program.Turn(b.Context(), turn); o.Err != nil || o.Fault != "" {
					b.Fatal(o.Err, o.Fault)
				}
			}
		})
	}
}
