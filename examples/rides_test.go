//go:build integration

package examples_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/examples/rides/rides"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

const cells, people = 5, 8 // people of each role

func name(role string, n int) string { return fmt.Sprint(role, n) }

// TestEachPersonIsInOneRideThroughCrashes kills the process during offers and rides, and
// then checks the invariants.
func TestEachPersonIsInOneRideThroughCrashes(t *testing.T) {
	fulltest.Slow(t, killsProcesses)
	const kills = 8
	s := start(t, "rides", 1)
	c := s.Client()
	random := rand.New(rand.NewPCG(1, 1))
	var ids []string
	var ending sync.WaitGroup
	some := func(kill int) {
		for _, role := range []string{rides.Rider, rides.Driver} {
			for n := range people {
				id := fmt.Sprint(kill, name(role, n))
				if _, err := rides.Offers.Submit(c, id, rides.Offer{Role: role, Name: name(role, n), Cell: 1 + random.IntN(cells)}); err != nil {
					t.Fatal(err)
				}
				ids = append(ids, id)
			}
		}
		ending.Go(func() { endRides(t, c) })
	}
	s.Survive(kills, some, "all offers have ended", func() bool {
		for _, id := range ids {
			if status, err := rides.Offers.Status(c, id); err != nil || status.Status == "running" {
				return false
			}
		}
		return true
	})
	ending.Wait()
	checkOffers(t, c, ids)
	checkPeople(t, c)
}

// endRides ends every ride once.
func endRides(t *testing.T, c *holdfast.ClientContext) {
	for n := range people {
		p, _, err := rides.Riders.Inspect(c, name(rides.Rider, n))
		if err != nil || p.With == "" {
			continue
		}
		if err := rides.Ended.Raise(c, rides.Ride{Rider: name(rides.Rider, n), Driver: p.With}); err != nil && !errors.Is(err, rides.ErrGone) {
			t.Error(err)
		}
	}
}

func checkOffers(t *testing.T, c *holdfast.ClientContext, ids []string) {
	t.Helper()
	matched := 0
	for _, id := range ids {
		other, err := rides.Offers.Result(c, id)
		if err != nil && !errors.Is(err, rides.ErrRiding) {
			t.Errorf("offer %s: %v", id, err)
		}
		if other != "" {
			matched++
		}
	}
	driven := 0
	for n := range people {
		p, _, err := rides.Drivers.Inspect(c, name(rides.Driver, n))
		if err != nil {
			t.Error(err)
		}
		driven += p.Rides
	}
	if driven != matched || driven < people {
		t.Errorf("%d offers have found a person, and the drivers had %d rides", matched, driven)
	}
}

// checkPeople checks that rides have two people, and that cells list the people who wait.
func checkPeople(t *testing.T, c *holdfast.ClientContext) {
	t.Helper()
	waiting := map[string][]int{}
	var there [cells + 1]rides.Cell
	for cell := 1; cell <= cells; cell++ {
		state, _, err := rides.Cells.Inspect(c, fmt.Sprint(cell))
		if err != nil && !errors.Is(err, holdfast.ErrNotFound) {
			t.Fatal(err)
		}
		there[cell] = state
	}
	for n := range people {
		for _, side := range []struct {
			role         string
			mine, theirs holdfast.Entity[string, rides.Person]
		}{{rides.Rider, rides.Riders, rides.Drivers}, {rides.Driver, rides.Drivers, rides.Riders}} {
			me := name(side.role, n)
			p, _, err := side.mine.Inspect(c, me)
			if err != nil {
				t.Fatal(err)
			}
			if p.With != "" {
				if other, _, err := side.theirs.Inspect(c, p.With); err != nil || other.With != me {
					t.Errorf("%s rides with %s, who rides with %q (error %v)", me, p.With, other.With, err)
				}
			}
			if p.Cell != 0 {
				waiting[side.role] = append(waiting[side.role], p.Cell)
			}
			for cell := 1; cell <= cells; cell++ {
				lists := map[string][]string{rides.Rider: there[cell].Riders, rides.Driver: there[cell].Drivers}
				if listed := slices.Contains(lists[side.role], me); listed != (p.Cell == cell) {
					t.Errorf("%s waits in %d, and cell %d has %+v", me, p.Cell, cell, there[cell])
				}
			}
		}
	}
	for _, rider := range waiting[rides.Rider] {
		for _, driver := range waiting[rides.Driver] {
			if max(rider, driver)-min(rider, driver) <= 1 {
				t.Errorf("a rider waits in %d, and a driver in %d", rider, driver)
			}
		}
	}
}
