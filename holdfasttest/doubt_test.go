package holdfasttest_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// Goal: a repeat is recognised, and a request that has had no effect is not taken for one.

func TestRepeatGetsItsAnswerAfterADeploymentHasChangedItsInput(t *testing.T) {
	add := holdfast.NewUpdate[int, holdfast.Void](holdfast.NewEntity[int]("tally"), "add")
	addText := holdfast.NewUpdate[string, holdfast.Void](holdfast.NewEntity[int]("tally"), "add")
	before := holdfast.NewApp("tallies", add.Handle(holdfast.NoResult(func(*holdfast.UpdateContext[int], int) error { return nil })))
	after := holdfast.NewApp("tallies", addText.Handle(holdfast.NoResult(func(*holdfast.UpdateContext[int], string) error { return nil })))

	var repeatsAfter int
	holdfasttest.Run(t, before, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			submit := func(key string) error {
				_, err := add.Submit(w.UntilAnswered(c), "1", 1, holdfast.IdempotencyKey(key))
				return err
			}
			if submit("first") != nil { // The deployment has come before it.
				return
			}

			for n := range 50 {
				if !errors.Is(submit(fmt.Sprint(n)), holdfast.ErrInvalidArgument) {
					continue
				}
				repeatsAfter++
				if err := submit("first"); err != nil {
					w.Fatalf("the repeat has got %v", err)
				}
			}
		})
	}, holdfasttest.Upgrades(after), holdfasttest.Seeds(20))
	if repeatsAfter == 0 {
		t.Error("no seed has a repeat after the deployment")
	}
}

func TestRemoteCallThatIsPutOffForDaysIsNotInDoubt(t *testing.T) {
	gates := holdfast.NewEntity[time.Time]("gate")
	shut := holdfast.NewUpdate[time.Duration, holdfast.Void](gates, "shut")
	enter := holdfast.NewUpdate[holdfast.Void, holdfast.Void](gates, "enter")
	far := holdfast.NewApp("far",
		shut.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[time.Time], lasts time.Duration) error {
			ctx.State = ctx.Now().Add(lasts)
			return nil
		})),
		enter.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[time.Time], _ holdfast.Void) error {
			if ctx.Now().Before(ctx.State) {
				return holdfast.RetryAfter(holdfast.ErrUnavailable, 6*time.Hour)
			}
			return nil
		})))
	near := holdfast.NewApp("near", holdfast.Remote("far", holdfast.Dial("http://far.invalid"), gates),
		nearJob.Handle(func(ctx *holdfast.WorkflowContext, lasts time.Duration) (string, error) {
			if _, err := shut.Call(ctx, "1", lasts); err != nil {
				return "", err
			}
			_, err := enter.Call(ctx, "1", holdfast.None)
			return "done", err
		}))

	holdfasttest.Run(t, near, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			if _, err := nearJob.Submit(w.UntilAnswered(c), "1", 72*time.Hour); err != nil {
				w.Fatalf("submit: %v", err)
			}
			w.Sleep(c, 96*time.Hour)
			if status, err := nearJob.Status(w.UntilAnswered(c), "1"); status.Status != "completed" {
				w.Fatalf("got %+v and %v, want a completed run", status, err)
			}
		})
	}, holdfasttest.Remotes(far), holdfasttest.AllFaults(), holdfasttest.Seeds(10))
}
