//go:build integration

package world_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

// Tangles test deadlocks. Workflows lock knots and wait for tours, which hold no locks,
// call other knots, and wait for each other. Some can only end because a request fails
// with would_deadlock.

// grip is the input of a workflow that holds locks on knots while tours run.
type grip struct {
	Knots, Shares []string
	Pause         time.Duration
	Tours         []tour
}

// tour is the input of a workflow that runs once for each id, which names its input.
type tour struct {
	ID      string
	Knots   []string // called one after the other, or all by one event
	Event   bool
	Next    []tour // tours to wait for afterwards
	Patient bool   // calls time out, so the tour is in no deadlock
}

var (
	knots  = holdfast.NewEntity[int]("knot")
	pull   = holdfast.NewUpdate[holdfast.Void, int](knots, "pull")
	pulled = holdfast.NewEvent("pulled", knotsOf)
	grips  = holdfast.NewWorkflow[grip, int]("grip")
	tours  = holdfast.NewWorkflow[tour, int]("tour")
)

func knotsOf(keys []string) (refs []holdfast.Ref) {
	for _, k := range keys {
		refs = append(refs, knots.Ref(k))
	}
	return refs
}

func tangleParts() holdfast.Parts {
	return holdfast.Parts{
		pull.Handle(func(ctx *holdfast.UpdateContext[int], _ holdfast.Void) (int, error) {
			ctx.State++
			return ctx.State, nil
		}),
		holdfast.On(knots, pulled, func(ctx *holdfast.EventContext[int], _ []string) error {
			ctx.State++
			return nil
		}),
		grips.Handle(doGrip).
			Locks(func(g grip) []holdfast.Ref { return knotsOf(g.Knots) }).
			Shares(func(g grip) []holdfast.Ref { return knotsOf(g.Shares) }),
		tours.Handle(doTour),
	}
}

func doGrip(ctx *holdfast.WorkflowContext, g grip) (int, error) {
	if err := ctx.Sleep(g.Pause); err != nil {
		return 0, err
	}
	return walk(ctx, g.Tours)
}

// walk starts tours and waits for all of them.
func walk(ctx *holdfast.WorkflowContext, all []tour) (int, error) {
	var begun []*holdfast.Future[int]
	for _, t := range all {
		begun = append(begun, tours.Start(ctx, t.ID, t))
	}
	for _, b := range begun {
		if _, err := b.Await(ctx); err != nil {
			return 0, err
		}
	}
	return len(begun), nil
}

func doTour(ctx *holdfast.WorkflowContext, t tour) (int, error) {
	if t.Event {
		if err := until(ctx, func() error { return pulled.Raise(ctx, t.Knots) }); err != nil {
			return 0, err
		}
		return walk(ctx, t.Next)
	}
	for _, k := range t.Knots {
		err := until(ctx, func() error {
			call := pull.Start(ctx, k, holdfast.None)
			if !t.Patient {
				_, err := call.Await(ctx)
				return err
			}
			first, err := holdfast.Select(ctx, call, ctx.Timer(20*time.Second))
			if err == nil && first == holdfast.Awaitable(call) {
				_, err = call.Await(ctx)
			}
			if errors.Is(err, holdfast.ErrWouldDeadlock) && strings.Contains(err.Error(), foundLate) {
				return fmt.Errorf("%s could have continued: %w", ctx.ID(), errPhantom)
			}
			return err
		})
		if err != nil {
			return 0, err
		}
	}
	return walk(ctx, t.Next)
}

// foundLate is in the errors of deadlocks that a search has found. Others fail before any
// request waits.
const foundLate = "it began last"

var errPhantom = holdfast.NewError("phantom", holdfast.Failed)

const knotCount = 5

func someKnots(c *world.Client, from, most int) (keys []string) {
	for range c.Random.IntN(most + 1) {
		if from < knotCount {
			keys = append(keys, fmt.Sprint("n", from+c.Random.IntN(knotCount-from)))
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// tangle runs a workflow that holds knots. There are few tours, so that several workflows
// wait for the same ones.
func (l *ledger) tangle(w *world.World, c *world.Client, door *holdfast.ClientContext) {
	l.tokens++
	for len(l.tours) < l.tokens/2+4 {
		t := tour{ID: fmt.Sprint("t", len(l.tours)), Knots: someKnots(c, 0, 2), Event: c.Random.IntN(4) == 0, Patient: c.Random.IntN(4) == 0}
		if last := len(l.tours); last > 0 && c.Random.IntN(2) == 0 {
			t.Next = []tour{l.tours[max(0, last-1-c.Random.IntN(3))]}
		}
		l.tours = append(l.tours, t)
	}
	g := grip{Knots: someKnots(c, 0, 2), Pause: time.Duration(c.Random.Int64N(int64(20 * time.Millisecond)))}
	if c.Random.IntN(3) == 0 {
		g.Shares = someKnots(c, 0, 2)
	}
	for range 1 + c.Random.IntN(2) {
		g.Tours = append(g.Tours, l.tours[len(l.tours)-1-c.Random.IntN(4)])
	}
	_, err := grips.Call(door, fmt.Sprint("g", l.tokens), g)
	expect(w, err, holdfast.ErrWouldDeadlock, holdfast.ErrConflict, holdfast.ErrQuarantined)
	if err != nil && strings.Contains(err.Error(), foundLate) {
		l.deadlocks++
	}
}

// TestWorkflowsWithConflictingLocksEnd runs worlds in which most workflows hold locks that
// others need.
func TestWorkflowsWithConflictingLocksEnd(t *testing.T) {
	deadlocks := 0
	seeds := fulltest.Count(8, 60) // half of the worlds have no deadlock
	for seed := uint64(1); seed <= uint64(seeds); seed++ {
		c, clients, _ := mixed(seed)
		w, l := newWorldOf((*ledger).tangle, c, clients, 10)
		if r := w.Run(); r.Violation != "" {
			t.Fatalf("seed %d: %s", seed, r.Violation)
		}
		deadlocks += l.deadlocks
	}
	if deadlocks < seeds/2 {
		t.Errorf("got %d deadlocks in %d worlds, want more", deadlocks, seeds)
	}
	t.Logf("%d deadlocks in %d worlds", deadlocks, seeds)
}

// TestLocksInOrderNeverDeadlock: tours call only knots whose keys come after the locked
// ones, so that one of them can always continue.
func TestLocksInOrderNeverDeadlock(t *testing.T) {
	orderly := func(l *ledger, w *world.World, c *world.Client, door *holdfast.ClientContext) {
		l.tokens++
		held := c.Random.IntN(knotCount)
		g := grip{Knots: []string{fmt.Sprint("n", held)}, Pause: time.Duration(c.Random.Int64N(int64(3 * time.Second)))}
		for n := range 2 {
			g.Tours = append(g.Tours, tour{ID: fmt.Sprint("t", l.tokens, ".", n), Knots: someKnots(c, held+1, 3), Event: n == 0})
		}
		_, err := grips.Call(door, fmt.Sprint("g", l.tokens), g)
		expect(w, err, holdfast.ErrQuarantined)
	}
	for seed := uint64(1); seed <= uint64(fulltest.Count(1, 30)); seed++ {
		if r := runOf(orderly, first(mixed(seed)), 6, 10); r.Violation != "" {
			t.Fatalf("seed %d: %s", seed, r.Violation)
		}
	}
}

func first(c world.Config, _, _ int) world.Config { return c }
