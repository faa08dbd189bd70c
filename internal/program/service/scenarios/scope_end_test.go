//go:build integration

package scenarios

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: scopes keep their promises while a run compensates or is cancelled. Method: that of scope_test.go.

// detach gives up an attempt after 5 seconds, which returns after 20.
func detach(ctx *holdfast.WorkflowContext) error {
	scope, stop := ctx.WithTimeout(5 * time.Second)
	defer stop()
	_, _ = scopedToil.Call(scope, toil{Name: "detach", Takes: 20 * time.Second, Deaf: true}) // the timeout is expected
	return nil
}

func remove(ctx *holdfast.WorkflowContext) error {
	_, err := scopedToil.Call(ctx, toil{Name: "remove"})
	return err
}

func TestEachCompensationWaitsForTheAttemptsThatWereStoppedBeforeIt(t *testing.T) {
	inner := holdfast.NewWorkflow[holdfast.Void, string]("inner")
	deny := func() (string, error) {
		return "", &holdfast.Error{Code: "denied"}
	}
	child := inner.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
		ctx.OnFailure(detach)
		return deny()
	})
	succeeding := holdfast.NewWorkflow[holdfast.Void, string]("succeeding")
	fallback := succeeding.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) { return "done", detach(ctx) })
	failing := holdfast.NewWorkflow[holdfast.Void, string]("failing")
	target := failing.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
		ctx.OnFailure(remove)
		return deny()
	})
	for name, c := range map[string]struct {
		fn     scopedFunction
		result string
	}{
		"by a compensation": {func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
			ctx.OnFailure(remove)
			ctx.OnFailure(detach)
			return deny()
		}, "denied"},
		"by the compensation of a child": {func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
			ctx.OnFailure(remove)
			return inner.Call(ctx, "y", holdfast.None)
		}, "denied"},
		"by a child that succeeds": {func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
			ctx.OnFailure(remove)
			if _, err := succeeding.Call(ctx, "y", holdfast.None); err != nil {
				return "", err
			}
			return deny()
		}, "denied"},
		"before a tail call": {func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
			if err := detach(ctx); err != nil {
				return "", err
			}
			return failing.Tail(ctx, "y", holdfast.None)
		}, "denied"},
		"by a function that succeeds": {func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
			ctx.Cleanup(remove)
			return "done", detach(ctx)
		}, "done"},
	} {
		t.Run(name, func(t *testing.T) {
			onScopeSite(t, func(s *scopeSite) {
				s.run(c.fn, child, fallback, target)
				s.wantResult(c.result)
				s.wantNotes("detach begins at 0s; detach ends at 20s; remove begins at 20s")
			})
		})
	}
}

func TestClientGetsAResultWithoutTheWaitForAStoppedAttempt(t *testing.T) {
	onScopeSite(t, func(s *scopeSite) {
		s.run(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) { return "done", detach(ctx) })
		s.wantResult("done")
		s.note("the run ends")
		s.wantNotes("detach begins at 0s; the run ends at 5s")
	})
}

func TestEarlierOfATimerAndATimeoutWinsAfterAnOutage(t *testing.T) {
	for sleep, want := range map[time.Duration]string{5 * time.Second: "slept", 20 * time.Second: "deadline_exceeded"} {
		onScopeSite(t, func(s *scopeSite) {
			fn := func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
				scope, stop := ctx.WithTimeout(10 * time.Second)
				defer stop()
				inner, _ := scope.WithCancel()
				result := textOrCode("slept", inner.Sleep(sleep))
				_, err := scopedWord.Receive(ctx).Await(ctx)
				return result, err
			}
			s.run(fn)
			s.until(1)
			s.stop()
			s.until(30)
			s.serve(scopedFlow.Handle(fn))
			s.until(31)
			s.serve(scopedFlow.Handle(fn))
			s.wordAt(32)
			s.wantResult(want)
		})
	}
}

