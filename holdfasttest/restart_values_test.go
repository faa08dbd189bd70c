//go:build integration

package holdfasttest_test

// These tests check what a step gets and does when a restart repeats it beside other strands, or after a compensation.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

var forced = holdfast.RestartOptions{From: holdfast.FailedStep, Force: true}

// failWith is a step that fails with a token in its error.
func failWith(ctx *holdfast.WorkflowContext, token string) error {
	_, err := holdfast.Step(ctx, "pay", func(context.Context) (int, error) { return 0, errFirst.Withf("token %s", token) })
	return err
}

// wantSameFailure restarts the failed run twice, and compares each error with the one before.
func (s saga) wantSameFailure(o holdfast.RestartOptions, same bool) {
	for range 2 {
		_, before := restarted.Result(s.c, "r")
		s.restart(o)
		_, after := restarted.Result(s.c, "r")
		if !errors.Is(before, errFirst) || !errors.Is(after, errFirst) || (before.Error() == after.Error()) != same {
			s.w.Fatalf("got %v, and after the restart %v; want equal tokens: %t", before, after, same)
		}
	}
}

func TestRestartKeepsTheValuesOfEachStrand(t *testing.T) {
	runSaga(t, func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
		strand := func(wait time.Duration) *holdfast.Future[int] {
			return holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (int, error) {
				if wait > 0 {
					_ = ctx.Sleep(wait)
				}
				return 0, failWith(ctx, fmt.Sprint(ctx.NewID(), ctx.Rand().Uint64()))
			})
		}
		late, early := strand(time.Minute), strand(0)
		_, first := late.Await(ctx)
		_, second := early.Await(ctx)
		return "", errFirst.Withf("%v, %v", first, second)
	}, func(s saga) { s.wantSameFailure(holdfast.RestartOptions{From: 2}, true) })
}

func TestRestartKeepsAValueAcrossTheStepOfAnotherStrand(t *testing.T) {
	runSaga(t, func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
		holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (int, error) { return 0, note("other")(ctx) })
		token := ctx.NewID()
		_ = ctx.Sleep(time.Minute)
		return "", failWith(ctx, token)
	}, func(s saga) { s.wantSameFailure(holdfast.RestartOptions{From: 1}, true) })
}

func TestRestartKeepsAValueWithItsSelectedFuture(t *testing.T) {
	runSaga(t, func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
		timers := []holdfast.Awaitable{ctx.Timer(20 * time.Minute), ctx.Timer(10 * time.Minute)}
		names := []string{"late", "early"}
		_ = note("begin")(ctx)
		var failures []string
		for len(timers) > 0 {
			chosen, err := holdfast.Select(ctx, timers...)
			if err != nil {
				return "", err
			}
			n := slices.Index(timers, chosen)
			failures = append(failures, fmt.Sprint(names[n], failWith(ctx, ctx.NewID())))
			timers, names = slices.Delete(timers, n, n+1), slices.Delete(names, n, n+1)
		}
		slices.Sort(failures)
		return "", errFirst.Withf("%v", failures)
	}, func(s saga) { s.wantSameFailure(holdfast.RestartOptions{From: 3}, true) })
}

func TestRestartRenewsATokenThatACompensationMayHaveVoided(t *testing.T) {
	for _, wait := range []time.Duration{0, time.Minute} {
		runSaga(t, func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
			token := ctx.NewID()
			if wait > 0 {
				_ = ctx.Sleep(wait)
			}
			ctx.OnFailure(note("refund " + token))
			return "", failWith(ctx, token)
		}, func(s saga) { s.wantSameFailure(fromFailed, false) })
	}
}

func TestRestartIsRefusedIfAKeptStepMayHaveSeenAVoidedToken(t *testing.T) {
	for first, wait := range []time.Duration{0, time.Minute} {
		runSaga(t, func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
			token := ctx.NewID()
			if wait > 0 {
				_ = ctx.Sleep(wait)
			}
			_ = note("prepare")(ctx)
			_ = note("reserve")(ctx)
			ctx.OnFailure(note("void " + token))
			return "", failWith(ctx, token)
		}, func(s saga) {
			prepare := uint64(first + 1)
			if err := restarted.RestartWith(s.c, "r", forced); !errors.Is(err, holdfast.ErrConflict) {
				s.w.Fatalf("forced from the failed step: got %v, want a conflict", err)
			}
			s.wantRefused(prepare+1, prepare, "may have voided an id")
			s.wantSameFailure(holdfast.RestartOptions{From: prepare + 1, Force: true}, true)
			s.wantSameFailure(holdfast.RestartOptions{From: prepare}, false)
		})
	}
}

func TestRestartKeepsATokenThatIsNewerThanAllCompensations(t *testing.T) {
	runSaga(t, func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
		_ = note("reserve")(ctx)
		ctx.OnFailure(note("release"))
		return "", failWith(ctx, ctx.NewID())
	}, func(s saga) { s.wantSameFailure(forced, true) })
}

func TestRestartRepeatsACompletedChildOnlyIfItWasUndone(t *testing.T) {
	const parent, earlier, child, grandchild = 0, 1, 2, 3
	body := func(ctx *holdfast.WorkflowContext, role int) (string, error) {
		switch role {
		case earlier:
			return "", note("check")(ctx)
		case child:
			return restarted.Call(ctx, "grandchild", grandchild)
		case grandchild:
			return "", note("do")(ctx)
		}
		_, _ = restarted.Call(ctx, "earlier", earlier)
		_, _ = restarted.Call(ctx, "child", child)
		ctx.OnFailure(note("undo"))
		_, _ = restarted.Call(ctx, "child", child) // it only gets the result
		return "", failWith(ctx, "")
	}
	runRestarts(t, restarted.Handle(body), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		s := saga{w, c}
		_, err := restarted.Submit(c, "r", parent)
		s.must(err)
		s.restart(forced)
		s.wantNotes("check do undo do undo")
		s.restart(holdfast.RestartOptions{})
		s.wantNotes("check do undo do undo do undo")
		s.must(restarted.RestartWith(c, "grandchild", holdfast.RestartOptions{Force: true}))
		s.restart(forced) // an operator has done the work again
		s.wantNotes("check do undo do undo do undo do undo")
	})
}

