//go:build integration

package holdfasttest_test

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

var fromFailed = holdfast.RestartOptions{From: holdfast.FailedStep}

func (s saga) wantNoRestartFromFailed(why string) {
	if err := restarted.RestartWith(s.c, "r", fromFailed); !errors.Is(err, holdfast.ErrConflict) || !strings.Contains(err.Error(), why) {
		s.w.Fatalf("got %v, want a conflict with %q", err, why)
	}
}

func (s saga) wantRestartedFrom(step uint64) {
	if runs, err := restarted.Runs(s.c, "r"); err != nil || runs[len(runs)-1].Restart.From != step {
		s.w.Fatalf("got %+v, %v; want a restart from step %d", runs, err, step)
	}
}

// failsUntil is a step that fails in the runs that reach it before a time.
func failsUntil(ctx *holdfast.WorkflowContext, mended time.Time) error {
	broken := ctx.Now().Before(mended)
	_, err := holdfast.Step(ctx, "mark", func(context.Context) (int, error) {
		if broken {
			return 0, errFirst
		}
		return 0, nil
	})
	return err
}

func TestRestartFromFailedKeepsTheEarlierSteps(t *testing.T) {
	runSaga(t, func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
		mended := ctx.Now().Add(30 * time.Minute)
		_, _ = failsUntil(ctx, mended), note("charge")(ctx) // a failure that the code has handled
		if err := failsUntil(ctx, mended); err != nil {
			return "", err
		}
		return "paid", note("mail")(ctx)
	}, func(s saga) {
		s.restart(fromFailed)
		s.wantRestartedFrom(3)
		s.wantResult("paid")
		s.wantNoRestartFromFailed("the run is completed")
		s.wantNotes("charge mail")
	})
}

func TestRestartFromFailedKeepsAllStepsAfterAnErrorOfTheCode(t *testing.T) {
	runSaga(t, func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
		_ = note("charge")(ctx)
		return "", errFirst
	}, func(s saga) {
		s.restart(fromFailed)
		s.restart(fromFailed)
		s.wantRestartedFrom(2)
		s.wantNotes("charge")
	})
}

func TestRestartFromFailedRepeatsAParallelSuccessOnlyByForce(t *testing.T) {
	runSaga(t, func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
		_ = note("check")(ctx)
		once := holdfast.Retry{Attempts: 1}
		first, charge, last := hopeless.Start(ctx, holdfast.None, once), noteDown.Start(ctx, "saga", "charge"), hopeless.Start(ctx, holdfast.None, once)
		_, _ = charge.Await(ctx)
		_, _ = last.Await(ctx)
		_, err := first.Await(ctx)
		return "", err
	}, func(s saga) {
		s.wantNoRestartFromFailed("and would run again") // step 3, or step 2 if a fault has interrupted it
		s.restart(holdfast.RestartOptions{From: holdfast.FailedStep, Force: true})
		s.wantRestartedFrom(2)
		s.wantNotes("check charge charge")
	})
}

func TestRestartFromFailedFinishesCompensationsAndKeepsNoUndoneStep(t *testing.T) {
	runSaga(t, func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
		mended := ctx.Now().Add(30 * time.Minute)
		_, _ = note("check")(ctx), note("charge")(ctx)
		ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
			if err := failsUntil(ctx, mended); err != nil {
				return err
			}
			return note("refund")(ctx)
		})
		return "paid", failsUntil(ctx, mended)
	}, func(s saga) {
		s.restart(fromFailed)
		s.wantNotes("check charge refund")
		s.wantNoRestartFromFailed("step 2 (call notebook/saga note) has succeeded")
		s.restart(holdfast.RestartOptions{From: holdfast.FailedStep, Force: true})
		s.wantResult("paid")
		s.wantNotes("check charge refund charge")
	})
}

func TestRestartFromFailedRepairsAChildBeforeItsParent(t *testing.T) {
	runSaga(t, func(ctx *holdfast.WorkflowContext, depth int) (string, error) {
		if depth == 0 {
			return restarted.Call(ctx, "child", 1)
		}
		mended := ctx.Now().Add(30 * time.Minute)
		_ = note("charge")(ctx)
		return "paid", failsUntil(ctx, mended)
	}, func(s saga) {
		s.wantNoRestartFromFailed("restart the child")
		s.must(restartAfterCrashes(s.c, "child", fromFailed))
		s.restart(holdfast.RestartOptions{From: holdfast.FailedStep, Force: true})
		s.wantResult("paid")
		s.wantNotes("charge")
	})
}

func TestRestartFromFailedDoesNotRepeatAStepWithoutResult(t *testing.T) {
	runSaga(t, func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
		hopeless.Start(ctx, holdfast.None)
		return "", failsUntil(ctx, ctx.Now().Add(time.Hour))
	}, func(s saga) { s.wantNoRestartFromFailed("step 1 (activity hopeless) may have taken effect") })
}

func TestRestartFromFailedDoesNotRepeatAStepWhoseResultHasNoEncoding(t *testing.T) {
	runSaga(t, func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
		_, err := holdfast.Step(ctx, "charge", func(context.Context) (float64, error) { return math.NaN(), nil })
		return "", err
	}, func(s saga) { s.wantNoRestartFromFailed("charge) may have taken effect") })
}

func TestRestartFromFailedRepeatsNoStepOfATailTarget(t *testing.T) {
	runSaga(t, func(ctx *holdfast.WorkflowContext, depth int) (string, error) {
		if depth == 0 {
			return restarted.Tail(ctx, "next", 1)
		}
		mended := ctx.Now().Add(30 * time.Minute)
		_ = note("charge")(ctx)
		return "paid", failsUntil(ctx, mended)
	}, func(s saga) {
		s.wantNoRestartFromFailed("/next has not completed")
		s.must(restartAfterCrashes(s.c, "next", fromFailed))
		s.restart(holdfast.RestartOptions{From: holdfast.FailedStep, Force: true})
		s.wantResult("paid")
		s.wantNotes("charge")
	})
}

func TestRefusalsLeadToTheRepairOfACancelledChild(t *testing.T) {
	runSaga(t, func(ctx *holdfast.WorkflowContext, depth int) (string, error) {
		if depth > 0 {
			_ = note("charge")(ctx)
			return "paid", ctx.Sleep(40 * time.Minute)
		}
		mended := ctx.Now().Add(30 * time.Minute)
		_ = ctx.Sleep(time.Second) // the restart keeps the time before it
		child := restarted.Start(ctx, "child", 1)
		if err := errors.Join(ctx.Sleep(10*time.Minute), failsUntil(ctx, mended)); err != nil {
			return "", err
		}
		return child.Await(ctx)
	}, func(s saga) {
		s.wantNoRestartFromFailed("let it complete")
		if err := restarted.RestartFrom(s.c, "child", holdfast.FailedStep); err == nil || !strings.Contains(err.Error(), "restart from step 2,") {
			s.w.Fatalf("got %v, want the step of the timer", err)
		}
		s.must(restarted.RestartFrom(s.c, "child", 2))
		s.restart(holdfast.RestartOptions{From: holdfast.FailedStep, Force: true})
		s.wantResult("paid")
		s.wantNotes("charge")
	})
}
