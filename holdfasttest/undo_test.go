//go:build integration

package holdfasttest_test

// These tests restart sagas in worlds with faults. A notebook has each effect and each compensation in
// its order, so a second refund shows there.

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// saga drives the run "r" of the workflow restarted.
type saga struct {
	w *holdfasttest.World
	c *holdfast.ClientContext
}

func runSaga(t *testing.T, body func(ctx *holdfast.WorkflowContext, in int) (string, error), test func(s saga)) {
	t.Helper()
	runRestarts(t, restarted.Handle(body), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		s := saga{w, c}
		_, err := restarted.Submit(c, "r", 0)
		s.must(err)
		test(s)
	})
}

// must fails the test after an error. It then lets the run do all that it can.
func (s saga) must(err error) {
	if err != nil {
		s.w.Fatalf("%v", err)
	}
	s.w.Sleep(s.c, time.Hour)
}

func (s saga) restart(o holdfast.RestartOptions) { s.must(restartAfterCrashes(s.c, "r", o)) }

// restartAfterCrashes forces a restart that is refused only for the failed Step, which a crash may have interrupted.
// It forces one from a number or from the beginning that is refused only for its repeats: other reasons name a safe step.
func restartAfterCrashes(c *holdfast.ClientContext, id string, o holdfast.RestartOptions) error {
	err := restarted.RestartWith(c, id, o)
	if o.From != holdfast.FailedStep && errors.Is(err, holdfast.ErrConflict) && !strings.Contains(err.Error(), "restart from step") {
		o.Force = true
		return restarted.RestartWith(c, id, o)
	}
	for _, step := range []string{"pay", "mark"} {
		if o.From == holdfast.FailedStep && err != nil && strings.Contains(err.Error(), "(local "+step+") may have taken effect") {
			o.Force = true
			return restarted.RestartWith(c, id, o)
		}
	}
	return err
}

func (s saga) wantRefused(from, safe uint64, why string) {
	err := restarted.RestartFrom(s.c, "r", from)
	if !errors.Is(err, holdfast.ErrConflict) || !strings.Contains(err.Error(), why) || !strings.Contains(err.Error(), fmt.Sprintf("restart from step %d,", safe)) {
		s.w.Fatalf("from step %d: got %v, want %q and the safe step %d", from, err, why, safe)
	}
}

func (s saga) wantNotes(want string) {
	if notes, err := readNotes.Call(s.c, "saga", holdfast.None); strings.Join(notes, " ") != want {
		s.w.Fatalf("got %q, %v; want %q", notes, err, want)
	}
}

func (s saga) wantResult(want string) {
	if got, err := restarted.Result(s.c, "r"); got != want || err != nil {
		s.w.Fatalf("got %q, %v; want %q", got, err, want)
	}
}

func note(text string) func(*holdfast.WorkflowContext) error {
	return func(ctx *holdfast.WorkflowContext) error {
		_, err := noteDown.Call(ctx, "saga", text)
		return err
	}
}

// approval has the steps 1 check, 2 reserve, 3 book, 4 a timer, and then release or ship.
func approval(ctx *holdfast.WorkflowContext, _ int) (string, error) {
	_, _ = note("check")(ctx), note("reserve")(ctx)
	ctx.OnFailure(note("release"))
	_ = note("book")(ctx)
	ctx.Timer(1000 * time.Hour)
	if answer, err := nudge.Receive(ctx).Await(ctx); answer != "yes" {
		return "", errors.Join(err, errFirst)
	}
	return "shipped", note("ship")(ctx)
}

