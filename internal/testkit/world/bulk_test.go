//go:build integration

package world_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

// Goal: a run finishes with values of any size, and no record exceeds its bound. Method:
// random programs whose values are large for a small limit, in worlds with all faults. A client
// knows the result of each program; the world checks the records.

// bulkBytesMax is the limit of a value in these worlds.
const bulkBytesMax = 8 << 10

// burden is one instruction of a program: Count values of Bytes each.
type burden struct {
	Verb         string
	Count, Bytes int
}

// haul is the input of a run.
type haul struct {
	Burdens []burden
	Signals int    // that the last run receives, in their order
	Tails   int    // runs that follow this one; each receives one signal first
	Got     int    // signals that earlier runs have received
	Result  int    // bytes
	Pad     string // makes the input long
}

// freight is a value of some size that asks for a result of another.
type freight struct {
	Want int
	Fail bool // the result is an error
	Pad  string
}

var (
	hauls   = holdfast.NewWorkflow[haul, string]("haul")
	porters = holdfast.NewWorkflow[freight, string]("porter")
	crate   = holdfast.NewSignal[freight](hauls, "crate")
	loaded  = holdfast.NewSignal[holdfast.Void](hauls, "loaded")
	render  = holdfast.NewActivity[freight, string]("render")
	depots  = holdfast.NewEntity[int]("depot")
	fetch   = holdfast.NewUpdate[freight, string](depots, "fetch")
	unload  = holdfast.NewUpdate[holdfast.Void, int](depots, "undo")
	undone  = holdfast.NewRead[holdfast.Void, int](depots, "undone")

	errBulky = holdfast.NewError("bulky", holdfast.Conflict)
	verbs    = []string{"activities", "steps", "calls", "children", "activity inputs", "call inputs", "child inputs", "errors"}
)

func filler(bytes int) string { return strings.Repeat("x", bytes) }

func (p freight) result() (string, error) {
	if p.Fail {
		return "", fmt.Errorf("%w: %s", errBulky, filler(p.Want))
	}
	return filler(p.Want), nil
}

func bulkApp() *holdfast.App {
	return holdfast.NewApp(
		"bulk", hauls.Handle(doHaul),
		porters.Handle(func(_ *holdfast.WorkflowContext, p freight) (string, error) { return p.result() }),
		render.Handle(func(_ context.Context, p freight) (string, error) { return p.result() }),
		fetch.Handle(func(_ *holdfast.UpdateContext[int], p freight) (string, error) { return p.result() }),
		unload.Handle(func(ctx *holdfast.UpdateContext[int], _ holdfast.Void) (int, error) {
			ctx.State++
			return ctx.State, nil
		}),
		undone.Handle(func(ctx *holdfast.ReadContext[int], _ holdfast.Void) (int, error) { return ctx.State, nil }),
	)
}

func doHaul(ctx *holdfast.WorkflowContext, h haul) (string, error) {
	receives := h.Signals - h.Got
	if h.Tails > 0 {
		receives = min(receives, 1)
	}
	if h.Pad != "" { // the first run: all signals arrive before it continues
		if _, err := loaded.Receive(ctx).Await(ctx); err != nil {
			return "", err
		}
	}
	for range receives {
		if p, err := crate.Receive(ctx).Await(ctx); err != nil || p.Want != h.Got {
			return "", fmt.Errorf("got signal %d, want %d: %w", p.Want, h.Got, err)
		}
		h.Got++
	}
	if h.Tails > 0 {
		h.Tails, h.Pad = h.Tails-1, ""
		return hauls.Tail(ctx, ctx.ID(), h)
	}
	ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
		_, err := unload.Call(ctx, ctx.ID(), holdfast.Void{})
		return err
	})
	for _, c := range h.Burdens {
		if err := c.do(ctx); err != nil {
			return "", err
		}
	}
	return filler(h.Result), nil
}

// do starts all steps of a burden at once, and checks their results.
func (c burden) do(ctx *holdfast.WorkflowContext) error {
	p, begun := freight{Want: c.Bytes, Fail: c.Verb == "errors"}, ctx.Now()
	if strings.HasSuffix(c.Verb, "inputs") {
		p = freight{Want: 1, Pad: filler(c.Bytes)}
	}
	var all []*holdfast.Future[string]
	for range c.Count {
		switch c.Verb {
		case "steps":
			if got, err := holdfast.Step(ctx, "step", func(context.Context) (string, error) { return p.result() }); err != nil || len(got) != p.Want {
				return fmt.Errorf("a step has %d bytes, want %d: %w", len(got), p.Want, err)
			}
			begun = ctx.Now() // the end of a Step is an event with a time of its own
		case "calls", "call inputs":
			all = append(all, fetch.Start(ctx, "k", p))
		case "children", "child inputs":
			all = append(all, porters.Start(ctx, ctx.NewID(), p))
		default:
			all = append(all, render.Start(ctx, p))
		}
	}
	if now := ctx.Now(); !now.Equal(begun) {
		return fmt.Errorf("the time has changed from %v to %v without a wait", begun, now)
	}
	for _, f := range all {
		if got, err := f.Await(ctx); !(p.Fail && errors.Is(err, errBulky)) && (err != nil || len(got) != p.Want) {
			return fmt.Errorf("one of the %s has %d bytes, want %d: %w", c.Verb, len(got), p.Want, err)
		}
	}
	return nil
}