func TestTimeoutEndsAShieldedWaitAfterACancellation(t *testing.T) {
	for name, start := range map[string]func(*holdfast.WorkflowContext) func(*holdfast.WorkflowContext) string{
		"promise": func(scope *holdfast.WorkflowContext) func(*holdfast.WorkflowContext) string {
			promise := holdfast.NewPromise[string](scope)
			return func(ctx *holdfast.WorkflowContext) string { return textOrCode(promise.Await(ctx)) }
		},
		"signal": func(scope *holdfast.WorkflowContext) func(*holdfast.WorkflowContext) string {
			word := scopedWord.Receive(scope)
			return func(ctx *holdfast.WorkflowContext) string { return textOrCode(word.Await(ctx)) }
		},
		"condition": func(scope *holdfast.WorkflowContext) func(*holdfast.WorkflowContext) string {
			never := holdfast.When(scope, func() bool { return false })
			return func(ctx *holdfast.WorkflowContext) string {
				_, err := never.Await(ctx)
				return textOrCode("", err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			onScopeSite(t, func(s *scopeSite) {
				s.run(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
					scope, stop := ctx.WithTimeout(time.Minute)
					defer stop()
					return start(scope)(ctx.WithoutCancel()), nil
				})
				s.until(2)
				s.must(scopedFlow.Cancel(s.client, "x"))
				s.wantResult("deadline_exceeded")
				s.note("the run ends")
				s.wantNotes("the run ends at 1m0s")
			})
		})
	}
}

func TestTimeoutThatBeginsAfterACancellationEndsAShieldedWait(t *testing.T) {
	onScopeSite(t, func(s *scopeSite) {
		s.run(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
			slept := textOrCode("", ctx.Sleep(time.Hour))
			scope, stop := ctx.WithTimeout(time.Minute)
			defer stop()
			first := textOrCode(scopedWord.Receive(scope).Await(ctx.WithoutCancel()))
			second := textOrCode(scopedWord.Receive(scope).Await(ctx.WithoutCancel()))
			return slept + " " + first + " " + second, nil
		})
		s.until(2)
		s.must(scopedFlow.Cancel(s.client, "x"))
		s.wordAt(30)
		s.wantResult("cancelled 30 deadline_exceeded")
	})
}

func TestRestartInsideAScopeRenewsATimeoutThatHasPassed(t *testing.T) {
	for name, c := range map[string]struct {
		at    float64
		stops bool
		notes string
	}{
		"before the deadline":       {50, true, "b begins at 50s; b ends at 55s; the run ends at 1m0s"},
		"after the deadline":        {100, true, "b begins at 1m40s; b ends at 1m45s; the run ends at 2m40s"},
		"after its timer has fired": {100, false, "b begins at 1m40s; b ends at 1m45s; the run ends at 2m40s"},
	} {
		t.Run(name, func(t *testing.T) {
			onScopeSite(t, func(s *scopeSite) {
				version := func(b toil) scopedFunction {
					return func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
						scope, stop := ctx.WithTimeout(time.Minute)
						if c.stops {
							defer stop()
						} else {
							ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error { return ctx.Sleep(70 * time.Second) })
						}
						_, _ = scopedToil.Call(scope, toil{Name: "a"}) // it succeeds
						if _, err := scopedToil.Call(scope, b); err != nil {
							return "", err
						}
						return textOrCode(scopedWord.Receive(scope).Await(scope)), nil
					}
				}
				s.run(version(toil{Name: "b", Fails: true}))
				s.wantResult("denied")
				mended := scopedFlow.Handle(version(toil{Name: "b", Takes: 5 * time.Second}))
				s.serve(mended)
				s.until(c.at)
				s.must(scopedFlow.RestartFrom(s.client, "x", holdfast.FailedStep))
				s.until(c.at + 7)
				s.serve(mended)
				s.wantResult("deadline_exceeded")
				s.note("the run ends")
				s.wantNotes("a begins at 0s; b begins at 0s; " + c.notes)
			})
		})
	}
}