func TestRestartDoesNotRunACompensationTwiceWithoutForce(t *testing.T) {
	runSaga(t, approval, func(s saga) {
		s.must(nudge.Submit(s.c, "r", "no"))
		s.wantRefused(3, 2, "may have undone step 2")
		s.wantRefused(4, 2, "may have undone step 2")
		s.wantRefused(5, 2, "step 5 has succeeded")
		s.restart(holdfast.RestartOptions{From: 6}) // keeps the compensation
		s.wantRefused(4, 2, "may have undone step 2")
		s.wantNotes("check reserve book release")
		s.restart(holdfast.RestartOptions{From: 4, Force: true})
		s.wantNotes("check reserve book release release")
		s.restart(holdfast.RestartOptions{From: 4, Force: true, DropSignals: true})
		s.wantRefused(4, 2, "may have undone step 2") // although this run has no such step
		s.restart(holdfast.RestartOptions{From: 2})   // the dropped signal does not return
		s.must(nudge.Submit(s.c, "r", "yes"))
		s.wantResult("shipped")
		s.wantNotes("check reserve book release release reserve book ship")
		s.restart(holdfast.RestartOptions{From: 5})
	})
}

func TestRestartOfACancelledRunIsRefusedAndThatOfATerminatedOneIsNot(t *testing.T) {
	runSaga(t, approval, func(s saga) {
		s.must(restarted.Terminate(s.c.WithReason("stuck"), "r"))
		s.must(restartAfterCrashes(s.c.WithReason("mended"), "r", holdfast.RestartOptions{From: 4}))
		s.must(restarted.Cancel(s.c.WithReason("not wanted"), "r"))
		s.wantRefused(4, 2, "may have undone step 2")
		runs, err := restarted.Runs(s.c, "r")
		var got strings.Builder
		for _, run := range runs {
			fmt.Fprintln(&got, run.Count, run.Status, run.Restart.From, run.RestartedBy.Reason+run.TerminatedBy.Reason, run.CancelledBy.Reason)
		}
		if want := "1 terminated 0 stuck \n2 cancelled 4 mended not wanted\n"; got.String() != want {
			s.w.Fatalf("got %q, %v; want %q", got.String(), err, want)
		}
	})
}

func TestCompensationMayUndoAllStepsThatWereOpenTogether(t *testing.T) {
	runSaga(t, func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
		_ = note("check")(ctx)
		_, _ = holdfast.All(ctx, noteDown.Start(ctx, "a", ""), noteDown.Start(ctx, "b", ""))
		ctx.Cleanup(func(ctx *holdfast.WorkflowContext) error {
			_, err := holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (int, error) { return 0, note("tidy")(ctx) }).Await(ctx)
			return err
		})
		return "", note("work")(ctx)
	}, func(s saga) {
		s.wantRefused(3, 2, "may have undone step 2")
		s.restart(holdfast.RestartOptions{From: 2})
		s.wantNotes("check work tidy work tidy")
	})
}

func TestRestartAtAFailedCompensationSkipsThoseThatSucceeded(t *testing.T) {
	runSaga(t, func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
		began := ctx.Now()
		ctx.Cleanup(note("tidy"))
		ctx.OnFailure(note("release"))
		_ = note("reserve")(ctx)
		ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
			down := ctx.Now().Sub(began) < 10*time.Hour
			if _, err := holdfast.Step(ctx, "bank", func(context.Context) (int, error) {
				if down {
					return 0, errFirst
				}
				return 0, nil
			}); err != nil {
				return err
			}
			return note("refund")(ctx)
		})
		ctx.OnFailure(note("unbook"))
		return "", errFirst
	}, func(s saga) {
		s.wantNotes("reserve unbook release tidy")
		s.wantRefused(2, 1, "step 2 has succeeded")
		s.restart(holdfast.RestartOptions{From: 3}) // it fails again
		s.w.Sleep(s.c, 10*time.Hour)
		s.restart(holdfast.RestartOptions{From: 3})
		s.wantNotes("reserve unbook release tidy refund")
	})
}