func TestRestartRenewsATokenThatAnEarlierCompensationHasSent(t *testing.T) {
	runSaga(t, func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
		var token string
		_ = note("reserve")(ctx)
		ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error { return note("void " + token)(ctx) })
		token = ctx.NewID()
		return "", failWith(ctx, token)
	}, func(s saga) { s.wantSameFailure(forced, false) })
}

func TestRestartRenewsATokenIfALocalStepHadNothingElseToUndo(t *testing.T) {
	runSaga(t, func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
		var token string
		ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
			_, err := holdfast.Step(ctx, "void", func(context.Context) (int, error) { return len(token), nil })
			return err
		})
		token = ctx.NewID()
		return "", failWith(ctx, token)
	}, func(s saga) {
		for range 2 {
			_, before := restarted.Result(s.c, "r")
			// After a crash in the step, the restart needs force, and keeps the token so that the partner recognises the repeat.
			interrupted := restarted.RestartWith(s.c, "r", fromFailed) != nil
			if interrupted {
				// A refusal is not stored, so a late copy of that request would restart the run once more after a forced restart.
				s.w.Sleep(s.c, time.Hour)
				s.must(restarted.RestartWith(s.c, "r", holdfast.RestartOptions{From: holdfast.FailedStep, Force: true}))
			}
			if _, after := restarted.Result(s.c, "r"); !errors.Is(after, errFirst) || (before.Error() == after.Error()) != interrupted {
				s.w.Fatalf("got %v, and after the restart %v; want equal tokens: %t", before, after, interrupted)
			}
		}
	})
}

func TestRestartTakesNoReadForAnUndoneStep(t *testing.T) {
	read := func(ctx *holdfast.WorkflowContext) { _, _ = readNotes.Call(ctx, "saga", holdfast.None) }
	t.Run("nothing precedes it", func(t *testing.T) {
		runSaga(t, func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
			read(ctx)
			ctx.OnFailure(note("refund"))
			return "", failWith(ctx, "")
		}, func(s saga) {
			s.restart(fromFailed)
			s.wantRestartedFrom(2)
		})
	})
	t.Run("a voided token precedes it", func(t *testing.T) {
		runSaga(t, func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
			token := ctx.NewID()
			read(ctx)
			ctx.OnFailure(note("void " + token))
			return "", failWith(ctx, token)
		}, func(s saga) { s.wantSameFailure(fromFailed, false) })
	})
	t.Run("the undone step precedes it", func(t *testing.T) {
		runSaga(t, func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
			_ = note("reserve")(ctx)
			read(ctx)
			ctx.OnFailure(note("release"))
			return "", failWith(ctx, "")
		}, func(s saga) {
			s.wantRefused(2, 1, "may have undone step 1")
			s.restart(forced)
			s.wantNotes("reserve release reserve release")
		})
	})
}

func TestRestartRepeatsAnUndoneGrandchildUnderAGeneratedID(t *testing.T) {
	const named, generated, grandchild, bystander = 1, 2, 3, 4
	for _, first := range []int{generated, named} {
		body := func(ctx *holdfast.WorkflowContext, role int) (string, error) {
			switch role {
			case named:
				return restarted.Call(ctx, "", generated)
			case generated:
				_, _ = restarted.Call(ctx, "bystander", bystander) // it only gets the result
				return restarted.Call(ctx, "grandchild", grandchild)
			case grandchild:
				return "", note("do")(ctx)
			case bystander:
				return "", note("check")(ctx)
			}
			_, _ = restarted.Call(ctx, "bystander", bystander)
			_, _ = restarted.Call(ctx, map[int]string{named: "child"}[first], first)
			ctx.OnFailure(note("undo"))
			return "", failWith(ctx, "")
		}
		runSaga(t, body, func(s saga) {
			s.restart(forced)
			s.wantNotes("check do undo do undo")
			s.restart(holdfast.RestartOptions{})
			s.wantNotes("check do undo do undo do undo")
		})
	}
}

func TestHeartbeatDetailWithARenamedFieldStartsOver(t *testing.T) {
	type stored struct{ Done, Sum int }
	type renamed struct{ Done, Total int }
	type fewer struct{ Done int }
	type more struct{ Done, Sum, Rest int }
	type mistyped struct {
		Done int
		Sum  string
	}
	wantNotesOnce(t, "[1] []", func(ctx context.Context, write func(string, int) error) error {
		if holdfast.AttemptFrom(ctx).Number == 1 {
			return errors.Join(holdfast.Heartbeat(ctx, stored{5, 500}), errInterrupted)
		}
		got := fmt.Sprintln(holdfast.HeartbeatDetail[renamed](ctx)) + fmt.Sprintln(holdfast.HeartbeatDetail[fewer](ctx)) +
			fmt.Sprintln(holdfast.HeartbeatDetail[more](ctx)) + fmt.Sprintln(holdfast.HeartbeatDetail[mistyped](ctx))
		if want := "{0 0} false\n{5} true\n{5 500 0} true\n{0 } false\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		return write("a", 1)
	}, holdfasttest.Seeds(1))
}
