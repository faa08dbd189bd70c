package holdfasttest_test

// These tests restart runs from their steps in worlds with faults. An entity counts the effects of
// the steps, which must not be repeated before the cut and must be repeated after it.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

var (
	notebooks = holdfast.NewEntity[[]string]("notebook")
	noteDown  = holdfast.NewUpdate[string, int](notebooks, "note")
	readNotes = holdfast.NewRead[holdfast.Void, []string](notebooks, "read")
	restarted = holdfast.NewWorkflow[int, string]("restarted")
	nudge     = holdfast.NewSignal[string](restarted, "nudge")
	echoed    = holdfast.NewActivity[string, string]("echo")
	hopeless  = holdfast.NewActivity[holdfast.Void, holdfast.Void]("hopeless")
	errFirst  = holdfast.NewError("first", holdfast.Conflict)
)

func runRestarts(t *testing.T, workflow holdfast.Part, test func(w *holdfasttest.World, c *holdfast.ClientContext)) {
	t.Helper()
	app := holdfast.NewApp("restarts", workflow,
		noteDown.Handle(func(ctx *holdfast.UpdateContext[[]string], note string) (int, error) {
			ctx.State = append(ctx.State, note)
			return len(ctx.State), nil
		}),
		readNotes.Handle(func(ctx *holdfast.ReadContext[[]string], _ holdfast.Void) ([]string, error) { return ctx.State, nil }),
		echoed.Handle(func(_ context.Context, in string) (string, error) { return in, nil }, holdfast.Within(time.Hour)),
		hopeless.Handle(holdfast.Plain(func(context.Context) error { return errors.New("down") })))
	world := func(w *holdfasttest.World) { w.Do(func(c *holdfast.ClientContext) { test(w, w.UntilAnswered(c)) }) }
	// The tests plan the order of events with timers that are minutes apart.
	holdfasttest.Run(t, app, world, holdfasttest.AllFaults(), holdfasttest.Without(holdfasttest.Overdue), holdfasttest.Seeds(fulltest.Count(8, 100)))
}

func TestRestartsRepeatExactlyTheStepsFromTheCut(t *testing.T) {
	// Each round has two calls at once, a local step, and an activity with a deadline. Their inputs
	// have ids and times, so a replay with others parks the run.
	const rounds, perRound = 3, 4
	workflow := restarted.Handle(func(ctx *holdfast.WorkflowContext, _ int) (result string, err error) {
		for step := 1; step < rounds*perRound && err == nil; step += perRound {
			first := noteDown.Start(ctx, fmt.Sprint(step), ctx.NewID())
			second := holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (int, error) {
				return noteDown.Call(ctx, fmt.Sprint(step+1), fmt.Sprint(ctx.Now(), ctx.Rand().Int()))
			})
			counts, _ := holdfast.All(ctx, first, second)
			local, _ := holdfast.Step(ctx, "local", func(context.Context) (string, error) { return fmt.Sprint(counts), nil })
			result, err = echoed.Call(ctx, result+local)
		}
		return result, err
	})
	runRestarts(t, workflow, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		done := slices.Repeat([]int{1}, rounds*perRound)
		_, err := restarted.Call(c, "r", 0)
		for range 4 {
			w.Sleep(c, 2*time.Hour) // the old deadlines pass
			from, want := w.Rand().IntN(len(done)+1), ""
			for step := range done {
				if step >= from {
					done[step]++
				}
				if step%perRound == 1 {
					want += fmt.Sprint(done[step-1 : step+1])
				}
			}
			err = errors.Join(err, restarted.RestartWith(c, "r", holdfast.RestartOptions{From: uint64(from + 1), Force: true}))
			if got, failure := restarted.Result(c, "r"); got != want || err != nil {
				w.Fatalf("from step %d: got %q, %v, %v; want %q", from+1, got, failure, err, want)
			}
		}
		for step := range done {
			notes, _ := readNotes.Call(c, fmt.Sprint(step+1), holdfast.None)
			if step%perRound < 2 && (len(notes) != done[step] || len(slices.Compact(notes)) != done[step]) {
				w.Fatalf("step %d: got %q, want %d different notes", step+1, notes, done[step])
			}
		}
	})
}