// drawBytes returns a size that fits the limit with room for the rest of its value, or rarely one that does not.
func drawBytes(random *rand.Rand) int {
	if random.IntN(10) == 0 {
		return bulkBytesMax + random.IntN(6*bulkBytesMax)
	}
	return 1 + random.IntN(bulkBytesMax-500)
}

// drawHaul returns a program, and whether one of its values is too large.
func drawHaul(random *rand.Rand) (h haul, tooLarge bool) {
	h = haul{Signals: random.IntN(2) * random.IntN(30), Tails: random.IntN(3), Result: drawBytes(random), Pad: filler(1 + random.IntN(bulkBytesMax))}
	tooLarge = h.Result >= bulkBytesMax
	for range random.IntN(4) {
		c := burden{verbs[random.IntN(len(verbs))], 1 + random.IntN(24), drawBytes(random)}
		h.Burdens, tooLarge = append(h.Burdens, c), tooLarge || c.Bytes >= bulkBytesMax
	}
	return h, tooLarge
}

// runBulk runs a world in which several clients wait for each run.
func runBulk(seed uint64, blind bool) world.Result {
	c, _, _ := mixed(seed)
	c.Blind, c.Limits.RecordBytesMax, c.Bound = blind, bulkBytesMax, 5*time.Minute
	c.NewProgram = func(int) program.Program { return bulkApp().Program() }
	c.Program = c.NewProgram(0)
	w, random := world.New(c), rand.New(rand.NewPCG(seed, 0))
	for n := range 3 {
		id := fmt.Sprint("h", n)
		h, tooLarge := drawHaul(random)
		w.Go("loader of "+id, func(c *world.Client) { loadHaul(w, c, id, h) })
		for caller := range 1 + random.IntN(12) {
			w.Go(fmt.Sprint("caller ", caller, " of ", id), func(c *world.Client) { awaitHaul(w, c, id, h, tooLarge) })
		}
	}
	return w.Run()
}

// loadHaul sends the signals of a run, and pauses it meanwhile or afterwards, so that its inputs arrive together.
func loadHaul(w *world.World, c *world.Client, id string, h haul) {
	door := holdfast.NewClient(c.Conn()).With(c.Context())
	insist := func(do func() error) {
		for err := do(); err != nil && !errors.Is(err, holdfast.ErrConflict); err = do() { // a conflict: the run has ended
			expect(w, err)
		}
	}
	insist(func() error { _, err := hauls.Submit(door, id, h); return err })
	if c.Random.IntN(2) == 0 {
		insist(func() error { return hauls.Pause(door, id) })
	}
	for n := range h.Signals {
		p := freight{Want: n, Pad: filler(c.Random.IntN(bulkBytesMax - 100))}
		insist(func() error { return crate.Submit(door, id, p, holdfast.IdempotencyKey(fmt.Sprint(n))) })
	}
	insist(func() error { return loaded.Submit(door, id, holdfast.Void{}, holdfast.IdempotencyKey("loaded")) })
	insist(func() error { return hauls.Resume(door, id) })
	insist(func() error { return hauls.Pause(door, id) })
	c.Sleep(time.Second)
	insist(func() error { return hauls.Resume(door, id) })
}

// awaitHaul checks the result of a run, and that it was compensated once if a value was too large.
func awaitHaul(w *world.World, c *world.Client, id string, h haul, tooLarge bool) {
	door := holdfast.NewClient(c.Conn()).With(c.Context())
	got, err := hauls.Call(door, id, h)
	want := 0
	switch expect(w, err, holdfast.ErrTooLarge); {
	case err != nil && !errors.Is(err, holdfast.ErrTooLarge):
		return // the run continues without this client
	case tooLarge != (err != nil) || !tooLarge && len(got) != h.Result:
		w.Fail("%s with %+v: got %d bytes and error %v, want %d bytes; a value is too large: %v", id, h.Burdens, len(got), err, h.Result, tooLarge)
	case tooLarge && !errors.Is(err, holdfast.ErrPanic): // otherwise a fault has failed the compensation
		want = 1
	}
	count, err := undone.Call(door, id, holdfast.Void{})
	if expect(w, err); err == nil && count != want {
		w.Fail("%s was compensated %d times, want %d", id, count, want)
	}
}

func TestRunsWithLargeValuesFinish(t *testing.T) {
	for seed := *firstFlag; seed < *firstFlag+uint64(max(*seedsFlag, fulltest.Count(1, 40))); seed++ {
		if result := runBulk(seed, false); result.Violation != "" {
			t.Fatalf("%s\nrepeat with: go test -tags integration ./internal/testkit/world -run %s -first=%d", result.Violation, t.Name(), seed)
		}
	}
}

// TestLargeResultsAtTheDefaultLimit runs a workflow with 20 MiB of results that wait for it together, and one whose
// activity returns 9 MiB.
func TestLargeResultsAtTheDefaultLimit(t *testing.T) {
	fulltest.Slow(t, "moves tens of megabytes")
	w := world.New(world.Config{Program: bulkApp().Program(), Memory: true})
	pages := haul{Burdens: []burden{{"activities", 200, 100 << 10}}, Result: 1, Pad: "x"}
	export := haul{Burdens: []burden{{"activities", 1, 9 << 20}}, Pad: "x"}
	for n, h := range []haul{pages, export} {
		id := fmt.Sprint("h", n)
		w.Go("loader of "+id, func(c *world.Client) { loadHaul(w, c, id, h) })
		w.Go("caller of "+id, func(c *world.Client) { awaitHaul(w, c, id, h, n == 1) })
	}
	if result := w.Run(); result.Violation != "" {
		t.Error(result.Violation)
	}
}
