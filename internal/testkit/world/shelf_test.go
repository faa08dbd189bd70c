//go:build integration

package world_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

// Shelves and shipments have typed views. One client changes each of them, and so knows its rows.

type shelf struct {
	Serial int // of the last change
	Owners []string
	Items  holdfast.Map[string, int] // the serial that has put each
}

// restock is a change of a shelf. Repeating it changes nothing.
type restock struct {
	Serial       int
	Owners       []string
	Put, Remove  []string
	Clear, Erase bool
}

// tag is the value of a row.
type tag struct{ Number, Version int }

var (
	shelves   = holdfast.NewEntity[shelf]("shelf")
	stock     = holdfast.NewUpdate[restock, holdfast.Void](shelves, "stock")
	shipments = []holdfast.Workflow[int, int]{holdfast.NewWorkflow[int, int]("shipment"), holdfast.NewWorkflow[int, int]("unique-shipment")}
	legs      = []holdfast.Attribute[int]{holdfast.NewAttribute[int](shipments[0], "leg"), holdfast.NewAttribute[int](shipments[1], "leg")}

	shelvesOf = holdfast.NewView[int, tag]("shelves-of")   // by owner and serial: the number of items
	itemsOn   = holdfast.NewView[string, tag]("items-on")  // by shelf and item: its serial
	shipped   = holdfast.NewView[string, tag]("shipments") // by id and status: the leg

	shelfOwners = []string{"ada", "bob", "eve"}
)

const (
	shelfKeys  = 3
	shelfItems = 150 // more than two slices of a build
)

// shelfParts returns the handlers, and the indexes of a version unless that is 0.
func shelfParts(version int) holdfast.Parts {
	parts := holdfast.Parts{stock.Handle(doStock),
		shipments[0].Handle(doShip(0)).Retain(time.Second), shipments[1].Handle(doShip(1)).Retain(300 * time.Millisecond).Tombstones()}
	if version == 0 {
		return parts
	}
	for n, w := range shipments {
		parts = append(parts, holdfast.IndexRuns(w, shipped, version, func(run holdfast.RunInfo, tails int, rows *holdfast.Rows[string, tag]) {
			leg, _ := legs[n].Get(run)
			rows.Add(run.ID, run.Status, tag{10*tails + leg, version})
		}))
	}
	return append(parts,
		holdfast.Index(shelves, shelvesOf, version, func(_ string, s shelf, rows *holdfast.Rows[int, tag]) {
			for _, owner := range append(s.Owners, "all") {
				rows.Add(owner, s.Serial, tag{s.Items.Len(), version})
			}
		}),
		holdfast.IndexEntries(shelves, func(s *shelf) *holdfast.Map[string, int] { return &s.Items }, itemsOn, version,
			func(key, item string, serial int, rows *holdfast.Rows[string, tag]) {
				rows.Add(key, item, tag{serial, version})
				rows.Add(fmt.Sprint("version ", version), item, tag{})
			}))
}

func doStock(ctx *holdfast.UpdateContext[shelf], r restock) (v holdfast.Void, err error) {
	s := &ctx.State
	switch {
	case r.Serial <= s.Serial:
		return v, nil
	case r.Erase:
		ctx.Delete()
		return v, nil
	case r.Clear:
		s.Items.Clear()
	}
	for _, item := range r.Put {
		s.Items.Put(item, r.Serial)
	}
	for _, item := range r.Remove {
		s.Items.Delete(item)
	}
	s.Serial, s.Owners = r.Serial, r.Owners
	return v, nil
}

func doShip(n int) func(*holdfast.WorkflowContext, int) (int, error) {
	return func(ctx *holdfast.WorkflowContext, tails int) (int, error) {
		for leg := range 2 {
			legs[n].Set(ctx, 1+leg)
			if err := ctx.Sleep(20 * time.Millisecond); err != nil {
				return 0, err
			}
		}
		if tails > 0 {
			return shipments[n].Tail(ctx, ctx.ID(), tails-1)
		}
		return 0, nil
	}
}

