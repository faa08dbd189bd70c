package engine

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
)

func TestCheckpointToRowsToCheckpointKeepsTheState(t *testing.T) {
	for seed := range uint64(40) {
		r := newLawRig(t, seed+1)
		for n := range 300 {
			if r.act(true); n%50 != 49 {
				continue
			}
			for _, p := range r.partitions {
				var scratch rows.Memory
				if err := r.checkpoint(p).WriteRows(Rows{RowBytes: 64}, scratch.Write); err != nil {
					t.Fatal(err)
				}
				again := New(p.config)
				err := CheckpointOfRows(p.config, &scratch, 200, func(slice []byte) {
					if err := again.Load(slice); err != nil {
						t.Fatal(err)
					}
				})
				if err != nil {
					t.Fatal(err)
				}
				endReplay(again)
				if text := difference(again.Dump(), p.Dump()); text != "" {
					t.Fatalf("seed %d, command %d: %s", seed+1, n, text)
				}
			}
		}
	}
}
