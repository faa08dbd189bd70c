//go:build integration

package object

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/replica/sim"
)

func TestObjectServesMoreClientsThanItKeeps(t *testing.T) {
	fulltest.Slow(t, "runs 70,000 commands")
	w := sim.New(counters, sim.Config{Nodes: 1})
	ask := asker(t, w)
	for i := range 70 {
		since := ask(Request[int]{}).Index
		for j := range 1000 {
			w.Ask(1, Request[int]{fmt.Sprint(i, "/", j), 1, 1, since})
		}
		if err := w.Run(100 * time.Millisecond); err != nil {
			t.Fatal(err)
		}
	}
	w.Crash(1)
	w.Start(1)
	if got, sum := ask(Request[int]{"0/0", 1, 1, 2}), ask(Request[int]{}).Result; got.Error != Expired || sum != 70_000 {
		t.Errorf("got %+v and the sum %d, want %q and 70000", got, sum, Expired)
	}
}
