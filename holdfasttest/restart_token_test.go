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
			// The charge was accepted, which needs force.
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

func TestRepairGetsPastThePlainErrorThatAnUpdateHasStored(t *testing.T) {
	faults := map[string]func() error{
		"error": func() error { return errors.New("the book is torn") },
		"panic": func() error { panic("the book is torn") },
	}
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var isMended bool
			app := holdfast.NewApp("notes",
				noteDown.Handle(func(*holdfast.UpdateContext[[]string], string) (int, error) {
					if isMended {
						return 1, nil
					}
					return 0, fault()
				}),
				readNotes.Handle(func(ctx *holdfast.ReadContext[[]string], _ holdfast.Void) ([]string, error) { return ctx.State, nil }),
				restarted.Handle(func(ctx *holdfast.WorkflowContext, _ int) (string, error) { return echoed.Call(ctx, "") }),
				echoed.Handle(func(ctx context.Context, _ string) (string, error) { return "noted", noteInBook(ctx, "a") }))

			holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
				if _, err := restarted.Call(c, "r", 0); err == nil {
					w.Fatalf("got no error before the update is mended")
				}

				isMended = true
				if err := restarted.RestartFrom(c, "r", holdfast.FailedStep); !errors.Is(err, holdfast.ErrConflict) {
					w.Fatalf("got %v without force, want a conflict: the new ID repeats the activity's earlier work", err)
				}
				err := restarted.RestartWith(c, "r", holdfast.RestartOptions{From: holdfast.FailedStep, Force: true})

				if got, ran := restarted.Result(c, "r"); err != nil || got != "noted" {
					w.Fatalf("got %q and %v after a restart with %v, want the result of the mended update", got, ran, err)
				}
			})
		})
	}
}
