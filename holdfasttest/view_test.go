package holdfasttest_test

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

var (
	seatings = holdfast.NewEntity[[]string]("seating") // the guests at a table
	seat     = holdfast.NewUpdate[string, holdfast.Void](seatings, "seat")
	tablesOf = holdfast.NewView[int, int]("tables-of") // by guest and place
)

// seatingApp returns an app whose rows have a value, or an app without the view.
func seatingApp(version int, value func() int) *holdfast.App {
	parts := holdfast.Parts{seat.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[[]string], guest string) error {
		ctx.State = append(ctx.State, guest)
		return nil
	}))}
	if value != nil {
		parts = append(parts, holdfast.Index(seatings, tablesOf, version, func(_ string, guests []string, rows *holdfast.Rows[int, int]) {
			for place, guest := range guests {
				rows.Add(guest, place, value())
			}
		}))
	}
	return holdfast.NewApp("inn", parts)
}

// seatAda seats her at a table after the other, and counts her tables if the app has the view from the start.
func seatAda(w *holdfasttest.World, counts bool) {
	w.Do(func(c *holdfast.ClientContext) {
		for n := range 3 {
			if _, err := seat.Call(w.UntilAnswered(c), fmt.Sprint("t", n), "ada"); err != nil {
				w.Fatalf("seat: %v", err)
			}
			if !counts {
				continue
			}
			if count, err := tablesOf.Count(w.UntilAnswered(c), "ada", holdfast.Span[int]{}); count != n+1 || err != nil {
				w.Fatalf("got %d tables and error %v, want %d", count, err, n+1)
			}
		}
	})
}

func TestClientsAndChecksQueryViews(t *testing.T) {
	one, two := seatingApp(1, func() int { return 1 }), seatingApp(2, func() int { return 2 })
	for name, opts := range map[string][]holdfasttest.Option{
		"default": nil, "in memory": {holdfasttest.InMemory()}, "cluster": {holdfasttest.Nodes(2)},
		"faults and a rebuild": {holdfasttest.AllFaults(), holdfasttest.Upgrades(two)},
	} {
		t.Run(name, func(t *testing.T) {
			holdfasttest.Run(t, one, func(w *holdfasttest.World) {
				seatAda(w, true)
				w.Always("each table has its row", func(s holdfasttest.State) bool {
					page, err := tablesOf.Page(s.ClientContext, "ada", holdfast.Span[int]{Reverse: true, Limit: 1})
					last := ""
					for key := range seatings.List(s.ClientContext, "") {
						last = key
					}
					return err == nil && (last == "" && len(page.Rows) == 0 || len(page.Rows) == 1 && page.Rows[0].Key == last)
				})
				w.Finally("no row is beyond its bound", func(s holdfasttest.State) bool {
					below, _ := tablesOf.Count(s.ClientContext, "ada", holdfast.Span[int]{Before: new(1)})
					above, err := tablesOf.Count(s.ClientContext, "ada", holdfast.Span[int]{From: new(1)})
					return err == nil && below == 3 && above == 0
				})
			}, append(opts, holdfasttest.Seeds(3))...)
		})
	}
}

func TestUpgradeAddsView(t *testing.T) {
	holdfasttest.Run(t, seatingApp(0, nil), func(w *holdfasttest.World) { seatAda(w, false) },
		holdfasttest.Upgrades(seatingApp(1, func() int { return 1 })), holdfasttest.Seeds(5))
}

func TestWorldFindsIndexThatHasChangedWithoutItsVersion(t *testing.T) {
	r := recorded(t, seatingApp(1, func() int { return 1 }), func(w *holdfasttest.World) { seatAda(w, false) },
		holdfasttest.Upgrades(seatingApp(1, func() int { return 2 })))
	wants(t, r.failure, "view tables-of differs from the states", "without a new version")
}

func TestSumIsExactOrAnError(t *testing.T) {
	debts, owed, named := holdfast.NewEntity[int64]("debt"), holdfast.NewView[int64, int]("owed"), holdfast.NewView[string, int]("named")
	owe := holdfast.NewUpdate[int64, int](debts, "owe")
	app := holdfast.NewApp("bank", owe.Handle(func(ctx *holdfast.UpdateContext[int64], n int64) (int, error) { ctx.State = n; return 0, nil }),
		holdfast.Index(debts, owed, 1, func(_ string, n int64, rows *holdfast.Rows[int64, int]) { rows.Add("acme", n, 0) }),
		holdfast.Index(debts, named, 1, func(string, int64, *holdfast.Rows[string, int]) {}))
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		check := func(c *holdfast.ClientContext) {
			for n, span := range []holdfast.Span[int64]{{}, {Limit: 2}, {Before: new(int64(-5))}, {From: new(int64(0))}} {
				want := []string{"9223372036854775805 <nil>", "-2 <nil>", "0 <nil>", "overflows int64"}[n]
				if got := fmt.Sprint(owed.Sum(c, "acme", span)); !strings.Contains(got, want) {
					w.Fatalf("got %s, want %s", got, want)
				}
			}
			if _, err := named.Sum(c, "acme", holdfast.Span[string]{}); !errors.Is(err, holdfast.ErrInvalidArgument) {
				w.Fatalf("got error %v for a sum of strings, want a refusal", err)
			}
		}
		w.Do(func(c *holdfast.ClientContext) {
			for _, n := range []int64{math.MaxInt64, 3, -5} {
				_, _ = owe.Call(w.UntilAnswered(c), fmt.Sprint(n), n) // the sums show a failure
			}
			check(w.UntilAnswered(c))
		})
		w.Finally("a check gets the same sums", func(s holdfasttest.State) bool { check(s.ClientContext); return true })
	}, holdfasttest.Nodes(2), holdfasttest.AllFaults(), holdfasttest.Seeds(3))
}