func TestNoAttemptBeginsAfterTheDeadlineOfItsScope(t *testing.T) {
	for name, c := range map[string]struct {
		work   toil
		paused bool
		notes  string
	}{
		"an attempt that a crash has ended": {toil{Name: "a", Takes: time.Hour, Deaf: true}, false, "a begins at 0s"},
		"a retry after a crash":             {toil{Name: "a", Flaky: true}, false, "a begins at 0s"},
		"a retry in a paused run":           {toil{Name: "a", Flaky: true}, true, "a begins at 0s; a begins at 2s; a begins at 4s"},
	} {
		t.Run(name, func(t *testing.T) {
			onScopeSite(t, func(s *scopeSite) {
				fn := func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
					outer, stop := ctx.WithTimeout(5 * time.Second)
					defer stop()
					inner, _ := outer.WithTimeout(time.Hour)
					return scopedToil.Call(inner, c.work)
				}
				s.run(fn)
				s.until(1)
				s.must(scopedFlow.Pause(s.client, "x")) // or the stop would race with the attempt
				if !c.paused {
					s.store.Crash()
					s.stop()
					s.until(20)
					s.serve(scopedFlow.Handle(fn))
				}
				s.until(200)
				s.must(scopedFlow.Resume(s.client, "x"))
				s.wantResult("deadline_exceeded")
				s.wantNotes(c.notes)
			})
		})
	}
}

func TestPermitBeginsNoAttemptAfterTheDeadlineOfItsScope(t *testing.T) {
	onScopeSite(t, func(s *scopeSite) {
		single := holdfast.NewQueue("single")
		queued := holdfast.NewActivity[toil, string]("queued")
		s.run(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
			queued.Start(ctx, toil{Name: "a", Takes: 10 * time.Second})
			scope, stop := ctx.WithTimeout(5 * time.Second)
			defer stop()
			late := textOrCode(queued.Call(scope, toil{Name: "b"}))
			_, err := queued.Call(ctx, toil{Name: "c"})
			return late, err
		}, single.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}), queued.InQueue(single, nil), queued.Handle(s.toil))
		s.until(1)
		s.must(scopedFlow.Pause(s.client, "x"))
		s.until(200)
		s.must(scopedFlow.Resume(s.client, "x"))
		s.wantResult("deadline_exceeded")
		s.wantNotes("a begins at 0s; a ends at 10s; c begins at 3m20s")
	})
}

func TestStoppedScopeKeepsTheOutcomeOfAJoinedRunButDoesNotWaitForIt(t *testing.T) {
	type flow = *holdfast.WorkflowContext
	for name, c := range map[string]struct {
		then          func(ctx flow, joined *holdfast.Future[string]) (string, error)
		result, notes string
	}{
		"the code awaits it": {func(ctx flow, joined *holdfast.Future[string]) (string, error) {
			_, err := joined.Await(ctx)
			return textOrCode("rested", err), nil
		}, "rested", "the run ends at 1m40s"},
		"the function returns": {func(flow, *holdfast.Future[string]) (string, error) { return "done", nil }, "done", "the run ends at 5s"},
		"the function fails": {func(ctx flow, _ *holdfast.Future[string]) (string, error) {
			ctx.OnFailure(remove)
			return "", holdfast.ErrDenied
		}, "denied", "remove begins at 5s; the run ends at 5s"},
		"the run is cancelled": {func(ctx flow, joined *holdfast.Future[string]) (string, error) {
			return joined.Await(ctx.WithoutCancel())
		}, "cancelled", "the run ends at 10s"},
	} {
		for _, locks := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/locks ", locks), func(t *testing.T) {
				onScopeSite(t, func(s *scopeSite) {
					s.serve(endingParts(func(ctx flow, _ holdfast.Void) (string, error) {
						scope, stop := ctx.WithTimeout(5 * time.Second)
						defer stop()
						joined := idler.Start(scope, "y", 100*time.Second, holdfast.OnParentClose(holdfast.WaitForChild))
						_, _ = joined.Await(scope) // the timeout is expected
						return c.then(ctx, joined)
					}, locks)...)
					_, err := idler.Submit(s.client, "y", 100*time.Second)
					s.must(err)
					s.submit()
					if c.result == "cancelled" {
						s.until(10)
						s.must(scopedFlow.Cancel(s.client, "x"))
					}
					s.wantResult(c.result)
					s.note("the run ends")
					s.wantNotes(c.notes)
					_, err = idler.Result(s.client, "y")
					s.must(err)
				})
			})
		}
	}
}