// warehouse has the clients of shelves and shipments.
type warehouse struct {
	world   *world.World
	acked   map[string]int // the serial of each shelf
	durable *world.State   // nil until a record is
	queries int            // that were answered and compared
}

func addWarehouse(w *world.World, operations int) *warehouse {
	h := &warehouse{world: w, acked: map[string]int{}}
	w.Always("the state is known", func(s world.State) error { h.durable = &s; return nil })
	repeat := func(name string, times int, do func(*world.Client, *holdfast.ClientContext)) {
		w.Go(name, func(c *world.Client) {
			door := holdfast.NewClient(c.Conn()).With(c.Context())
			for n := 0; n < times && w.More(); n++ {
				c.Sleep(time.Duration(c.Random.Int64N(int64(time.Millisecond) << c.Random.IntN(9))))
				do(c, door)
			}
		})
	}
	for n := range shelfKeys {
		key, items := fmt.Sprint("s", n), map[string]int{}
		repeat("keeper of "+key, operations, func(c *world.Client, door *holdfast.ClientContext) { h.restock(c, door, key, items) })
	}
	repeat("shipper", 2*operations, h.ship)
	repeat("auditor", 3*operations, h.audit)
	return h
}

func drawItems(c *world.Client, most int) (items []string) {
	for range c.Random.IntN(most + 1) {
		items = append(items, fmt.Sprint("i", c.Random.IntN(shelfItems)))
	}
	return items
}

// restock changes a shelf, and compares its rows with the model in items.
func (h *warehouse) restock(c *world.Client, door *holdfast.ClientContext, key string, items map[string]int) {
	r := restock{Serial: h.acked[key] + 1, Clear: c.Random.IntN(5) == 0, Erase: c.Random.IntN(8) == 0, Remove: drawItems(c, 5),
		Put: drawItems(c, []int{0, 3, 20, 2 * shelfItems}[c.Random.IntN(4)])}
	for range c.Random.IntN(4) { // some twice
		r.Owners = append(r.Owners, shelfOwners[c.Random.IntN(len(shelfOwners))])
	}
	insist(h.world, c, "stock", func() error { _, err := stock.Call(door, key, r); return err })
	if h.acked[key] = r.Serial; r.Erase {
		r = restock{Clear: true}
	}
	if r.Clear {
		clear(items)
	}
	for _, item := range r.Put {
		items[item] = r.Serial
	}
	for _, item := range r.Remove {
		delete(items, item)
	}
	var want []string
	for _, item := range slices.Sorted(maps.Keys(items)) {
		want = append(want, fmt.Sprint(item, " ", items[item]))
	}
	compareRows(h, c, door, itemsOn, key, key, want)
	owner := shelfOwners[c.Random.IntN(len(shelfOwners))]
	want = nil
	for _, one := range r.Owners {
		if one == owner {
			want = append(want, fmt.Sprint(r.Serial, " ", len(items)))
		}
	}
	compareRows(h, c, door, shelvesOf, owner, key, want)
}

// answered reports whether a query has a result. Some versions have no views.
func (h *warehouse) answered(err error) bool {
	if expect(h.world, err, holdfast.ErrNotFound); err == nil {
		h.queries++
	}
	return err == nil
}

// rowsOf returns the rows of one key in a group, which it reads in either direction and in pages of any size.
func rowsOf[O holdfast.Ordered](c *world.Client, door *holdfast.ClientContext, v holdfast.View[O, tag], group, key string) (rows []holdfast.Row[O, tag], err error) {
	span := holdfast.Span[O]{Reverse: c.Random.IntN(2) == 0, Limit: 20 << c.Random.IntN(4)}
	for more := true; more; more = span.After != "" {
		page, err := v.Page(door, group, span)
		if err != nil {
			return nil, err
		}
		rows, span.After = append(rows, page.Rows...), page.Next
	}
	if span.Reverse {
		slices.Reverse(rows)
	}
	return slices.DeleteFunc(rows, func(r holdfast.Row[O, tag]) bool { return r.Key != key }), nil
}

