//go:build integration

package holdfasttest_test

import (
	"errors"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

func TestRenewIfFailedRepeatsOnlyARunThatWasUndone(t *testing.T) {
	for name, c := range map[string]struct {
		err, undo error
		charges   int
	}{
		"undone":          {err: errFirst, charges: 2},
		"refused refund":  {err: errFirst, undo: holdfast.ErrDenied, charges: 1},
		"unknown outcome": {err: errors.Join(errFirst, holdfast.ErrOutcomeUnknown), charges: 1},
	} {
		t.Run(name, func(t *testing.T) {
			workflow := restarted.Handle(func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
				ctx.OnFailure(func(*holdfast.WorkflowContext) error { return c.undo })
				_, err := noteDown.Call(ctx, "charges", "charge")
				return "", errors.Join(c.err, err)
			})
			runRestarts(t, workflow, func(w *holdfasttest.World, client *holdfast.ClientContext) {
				for range 2 {
					if _, err := restarted.Call(client, "r", 0, holdfast.OnConflict(holdfast.RenewIfFailed)); !errors.Is(err, errFirst) {
						w.Fatalf("got %v, want the run's error", err)
					}
				}
				if notes, err := readNotes.Call(client, "charges", holdfast.None); len(notes) != c.charges {
					w.Fatalf("got %q, %v; want %d charges", notes, err, c.charges)
				}
			})
		})
	}
}

func TestRenewIfFailedLooksPastAStartThatAQueueHasRefused(t *testing.T) {
	narrow := holdfast.NewQueue("narrow")
	const pays, waits = 0, 1
	workflow := holdfast.Parts{
		narrow.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1, Backlog: 1}}),
		restarted.InQueue(narrow, func(int) holdfast.Ticket { return holdfast.Ticket{} }),
		restarted.Handle(func(ctx *holdfast.WorkflowContext, in int) (string, error) {
			if in == waits {
				return "", ctx.Sleep(6 * time.Hour)
			}
			_, err := noteDown.Call(ctx, "charges", "charge")
			return "paid", err
		}),
	}
	reopen := holdfast.NewWorkflow[holdfast.Void, string]("reopen")
	workflow = append(workflow, reopen.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
		return restarted.Call(ctx, "r", pays, holdfast.OnConflict(holdfast.RejectIfOpen))
	}))

	runRestarts(t, workflow, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		_, paid := restarted.Call(c, "r", pays)
		w.Sleep(c, 10*time.Minute)
		_, running := restarted.Submit(c, "running", waits)
		_, waiting := restarted.Submit(c, "waiting", waits)
		if err := errors.Join(paid, running, waiting); err != nil {
			w.Fatalf("%v", err)
		}
		if _, err := reopen.Call(c, "1", holdfast.None); !errors.Is(err, holdfast.ErrResourceExhausted) {
			w.Fatalf("got %v, want the refusal of the queue", err)
		}
		w.Sleep(c, 13*time.Hour)

		got, err := restarted.Call(c, "r", pays, holdfast.OnConflict(holdfast.RenewIfFailed))
		if notes, _ := readNotes.Call(c, "charges", holdfast.None); got != "paid" || len(notes) != 1 {
			w.Fatalf("got %q and %v after %q, want the result of the only charge", got, err, notes)
		}
	})
}
