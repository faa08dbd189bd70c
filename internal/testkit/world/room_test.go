//go:build integration

package world_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Rooms test locks and events. A workflow stays in several rooms and holds their locks.
// A bell is an event in several rooms. A room notes visits, bells, and conflicts that
// must not happen.

type room struct {
	Holder  string
	Heard   []string // visits and bells, in order
	Clashes []string
}

// stay is the input of a visit: rooms in any order, and maybe some twice.
type stay struct {
	Rooms []string
	Pause time.Duration
	Ring  bool // it raises an event in its own rooms, under its locks
}

// bell is an event.
type bell struct {
	Name, By string
	Rooms    []string
	Refuser  string // the room whose handler fails
}

var (
	rooms = holdfast.NewEntity[room]("room")
	enter = holdfast.NewUpdate[string, holdfast.Void](rooms, "enter")
	leave = holdfast.NewUpdate[bell, holdfast.Void](rooms, "leave")
	rings = holdfast.NewEvent("ring", func(b bell) []holdfast.Ref { return refsOf(b.Rooms) })
	stays = holdfast.NewWorkflow[stay, int]("stay")
)

func refsOf(keys []string) (refs []holdfast.Ref) {
	for _, k := range keys {
		refs = append(refs, rooms.Ref(k))
	}
	return refs
}

func (r *room) hear(name string) {
	if slices.Contains(r.Heard, name) {
		r.Clashes = append(r.Clashes, name+" arrived twice")
	}
	r.Heard = append(r.Heard, name)
}

func doEnter(ctx *holdfast.UpdateContext[room], id string) (v holdfast.Void, err error) {
	r := &ctx.State
	if r.Holder != "" {
		r.Clashes = append(r.Clashes, fmt.Sprintf("%s enters while %s is there", id, r.Holder))
	}
	r.Holder = id
	r.hear(id)
	return v, nil
}

func doLeave(ctx *holdfast.UpdateContext[room], b bell) (v holdfast.Void, err error) {
	r := &ctx.State
	if r.Holder != b.By {
		r.Clashes = append(r.Clashes, fmt.Sprintf("%s leaves while %q is there", b.By, r.Holder))
	}
	if b.Name != "" && !slices.Contains(r.Heard, b.Name) {
		r.Clashes = append(r.Clashes, fmt.Sprintf("%s has not heard its own bell", b.By))
	}
	r.Holder = ""
	return v, nil
}

func doRing(ctx *holdfast.EventContext[room], b bell) error {
	r := &ctx.State
	if r.Holder != b.By {
		r.Clashes = append(r.Clashes, fmt.Sprintf("%s rings while %q is there", b.Name, r.Holder))
	}
	r.hear(b.Name)
	if ctx.Key() == b.Refuser {
		return errRefused
	}
	return nil
}

// until repeats a call that has failed because of a fault.
func until(ctx *holdfast.WorkflowContext, do func() error) error {
	for {
		err := do()
		if err == nil || !errors.Is(err, holdfast.ErrPanic) && !errors.Is(err, holdfast.ErrQuarantined) {
			return err
		}
		if err := ctx.Sleep(10 * time.Millisecond); err != nil {
			return err
		}
	}
}

// doStay enters its rooms one after the other, and leaves them in the same order. The
// locks make the whole stay atomic for others.
func doStay(ctx *holdfast.WorkflowContext, s stay) (int, error) {
	once := slices.Compact(slices.Sorted(slices.Values(s.Rooms)))
	mine := bell{By: ctx.ID(), Rooms: once}
	for _, k := range once {
		if err := until(ctx, func() error { _, err := enter.Call(ctx, k, ctx.ID()); return err }); err != nil {
			return 0, err
		}
	}
	if err := ctx.Sleep(s.Pause); err != nil {
		return 0, err
	}
	if s.Ring {
		mine.Name = "bell of " + ctx.ID()
		if err := until(ctx, func() error { return rings.Raise(ctx, mine) }); err != nil {
			return 0, err
		}
	}
	for _, k := range once {
		if err := until(ctx, func() error { _, err := leave.Call(ctx, k, mine); return err }); err != nil {
			return 0, err
		}
	}
	return len(once), nil
}

// occasion is a visit or a bell as its client knows it.
type occasion struct {
	name  string
	rooms []string
	acked bool
	never bool
}

