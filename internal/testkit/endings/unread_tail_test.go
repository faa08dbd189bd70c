//go:build integration

package endings

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// Goal: a Step between the start of an update and the end of its run does not hide the failure of the update's tail call.

// transferApp has a run that starts a transfer, whose second half is refused, and then makes a Step.
func transferApp(awaits bool) holdfast.Parts {
	type till = *holdfast.UpdateContext[int]
	tills := holdfast.NewEntity[int]("till")
	debit, credit := holdfast.NewUpdate[void, void](tills, "debit"), holdfast.NewUpdate[void, void](tills, "credit")
	return holdfast.Parts{
		debit.Handle(func(ctx till, none void) (void, error) { return credit.Tail(ctx, "b", none) }),
		credit.Handle(func(_ till, none void) (void, error) { return none, errRefused }),
		order.Handle(func(ctx flow, none void) (void, error) {
			moved := debit.Start(ctx, "a", none)
			_, err := holdfast.Step(ctx, "note", func(context.Context) (void, error) { return none, nil })
			if awaits {
				_, _ = moved.Await(ctx) // the run tolerates the refusal
			}
			return none, err
		}),
	}
}

func TestUnreadFailureOfATailCallBeforeAStepIsADeadLetter(t *testing.T) {
	for awaits, want := range map[bool]int{false: 1, true: 0} {
		inSite(t, func(s *site) {
			s.serve(transferApp(awaits))
			s.submit(order, "1", time.Minute)
			s.crash()

			s.wantStatus(order, "1", "completed")
			if letters := s.get("/v1/dead-letters"); strings.Count(letters, "update in step 1: refused") != want {
				s.Errorf("got %s, want %d dead letters with the refusal", letters, want)
			}
		})
	}
}

func TestUnreadFailureOfATailCallBeforeAStepIsADeadLetterInTheSimulator(t *testing.T) {
	holdfasttest.Run(t, holdfast.NewApp("shop", transferApp(false)), func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			if _, err := order.Call(w.UntilAnswered(c), "1", void{}); err != nil {
				w.Fatalf("%v", err)
			}
		})
		w.Finally("the refusal is a dead letter", func(s holdfasttest.State) bool { return len(s.DeadLetters()) == 1 })
	}, holdfasttest.Seeds(5))
}
