//go:build integration

package scenarios

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/workflowtest"
)

const year = 365 * 24 * time.Hour

var (
	// farDurations end after every test; all but the first end after the last msg.Time.
	farDurations = []time.Duration{150 * year, 240 * year, math.MaxInt64 / 10 * 9, math.MaxInt64 - 1, math.MaxInt64}
	farTimes     = []time.Time{msg.Never.Std(), msg.Never.Std().Add(1), yearOf(2300), yearOf(2600), yearOf(9999), time.Unix(1<<60, 0)}
	pastTimes    = []time.Time{time.Unix(0, 0), yearOf(1960), yearOf(1600), yearOf(1000), time.Unix(-1<<60, 0)}
)

func yearOf(n int) time.Time { return time.Date(n, 12, 31, 23, 59, 59, 0, time.UTC) }

func pick[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }

// farWaits are steps that must not end.
func farWaits(fail holdfast.Activity[void, void]) []func(*holdfast.WorkflowContext) error {
	return []func(*holdfast.WorkflowContext) error{
		func(ctx *holdfast.WorkflowContext) error { return ctx.Sleep(pick(ctx.Rand(), farDurations)) },
		func(ctx *holdfast.WorkflowContext) error { return ctx.Until(pick(ctx.Rand(), farTimes)) },
		func(ctx *holdfast.WorkflowContext) error {
			return errorOf(fail.Call(ctx, void{}, holdfast.Retry{First: pick(ctx.Rand(), farDurations), Attempts: 2}))
		},
	}
}

// TestExtremeTimesUnderFaults runs random programs that wait for distant times and past ones. The
// first kind of wait never ends and the second ends at once, also after restarts.
func TestExtremeTimesUnderFaults(t *testing.T) {
	fail, flow := holdfast.NewActivity[void, void]("fail"), holdfast.NewWorkflow[void, string]("flow")
	wake := holdfast.NewSignal[void](flow, "wake")
	app := holdfast.NewApp("times",
		fail.Handle(func(context.Context, void) (void, error) { return void{}, errors.New("down") }),
		flow.Handle(func(ctx *holdfast.WorkflowContext, _ void) (string, error) {
			signal := wake.Receive(ctx)
			waits := []holdfast.Awaitable{}
			for range 4 {
				wait := pick(ctx.Rand(), farWaits(fail))
				waits = append(waits, holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (void, error) { return void{}, wait(ctx) }))
			}
			err := errors.Join(ctx.Until(pick(ctx.Rand(), pastTimes)), ctx.Until(time.Time{}), ctx.Sleep(math.MinInt64))
			first, failure := holdfast.Select(ctx, append(waits, signal)...)
			if first != signal {
				return "a wait has ended", failure
			}
			return "signalled", err
		}).Retain(100*year))
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		for _, id := range []string{"a", "b", "c"} {
			w.Do(func(c *holdfast.ClientContext) {
				patient := w.UntilAnswered(c)
				_, err := flow.Submit(patient, id, void{})
				w.Sleep(c, time.Hour)
				err = errors.Join(err, wake.Submit(patient, id, void{}))
				w.Sleep(c, 30*24*time.Hour)
				if got, failure := flow.Result(patient, id); got != "signalled" || err != nil {
					w.Fatalf("run %s: got %q, errors %v and %v", id, got, err, failure)
				}
			})
		}
	}, holdfasttest.Seeds(10), holdfasttest.AllFaults())
}

func TestTimerBeyondTheLastTimeIsPending(t *testing.T) {
	flow := holdfast.NewWorkflow[void, void]("flow")
	once(t, holdfast.Parts{flow.Handle(func(ctx *holdfast.WorkflowContext, _ void) (void, error) {
		return void{}, ctx.Until(yearOf(9999))
	})}, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		_, err := flow.Submit(c, "x", void{})
		w.Sleep(c, 200*year)
		status, failure := flow.Status(c, "x")
		if err != nil || status.Parked != "" || len(status.Pending) != 1 || !status.Pending[0].Due.Equal(msg.Never.Std()) {
			t.Errorf("got %+v, errors %v and %v, want a timer that is never due", status, err, failure)
		}
		if err := errors.Join(flow.Cancel(c, "x"), errorOf(flow.Result(c, "x"))); !errors.Is(err, holdfast.ErrCancelled) {
			t.Errorf("got %v, want a cancelled run", err)
		}
	})
}

func TestEntityWithTheLongestIdleTTLStays(t *testing.T) {
	things := holdfast.NewEntity[int]("thing")
	add := holdfast.NewUpdate[void, int](things, "add")
	once(t, holdfast.Parts{things.Options(holdfast.EntityOptions[int]{IdleTTL: math.MaxInt64}),
		add.Handle(holdfast.NoInput(func(ctx *holdfast.UpdateContext[int]) (int, error) {
			ctx.State++
			return ctx.State, nil
		})),
	}, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		for want := 1; want <= 2; want++ {
			if got, err := add.Call(c, "a", void{}); got != want {
				t.Errorf("got %d, error %v, want %d", got, err, want)
			}
			w.Sleep(c, year)
		}
	})
}

// firstTurn returns the turn that begins a run of a workflow without an input.
func firstTurn(kind string) *msg.Turn {
	e := &workflowtest.Engine{Now: 1e18}
	return e.Next(e.Start(kind, "x", "null"))
}

// Journals have the hash of a deadline's nanoseconds, also where these wrap around.
func TestExtremeDeadlineSaturatesAndKeepsItsHash(t *testing.T) {
	call := func(deadline time.Time) *msg.Outcome {
		flow := holdfast.NewWorkflow[void, int64]("flow")
		return holdfast.NewApp("test", flow.Handle(func(ctx *holdfast.WorkflowContext, _ void) (int64, error) {
			return wfWithdraw.Call(ctx, "a", 1, holdfast.Deadline(deadline))
		})).Program().Turn(t.Context(), firstTurn("flow"))
	}
	for want, times := range map[msg.Time][]time.Time{msg.Never: farTimes, 1: pastTimes} {
		for _, at := range times {
			o, wrapped := call(at), call(time.Unix(0, at.UnixNano()))
			if o.Sends[0].Deadline != want || o.Steps[0].Hash != wrapped.Steps[0].Hash {
				t.Errorf("%v: got deadline %d and hash %x, want %d and %x", at, o.Sends[0].Deadline, o.Steps[0].Hash, want, wrapped.Steps[0].Hash)
			}
		}
	}
}
