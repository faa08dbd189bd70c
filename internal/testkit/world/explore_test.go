//go:build integration

package world_test

import (
	"flag"
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

// Goal: test a small system completely. Method: two clients, two partitions and one
// chain of messages for each client, under every order and every crash within bounds.

var (
	deviationsFlag = flag.Int("deviations", 1, "exploration: how often another event than the next may happen")
	crashesFlag    = flag.Int("crashes", 1, "exploration: how often the process may die")
	schedulesFlag  = flag.Int("schedules", -1, "exploration: maximum number of schedules; 0 is all, -1 the usual number")
)

// smallWorld returns a world with two clients. Each starts one chain of messages between
// cells on two partitions.
func smallWorld(c world.Config) *world.World {
	w, l := world.New(c), &ledger{}
	for n, way := range [][]string{{"k0", "k1"}, {"k1", "k0"}} {
		w.Go(fmt.Sprint("client ", n), func(c *world.Client) {
			t := l.newToken(way[0])
			t.then, t.chain = [][2]string{{t.name + ">" + way[1], way[1]}}, true
			door := holdfast.NewClient(c.Conn()).With(c.Context())
			_, err := pass.Call(door, way[0], errand{Token: t.name, To: way[1:]})
			expect(w, err)
			t.acked = err == nil
		})
	}
	w.Finally("every token is in its cell, once", l.check)
	return w
}

func smallConfig() world.Config {
	return world.Config{Seed: 1, Program: app(outside{}).Program(), Partitions: 2, Loops: 2, Executors: 2, Memory: true}
}

func TestSmallSystemUnderEveryOrderAndEveryCrash(t *testing.T) {
	schedules := *schedulesFlag
	if schedules < 0 {
		schedules = fulltest.Count(200, 4000)
	}
	seen := world.Explore(world.Bounds{Deviations: *deviationsFlag, Crashes: *crashesFlag, Schedules: schedules}, smallConfig(), smallWorld)
	fmt.Printf("explored: %d schedules, %d states, complete=%v\n", seen.Schedules, seen.States, seen.Complete)
	if seen.Violation != "" {
		t.Fatalf("choices %v: %s", seen.Choices, seen.Violation)
	}
	if seen.States < 100 {
		t.Errorf("got %d states, want at least 100", seen.States)
	}
}

func TestExplorationIsDeterministic(t *testing.T) {
	x := world.Bounds{Deviations: 1, Crashes: 1, Schedules: fulltest.Count(20, 300)}
	first, second := world.Explore(x, smallConfig(), smallWorld), world.Explore(x, smallConfig(), smallWorld)
	if first.States != second.States || first.Schedules != second.Schedules {
		t.Errorf("got %+v and then %+v", first, second)
	}
}

func TestWithoutDeviationsAndCrashesThereIsOneSchedule(t *testing.T) {
	seen := world.Explore(world.Bounds{}, smallConfig(), smallWorld)
	if seen.Schedules != 1 || !seen.Complete || seen.Violation != "" {
		t.Errorf("got %+v", seen)
	}
}
