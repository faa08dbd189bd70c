//go:build integration

package holdfasttest_test

import (
	"context"
	"errors"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

func TestRepairKeepsTheIDOfAStepWithAPlainError(t *testing.T) {
	pay := holdfast.NewActivity[holdfast.Void, string]("pay")
	parts := holdfast.Parts{
		restarted.Handle(func(ctx *holdfast.WorkflowContext, _ int) (string, error) { return pay.Call(ctx, holdfast.None) }),
		pay.Handle(func(ctx context.Context, _ holdfast.Void) (string, error) {
			_, err := noteDown.Call(holdfast.ClientFrom(ctx), "charges", "charge") // its key follows from the ID
			return "", errors.Join(errors.New("connection reset"), err)
		}, holdfast.Retry{Attempts: 2}),
	}
	runRestarts(t, parts, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		_, _ = restarted.Call(c, "r", 0)
		for range 2 {
			// A fault may have interrupted an attempt, which needs force.
			if err := restarted.RestartWith(c, "r", holdfast.RestartOptions{From: holdfast.FailedStep, Force: true}); err != nil {
				w.Fatalf("restart: %v", err)
			}
			_, _ = restarted.Result(c, "r")
		}
		if notes, err := readNotes.Call(c, "charges", holdfast.None); len(notes) != 1 {
			w.Fatalf("got %q, %v; want one charge", notes, err)
		}
	})
}
