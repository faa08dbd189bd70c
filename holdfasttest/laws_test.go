//go:build integration

package holdfasttest_test

import (
	"errors"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// Goal: a world ends when its work has ended or can still end. Method: clients that start runs, and wait for none.

var (
	errands  = holdfast.NewWorkflow[string, holdfast.Void]("errand")
	goAhead  = holdfast.NewSignal[bool](errands, "go")
	counters = holdfast.NewQueue("counters")
	impasses = holdfast.NewEntity[bool]("impasse")
	giveUp   = holdfast.NewUpdate[holdfast.Void, holdfast.Void](impasses, "give_up")
)

// doErrand joins the run that its input names. Without one, it waits for a signal.
func doErrand(ctx *holdfast.WorkflowContext, other string) (holdfast.Void, error) {
	if other == "" {
		_, err := goAhead.Receive(ctx).Await(ctx)
		return holdfast.None, err
	}
	_, err := errands.Call(ctx, other, ctx.ID())
	if errors.Is(err, holdfast.ErrWouldDeadlock) {
		return giveUp.Call(ctx, "errands", holdfast.None)
	}
	return holdfast.None, err
}

func TestWorkThatWaitsForASignalATimeOrAnOperatorIsNoViolation(t *testing.T) {
	app := holdfast.NewApp("errands", errands.Handle(doErrand), errands.InQueue(counters, nil),
		counters.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}))
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			c = w.UntilAnswered(c)
			_, first := errands.Submit(c, "holder", "")
			_, second := errands.Submit(c, "waiter", "")
			_, third := errands.Submit(c, "later", "", holdfast.After(1000*time.Hour))
			if err := errors.Join(first, second, third, errands.Pause(c, "holder")); err != nil {
				w.Fatalf("start the errands: %v", err)
			}
		})
	}, holdfasttest.Seeds(5), holdfasttest.AllFaults())
}

func TestWorldGoesOnUntilADeadlockIsBroken(t *testing.T) {
	app := holdfast.NewApp("errands", errands.Handle(doErrand), giveUp.Handle(holdfast.Plain(func(ctx *holdfast.UpdateContext[bool]) error {
		ctx.State = true
		return nil
	})))
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			if _, err := errands.Submit(c, "a", "b"); err != nil {
				w.Fatalf("start a: %v", err)
			}
		})
		w.Finally("a run has got would_deadlock", func(s holdfasttest.State) bool {
			broken, _, _ := impasses.Inspect(s.ClientContext, "errands")
			return broken
		})
	}, holdfasttest.Seeds(3))
}
