//go:build integration

package holdfasttest

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

func TestMostWorldsEvictEntitiesAndWaitForLoads(t *testing.T) {
	type counter struct{ Count int }
	add := holdfast.NewUpdate[holdfast.Void, int](holdfast.NewEntity[counter]("counter"), "add")
	app := holdfast.NewApp("counters", add.Handle(func(ctx *holdfast.UpdateContext[counter], _ holdfast.Void) (int, error) {
		ctx.State.Count++
		return ctx.State.Count, nil
	}))
	const keys, rounds = 26, 3
	r := &runner{t: t, app: app, test: func(w *World) {
		w.Do(func(c *holdfast.ClientContext) {
			for n := range keys * rounds {
				if got, err := add.Call(c, string(rune('a'+n%keys)), holdfast.Void{}); got != 1+n/keys || err != nil {
					w.Fatalf("call %d: got %d, %v, want %d", n, got, err, 1+n/keys)
				}
				w.Sleep(c, 10*time.Millisecond)
			}
		})
	}}
	for seed := uint64(1); seed <= 4; seed++ {
		got, evicts := r.run(r.config(seed)), seed != 4
		if got.Violation != "" || evicts != (got.Evicted > 0) || evicts && got.Loads < got.Evicted/rounds {
			t.Errorf("seed %d: got %d evictions, %d loads and the violation %q; want evictions and loads: %v", seed, got.Evicted, got.Loads, got.Violation, evicts)
		}
	}
}
