//go:build integration

package holdfasttest_test

import (
	"errors"
	"testing"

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