func compareRows[O holdfast.Ordered](h *warehouse, c *world.Client, door *holdfast.ClientContext, v holdfast.View[O, tag], group, key string, want []string) {
	rows, err := rowsOf(c, door, v, group, key)
	var got []string
	for _, r := range rows {
		got = append(got, fmt.Sprint(r.Order, " ", r.Value.Number))
	}
	if h.answered(err) && !slices.Equal(got, want) {
		h.world.Fail("the rows of shelf %s in group %s are %q, want %q", key, group, got, want)
	}
}

// audit checks that a query beside the changes shows only durable ones, and unless it is stale, no outdated rows.
func (h *warehouse) audit(c *world.Client, door *holdfast.ClientContext) {
	before, stale := maps.Clone(h.acked), c.Random.IntN(3) == 0
	page, err := shelvesOf.Page(door, "all", holdfast.Span[int]{Stale: stale})
	if !h.answered(err) || h.durable == nil {
		return
	}
	seen := map[string]bool{}
	for _, r := range page.Rows {
		var durable struct{ Serial int }
		_ = json.Unmarshal(h.durable.Entity("shelf", r.Key).Root.Body, &durable) // it may be erased
		if most := max(durable.Serial, h.acked[r.Key]); r.Order > most || r.Order < before[r.Key] && !stale || seen[r.Key] {
			h.world.Fail("a query has the rows %v, want one for %s with a serial from %d to %d", page.Rows, r.Key, before[r.Key], most)
		}
		seen[r.Key] = true
	}
}

// ship starts, ends or restarts a run, and compares its row with its status.
func (h *warehouse) ship(c *world.Client, door *holdfast.ClientContext) {
	n := c.Random.IntN(len(shipments))
	w, id, tails := shipments[n], fmt.Sprint(n, "-", c.Random.IntN(2)), c.Random.IntN(2)
	do := func(request func() error) {
		insist(h.world, c, "shipment "+id, func() error {
			if err := request(); !errors.Is(err, holdfast.ErrConflict) && !errors.Is(err, holdfast.ErrNotFound) {
				return err
			}
			return nil
		})
	}
	switch c.Random.IntN(8) {
	case 0:
		do(func() error { return w.Terminate(door, id) })
	case 1:
		do(func() error { return w.Cancel(door, id) })
	case 2:
		do(func() error {
			if err := w.RestartWith(door, id, holdfast.RestartOptions{From: uint64(1 + tails), Force: true}); !errors.Is(err, holdfast.ErrInvalidArgument) { // it may lack the step
				return err
			}
			return nil
		})
	case 3:
		do(func() error { return w.RestartWith(door, id, holdfast.RestartOptions{Force: true}) })
	case 4:
		do(func() error { return w.Pause(door, id) })
		defer do(func() error { return w.Resume(door, id) })
	case 5:
		do(func() error { _, err := w.Submit(door, id, tails, holdfast.After(100*time.Millisecond)); return err })
	default:
		do(func() error { _, err := w.Submit(door, id, tails, holdfast.OnConflict(holdfast.Replace)); return err })
	}
	before, errBefore := w.Status(door, id)
	rows, err := rowsOf(c, door, shipped, id, id)
	after, errAfter := w.Status(door, id)
	if !h.answered(err) || errBefore != nil || errAfter != nil || before.Status != after.Status || !before.StartedAt.Equal(after.StartedAt) {
		return
	}
	if expired := n == 1 && len(rows) == 0 && !after.EndedAt.IsZero(); !expired && (len(rows) != 1 || rows[0].Order != after.Status) {
		h.world.Fail("shipment %s is %s, and has the rows %v", id, after.Status, rows)
	}
}
