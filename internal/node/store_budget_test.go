//go:build integration

package node

import (
	"math"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// openAccount returns an account with two partitions, and the numbers of its looks and of the changes among them.
func openAccount(b *Budget) (a *account, looks, changes *atomic.Int64) {
	a, looks, changes = &account{budget: b, partitions: 2}, new(atomic.Int64), new(atomic.Int64)
	a.open(func(changed bool) {
		if looks.Add(1); changed {
			changes.Add(1)
		}
	})
	return a, looks, changes
}

func passLooks(count int) {
	time.Sleep(time.Duration(count) * lookPause)
	synctest.Wait()
}

func TestBudgetGivesSharesOnlyAboveItsLimitAndTellsIdleGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(1000, true)
		busy, _, _ := openAccount(b)
		idle, looks, _ := openAccount(b)
		if below, above := idle.Use(900), busy.Use(200); below != math.MaxInt || above != 250 {
			t.Fatalf("got %d bytes below the limit and %d above it, want any number, and a quarter", below, above)
		}
		passLooks(2)
		idle.close()
		if passLooks(5); looks.Load() != 2 || busy.Use(0) != math.MaxInt || b.looking.Load() {
			t.Errorf("got %d looks and %d bytes, want 2 and any number, and no further look", looks.Load(), busy.Use(0))
		}
	})
}

type pressure struct{ atomic.Int64 }

func (p *pressure) Pressure() int64 { return p.Load() }

func TestRowsGiveWayNearAShortageOfTheProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 100 * excessMin
		b, memory := NewBudget(limit, true), new(pressure)
		b.Memory = memory
		a, _, changes := openAccount(b)
		defer passLooks(1)
		defer a.close()
		a.Use(limit)

		partitions := int(a.partitions)
		for _, step := range []struct{ pressure, kept int }{
			{0, math.MaxInt}, {limit / 10, limit * 7 / 10 / partitions}, {limit, limit / 4 / partitions}, {0, math.MaxInt},
		} {
			memory.Store(int64(step.pressure))
			if got := a.Use(0); got != step.kept {
				t.Errorf("at a pressure of %d bytes: a partition may keep %d, want %d", step.pressure, got, step.kept)
			}
			passLooks(2 * shortLooks)
		}
		if changes.Load() != 0 {
			t.Error("the budget has announced a shortage within its own limit")
		}
	})
}

func TestOnlyALastingExcessOfAStrictBudgetIsAShortage(t *testing.T) {
	for _, strict := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b := NewBudget(1000, strict)
			a, _, changes := openAccount(b)
			defer passLooks(1)
			defer a.close()
			for n, step := range []struct {
				bytes, looks int
				short        bool
			}{
				{1000 + excessMin, 2 * shortLooks, false}, {1, shortLooks - 1, false}, {0, 1, strict},
				{-excessMin / 4, shortLooks, strict}, {-excessMin / 2, 1, false},
			} {
				a.Use(step.bytes)
				if passLooks(step.looks); b.IsShort() != step.short {
					t.Fatalf("strict %v, step %d: got a shortage: %v", strict, n, b.IsShort())
				}
			}
			if got := changes.Load(); strict && got != 2 || !strict && got != 0 {
				t.Errorf("strict %v: got %d announcements", strict, got)
			}
		})
	}
}