func TestRestartKeepsSignalsTimersAndPromises(t *testing.T) {
	workflow := restarted.Handle(func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
		promise, timer := holdfast.NewPromise[string](ctx), ctx.Timer(3*time.Hour)
		noteDown.Send(ctx, "promises", promise.Ref().ID)
		count, _ := noteDown.Call(ctx, "runs", "")
		signal, _ := nudge.Receive(ctx).Await(ctx)
		if count == 1 {
			return "", errFirst
		}
		value, _ := promise.Await(ctx)
		_, err := timer.Await(ctx)
		return signal + value, errors.Join(err, ctx.Finish())
	})
	runRestarts(t, workflow, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		_, started := restarted.Submit(c, "r", 0)
		w.Sleep(c, time.Hour)
		signalled := nudge.Submit(c, "r", "signal ")
		if _, err := restarted.Result(c, "r"); !errors.Is(err, errFirst) {
			w.Fatalf("the first run: %v", errors.Join(started, signalled, err))
		}
		ids, _ := readNotes.Call(c, "promises", holdfast.None)
		err := restarted.RestartWith(c, "r", holdfast.RestartOptions{From: 4, Force: true}) // the promise may be resolved before the first turn
		if err = errors.Join(err, holdfast.PromiseRef[string]{ID: ids[0]}.Resolve(c, "value")); err != nil {
			w.Fatalf("restart and resolve: %v", err)
		}
		if got, err := restarted.Result(c, "r"); got != "signal value" {
			w.Fatalf("got %q, %v", got, err)
		}
		if ids, _ = readNotes.Call(c, "promises", holdfast.None); len(ids) != 1 {
			w.Fatalf("got the promises %q, want one", ids)
		}
	})
}

func TestRestartKeepsAnOutcomeThatWaitsAtAPausedRun(t *testing.T) {
	workflow := restarted.Handle(func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
		promise := holdfast.NewPromise[string](ctx)
		noteDown.Send(ctx, "promises", promise.Ref().ID)
		return promise.Await(ctx)
	})
	runRestarts(t, workflow, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		_, err := restarted.Submit(c, "r", 0)
		w.Sleep(c, time.Hour)
		ids, _ := readNotes.Call(c, "promises", holdfast.None)
		err = errors.Join(err, restarted.Pause(c, "r"), holdfast.PromiseRef[string]{ID: ids[0]}.Resolve(c, "value"), restarted.RestartWith(c, "r", holdfast.RestartOptions{From: 2, Force: true}))
		if got, _ := restarted.Result(c, "r"); got != "value" || err != nil {
			w.Fatalf("got %q, %v", got, err)
		}
	})
}

func TestRestartIsRefusedAfterALockOrAStepWithoutResult(t *testing.T) {
	workflow := restarted.Handle(func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
		hopeless.Start(ctx, holdfast.None)
		return "", ctx.Sleep(24 * time.Hour)
	}).Locks(func(count int) []holdfast.Ref { return []holdfast.Ref{notebooks.Ref("a")}[:count] })
	runRestarts(t, workflow, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		for locks, want := range []string{"activity in step 1 has no result", "lock in step 1 cannot be kept"} {
			id := fmt.Sprint(locks)
			_, _ = restarted.Submit(c, id, locks)
			w.Sleep(c, 10*time.Minute)
			if err := restarted.RestartFrom(c, id, 2); !errors.Is(err, holdfast.ErrConflict) || !strings.Contains(err.Error(), want) {
				w.Fatalf("got %v, want %q", err, want)
			}
			for _, unknown := range []uint64{0, 9} {
				if err := restarted.RestartFrom(c, id, unknown); !errors.Is(err, holdfast.ErrInvalidArgument) {
					w.Fatalf("from step %d: got %v, want invalid_argument", unknown, err)
				}
			}
			if err := errors.Join(restarted.RestartWith(c, id, holdfast.RestartOptions{From: 1, Force: true}), restarted.Terminate(c, id)); err != nil {
				w.Fatalf("from step 1: %v", err)
			}
		}
	})
}
