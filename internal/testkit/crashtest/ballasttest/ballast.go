package ballasttest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// The least memory of a server, for its configuration and for its flag.
const (
	Memory = 1 << 20
	Flag   = "--memory=1MiB"
)

const (
	weightBytes = Memory / 2
	weights     = 6 // they reach most partitions of a drill
	pause       = 1500 * time.Millisecond
)

var (
	entities = holdfast.NewEntity[string]("ballast")
	lift     = holdfast.NewUpdate[holdfast.Void, holdfast.Void](entities, "lift")
)

// Part returns the entities, for the application of the drill.
func Part() holdfast.Part {
	return lift.Handle(func(ctx *holdfast.UpdateContext[string], none holdfast.Void) (holdfast.Void, error) {
		if ctx.State == "" {
			ctx.State = strings.Repeat("x", weightBytes)
		}
		lift.Send(ctx, ctx.Key(), none, holdfast.After(pause))
		return none, nil
	})
}

// Start creates the entities. They wake in turn.
func Start(t testing.TB, c *holdfast.ClientContext) {
	t.Helper()
	for n := range weights {
		if _, err := lift.Submit(c, fmt.Sprint(n), holdfast.None, holdfast.After(pause*time.Duration(n)/weights)); err != nil {
			t.Fatal(err)
		}
	}
}

// Prove waits until the server at one of the addresses has evicted and loaded rows.
func Prove(t testing.TB, addresses ...string) {
	t.Helper()
	livetest.Eventually(t, "rows have left memory and were loaded", func() bool {
		return slices.ContainsFunc(addresses, func(address string) bool { return child.HasEvicted(t.Context(), address) })
	})
}