// room runs a stay or raises an event in random rooms.
func (l *ledger) room(w *world.World, c *world.Client, door *holdfast.ClientContext) {
	l.tokens++
	o := &occasion{name: fmt.Sprint("o", l.tokens)}
	l.occasions = append(l.occasions, o)
	for range 1 + c.Random.IntN(3) {
		o.rooms = append(o.rooms, fmt.Sprint("r", c.Random.IntN(3))) // few, so that stays conflict
	}
	if c.Random.IntN(2) == 0 {
		s := stay{Rooms: o.rooms, Pause: time.Duration(c.Random.Int64N(int64(300 * time.Millisecond))), Ring: c.Random.IntN(2) == 0}
		if s.Ring {
			l.occasions = append(l.occasions, &occasion{name: "bell of " + o.name, rooms: o.rooms})
		}
		_, err := stays.Call(door, o.name, s)
		expect(w, err, l.lost)
		o.acked = err == nil
		return
	}
	b := bell{Name: o.name, Rooms: o.rooms}
	if c.Random.IntN(4) == 0 {
		b.Refuser, o.never = o.rooms[len(o.rooms)-1], true
	}
	err := rings.Raise(door, b)
	expect(w, err, errRefused, holdfast.ErrQuarantined) // a fault may make a handler hang
	o.acked = err == nil
}

// checkLeft checks that no room has a holder. A stay may still sleep when its client has given up.
func checkLeft(s world.State) error {
	for _, k := range s.Keys("room") {
		var r room
		if _ = json.Unmarshal(s.Entity("room", k).Root.Body, &r); r.Holder != "" {
			return fmt.Errorf("room %s has the holder %q", k, r.Holder)
		}
	}
	return nil
}

// checkRooms checks that every occasion was in all of its rooms or in none, and that all
// rooms agree on one order.
func (l *ledger) checkRooms(s world.State) error {
	heard, after := map[string]int{}, map[string][]string{}
	for _, k := range s.Keys("room") {
		var r room
		_ = json.Unmarshal(s.Entity("room", k).Root.Body, &r)
		if len(r.Clashes) > 0 || r.Holder != "" {
			return fmt.Errorf("room %s has the holder %q and the conflicts %v, want none", k, r.Holder, r.Clashes)
		}
		for n, name := range r.Heard {
			heard[name]++
			if n > 0 {
				after[r.Heard[n-1]] = append(after[r.Heard[n-1]], name)
			}
		}
	}
	for _, o := range l.occasions {
		want := len(slices.Compact(slices.Sorted(slices.Values(o.rooms))))
		got := heard[o.name]
		delete(heard, o.name)
		if got != 0 && got != want || o.acked && got == 0 || o.never && got > 0 {
			return fmt.Errorf("%s, acknowledged %v, refused %v, was in %d of its rooms %v", o.name, o.acked, o.never, got, o.rooms)
		}
	}
	for name := range heard {
		return fmt.Errorf("%s was never requested", name)
	}
	return acyclic(after)
}

// acyclic returns an error if the order has a cycle.
func acyclic(after map[string][]string) error {
	const open, closed = 1, 2
	state := map[string]int{}
	var visit func(name string) error
	visit = func(name string) error {
		switch state[name] {
		case open:
			return fmt.Errorf("%s comes before itself", name)
		case closed:
			return nil
		}
		state[name] = open
		for _, next := range after[name] {
			if err := visit(next); err != nil {
				return fmt.Errorf("%w, by %s", err, name)
			}
		}
		state[name] = closed
		return nil
	}
	for name := range after {
		if err := visit(name); err != nil {
			return err
		}
	}
	return nil
}

// TestPausesExceedNoDeadline pauses the process for up to two minutes at a time and lets
// its clock jump, while workflows and clients raise events and wait for locks. These
// requests have no deadline, so none may fail with deadline_exceeded.
func TestPausesExceedNoDeadline(t *testing.T) {
	pauses, seeds := 0, fulltest.Count(3, 20)
	for seed := uint64(1); seed <= uint64(seeds); seed++ {
		c, clients, _ := sorts(seed)
		c.Rates, c.Patience = fault.Rates{fault.Pause: 0.01, fault.ClockJump: 0.01}, time.Hour
		r := runOf((*ledger).room, c, clients, 10)
		if r.Violation != "" {
			t.Fatalf("seed %d: %s", seed, r.Violation)
		}
		pauses += len(r.Faults)
	}
	if pauses < 5*seeds {
		t.Errorf("got %d pauses and jumps of the clock, want at least %d", pauses, 5*seeds)
	}
}
