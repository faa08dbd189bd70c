package holdfasttest_test

import (
	"fmt"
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