func TestRestartIsRefusedWhileACompensationMayBeRunning(t *testing.T) {
	runSaga(t, func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
		ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
			_, err := hopeless.Call(ctx, holdfast.None)
			return err
		})
		_, _ = note("reserve")(ctx), note("book")(ctx)
		return "", errFirst
	}, func(s saga) {
		s.wantRefused(2, 1, "may have undone step 1")
		s.wantRefused(3, 1, "may still be running")
		s.must(restarted.Terminate(s.c, "r"))
		s.wantRefused(3, 1, "may still be running")
	})
}

func TestRestartDropsSignalsThatCameEarlyAndWereReceivedLate(t *testing.T) {
	runSaga(t, func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
		_ = ctx.Sleep(10 * time.Hour)
		first, _ := nudge.Receive(ctx).Await(ctx)
		_ = note("between")(ctx)
		signal := nudge.Receive(ctx)
		second, err := signal.Await(ctx)
		return first + " " + second + " " + signal.Origin().Reason, err
	}, func(s saga) {
		s.must(nudge.Submit(s.c, "r", "right"))
		s.must(nudge.Submit(s.c.WithReason("by mistake"), "r", "wrong"))
		s.wantResult("right wrong by mistake")
		s.restart(holdfast.RestartOptions{From: 2})
		s.wantResult("right wrong by mistake")
		s.restart(holdfast.RestartOptions{From: 2, DropSignals: true})
		s.restart(holdfast.RestartOptions{From: 1}) // the dropped signal does not return
		s.must(nudge.Submit(s.c.WithReason("checked"), "r", "better"))
		s.wantResult("right better checked")
	})
}

func TestSignalKeepsItsSenderAcrossTail(t *testing.T) {
	runSaga(t, func(ctx *holdfast.WorkflowContext, round int) (string, error) {
		switch round {
		case 0:
			_, _ = restarted.Call(ctx, "sender", 2)
			_ = ctx.Sleep(time.Hour)
			return restarted.Tail(ctx, ctx.ID(), 1)
		case 1:
			signal := nudge.Receive(ctx)
			_, err := signal.Await(ctx)
			return signal.Origin().Sender.Key, err
		}
		nudge.Send(ctx, "r", "")
		return "", nil
	}, func(s saga) { s.wantResult("sender") })
}

// family has a child and a grandchild, which takes three hours to compensate.
func family(ctx *holdfast.WorkflowContext, generation int) (string, error) {
	if generation < 2 {
		policy := holdfast.OnParentClose(holdfast.WaitForChild)
		child := restarted.Start(ctx, ctx.ID()+"+", generation+1, policy)
		ctx.Timer(1000 * time.Hour)
		nudge.Send(ctx, ctx.ID()+"+", "hello")
		_, _ = nudge.Receive(ctx).Await(ctx)
		return child.Await(ctx)
	}
	ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
		return errors.Join(ctx.Sleep(3*time.Hour), note("release")(ctx))
	})
	_ = note("reserve")(ctx)
	hello, _ := nudge.Receive(ctx).Await(ctx)
	return hello, ctx.Sleep(20 * time.Hour)
}

func TestRestartStartsTheChildrenThatItCancelsAnewAfterTheirCompensations(t *testing.T) {
	runSaga(t, family, func(s saga) {
		s.restart(holdfast.RestartOptions{From: 1})
		s.must(nudge.Submit(s.c, "r", ""))
		s.wantResult("hello")
		s.wantNotes("reserve release reserve")
	})
}

func TestRestartDoesNotKeepAChildThatWasCancelledWithTheRun(t *testing.T) {
	runSaga(t, family, func(s saga) {
		s.must(restarted.Cancel(s.c, "r"))
		_, _ = restarted.Result(s.c, "r")
		s.wantRefused(2, 1, "child in step 1 was cancelled")
		s.restart(holdfast.RestartOptions{From: 1, RestartChildren: true})
		s.must(nudge.Submit(s.c, "r", ""))
		s.wantResult("hello")
		s.wantNotes("reserve release reserve")
	})
}
