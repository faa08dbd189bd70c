//go:build integration

package scenarios

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a stop ends the work of its scope and nothing else, and all that follows can rely on that.
// Method: runs on a real server in virtual time, whose activities note when they begin and end.

// stopAtWord starts work in a scope, stops that at the first signal, and ends at the second one.
func stopAtWord(start func(scope *holdfast.WorkflowContext) *holdfast.Future[string]) scopedFunction {
	return func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
		scope, stop := ctx.WithCancel()
		work := start(scope)
		_, _ = scopedWord.Receive(ctx).Await(ctx) // no test cancels the run
		stop()
		result := textOrCode(work.Await(ctx))
		_, err := scopedWord.Receive(ctx).Await(ctx)
		return result, err
	}
}

func toiling(in toil) func(*holdfast.WorkflowContext) *holdfast.Future[string] {
	return func(scope *holdfast.WorkflowContext) *holdfast.Future[string] { return scopedToil.Start(scope, in) }
}

func (s *scopeSite) wordAt(seconds float64) {
	s.until(seconds)
	s.must(scopedWord.Submit(s.client, "x", fmt.Sprint(seconds)))
	s.until(seconds + 0.1)
}

func TestStopEndsAnActivityInEachOfItsStates(t *testing.T) {
	for name, c := range map[string]struct {
		work                 toil
		notes, steps, result string
	}{
		"running":  {toil{Name: "a", Takes: time.Minute}, "a begins at 0s; a is interrupted at 3s", "activity cancelled; cancel step 1", "cancelled"},
		"retrying": {toil{Name: "a", Flaky: true}, "a begins at 0s; a begins at 2s", "activity cancelled; cancel step 1", "cancelled"},
		"deaf":     {toil{Name: "a", Takes: 9 * time.Second, Deaf: true}, "a begins at 0s; a ends at 9s", "activity cancelled; cancel step 1", "cancelled"},
		"complete": {toil{Name: "a"}, "a begins at 0s", "activity", "a"},
	} {
		t.Run(name, func(t *testing.T) {
			onScopeSite(t, func(s *scopeSite) {
				s.run(stopAtWord(toiling(c.work)))
				s.wordAt(3)
				s.wantSteps(c.steps)
				s.wordAt(100)
				s.wantResult(c.result)
				s.wantSteps(c.steps)
				s.wantNotes(c.notes)
				if e := s.page().Steps[0].Outcome.Error; c.work.Deaf && !strings.Contains(e.Message, "succeeded all the same") {
					s.t.Errorf("got %q, want the late success in it", e.Message)
				}
			})
		})
	}
}

func TestStoppedActivityBeginsNoAttemptAfterACrash(t *testing.T) {
	onScopeSite(t, func(s *scopeSite) {
		fn := stopAtWord(toiling(toil{Name: "a", Takes: 10 * time.Minute, Deaf: true}))
		s.run(fn)
		s.wordAt(3)
		s.store.Crash()
		s.serve(scopedFlow.Handle(fn))
		s.until(100)
		if _, body := s.request("GET /v1/waiting", ""); strings.Contains(body, "toil") {
			s.t.Errorf("got %s, want the activity to have ended", body)
		}
		s.wordAt(101)
		s.wantResult("cancelled")
		s.wantNotes("a begins at 0s")
	})
}

func TestStepsThatStartAndStopInOneTurnLeaveNothing(t *testing.T) {
	onScopeSite(t, func(s *scopeSite) {
		var ref holdfast.PromiseRef[bool]
		s.run(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
			scope, stop := ctx.WithCancel()
			inner, _ := scope.WithTimeout(time.Minute)
			scopedToil.Start(scope, toil{Name: "a"})
			ctx.Timer(time.Hour)
			ref = holdfast.NewPromise[bool](inner).Ref()
			stop()
			return scopedWord.Receive(ctx).Await(ctx)
		})
		s.until(100)
		s.wantSteps("timer cancelled; activity cancelled; timer pending; promise cancelled; cancel steps 1-2, 4")
		s.wantNotes("")
		if _, body := s.request("GET "+scopedPath+"/history", ""); strings.Contains(body, `"kind":"outcome","step":1`) {
			s.t.Errorf("the stopped timer has fired: %s", body)
		}
		if err := ref.Resolve(s.client, true); !errors.Is(err, holdfast.ErrConflict) {
			s.t.Errorf("got %v, want a conflict", err)
		}
	})
}

func TestLateAnswerToAPromiseIsAConflict(t *testing.T) {
	onScopeSite(t, func(s *scopeSite) {
		s.run(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
			scope, stop := ctx.WithTimeout(time.Hour)
			defer stop()
			result := textOrCode(holdfast.NewPromise[bool](scope).Await(scope))
			return result, ctx.Sleep(time.Minute)
		})
		s.until(1)
		id := s.page().Steps[1].Pending.Promise
		s.until(3601)
		s.wantSteps("timer; promise cancelled; cancel step 2 after a timeout; timer pending")
		if status, body := s.request("POST /v1/promises/"+id+"/resolve", "true"); status != http.StatusConflict || !strings.Contains(body, "is closed") {
			s.t.Errorf("got %d %s, want 409 and the reason", status, body)
		}
		if _, body := s.request("GET "+scopedPath, ""); strings.Contains(body, id) {
			s.t.Errorf("got %s, want no open promise", body)
		}
		s.wantResult("deadline_exceeded")
	})
}

func TestCompensationWaitsForTheAttemptOfAStoppedScope(t *testing.T) {
	for name, c := range map[string]struct {
		takes time.Duration
		notes string
	}{
		"that returns":  {20 * time.Second, "charge begins at 0s; log begins at 5s; charge ends at 20s; refund begins at 20s"},
		"within bounds": {time.Hour, "charge begins at 0s; log begins at 5s; refund begins at 35s"},
	} {
		t.Run(name, func(t *testing.T) {
			onScopeSite(t, func(s *scopeSite) {
				s.run(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
					scope, stop := ctx.WithTimeout(5 * time.Second)
					defer stop()
					scope.OnFailure(func(ctx *holdfast.WorkflowContext) error {
						_, err := scopedToil.Call(ctx, toil{Name: "refund"})
						return err
					})
					_, late := scopedToil.Call(scope, toil{Name: "charge", Takes: c.takes, Deaf: true})
					_, err := scopedToil.Call(ctx, toil{Name: "log"})
					return "", errors.Join(late, err)
				})
				s.wantResult("deadline_exceeded")
				s.wantNotes(c.notes)
			})
		})
	}
}

func TestRunKeepsItsLocksUntilAStoppedAttemptHasReturned(t *testing.T) {
	onScopeSite(t, func(s *scopeSite) {
		desks := holdfast.NewEntity[int]("desk")
		s.serve(desks.Options(holdfast.EntityOptions[int]{}), scopedFlow.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
			scope, _ := ctx.WithTimeout(5 * time.Second)
			scopedToil.Start(scope, toil{Name: "a", Takes: 20 * time.Second, Deaf: true})
			return "done", nil
		}).Locks(func(holdfast.Void) []holdfast.Ref { return []holdfast.Ref{desks.Ref("d")} }))
		s.submit()
		s.wantResult("done")
		s.note("the run ends")
		s.wantNotes("a begins at 0s; a ends at 20s; the run ends at 20s")
	})
}

func TestStopCancelsChildrenButNoAbandonedOne(t *testing.T) {
	onScopeSite(t, func(s *scopeSite) {
		napper := holdfast.NewWorkflow[holdfast.Void, string]("napper")
		s.run(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
			scope, stop := ctx.WithTimeout(time.Second)
			defer stop()
			own := napper.Start(scope, "own", holdfast.None)
			free := napper.Start(scope, "free", holdfast.None, holdfast.OnParentClose(holdfast.AbandonChild))
			return fmt.Sprintln(textOrCode(own.Await(scope)), textOrCode(own.Await(ctx)), textOrCode(free.Await(ctx))), nil
		}, napper.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
			return "rested", ctx.Sleep(time.Minute)
		}))
		s.wantResult("deadline_exceeded cancelled rested\n")
		s.wantSteps("timer; child cancelled; child; cancel step 2 after a timeout")
	})
}

func TestWithoutCancelOutlastsTheScopeAndTheCancellation(t *testing.T) {
	onScopeSite(t, func(s *scopeSite) {
		s.run(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
			scope, stop := ctx.WithTimeout(time.Second)
			defer stop()
			safe := scope.WithoutCancel()
			kept := textOrCode(scopedToil.Call(safe, toil{Name: "a", Takes: 5 * time.Second}))
			limited, release := safe.WithTimeout(time.Second)
			defer release()
			return fmt.Sprintln(kept, textOrCode("", scope.Sleep(time.Second)), textOrCode("", limited.Sleep(time.Hour))), nil
		})
		s.until(2)
		s.must(scopedFlow.Cancel(s.client, "x"))
		s.wantResult("a cancelled deadline_exceeded\n")
	})
}

func TestCodeThatDropsAStopIsParked(t *testing.T) {
	onScopeSite(t, func(s *scopeSite) {
		work := toil{Name: "a", Takes: time.Minute}
		s.run(stopAtWord(toiling(work)))
		s.wordAt(3)
		s.serve(scopedFlow.Handle(stopAtWord(func(scope *holdfast.WorkflowContext) *holdfast.Future[string] {
			return scopedToil.Start(scope.WithoutCancel(), work)
		})))
		s.wordAt(10)
		if got := s.steps(); !strings.Contains(got, "step 2 was recorded as cancellation step 1") {
			s.t.Errorf("got %s, want the run to be parked for its stop", got)
		}
	})
}

func TestRestartKeepsAStoppedActivityOnlyByForce(t *testing.T) {
	for name, from := range map[string]uint64{"before the stop": 2, "after the stop": 3, "at the failed step": holdfast.FailedStep} {
		t.Run(name, func(t *testing.T) {
			onScopeSite(t, func(s *scopeSite) {
				version := func(fails bool) scopedFunction {
					return func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
						scope, stop := ctx.WithCancel()
						work := scopedToil.Start(scope, toil{Name: "a", Takes: time.Hour, Deaf: true})
						_, _ = scopedWord.Receive(ctx).Await(ctx) // the run is not cancelled
						stop()
						_, err := scopedToil.Call(ctx, toil{Name: "b", Fails: fails})
						return textOrCode(work.Await(ctx)), err
					}
				}
				s.run(version(true))
				s.wordAt(1)
				s.wantResult("denied")
				s.serve(scopedFlow.Handle(version(false)))
				if err := scopedFlow.RestartFrom(s.client, "x", from); !errors.Is(err, holdfast.ErrConflict) || !strings.Contains(err.Error(), "step 1 (activity toil) was stopped") {
					s.t.Errorf("got %v, want a conflict that names the activity", err)
				}
				s.must(scopedFlow.RestartWith(s.client, "x", holdfast.RestartOptions{From: from, Force: true}))
				s.wantResult("cancelled")
				s.wantNotes("a begins at 0s; b begins at 1s; b begins at 1s")
			})
		})
	}
}

func TestRestartFromTheFailedStepGivesATimeoutNewTime(t *testing.T) {
	onScopeSite(t, func(s *scopeSite) {
		s.run(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
			if _, err := scopedToil.Call(ctx, toil{Name: "a"}); err != nil {
				return "", err
			}
			scope, stop := ctx.WithTimeout(time.Minute)
			defer stop()
			return scopedWord.Receive(scope).Await(scope)
		})
		s.wantResult("deadline_exceeded")
		s.must(scopedFlow.RestartFrom(s.client, "x", holdfast.FailedStep))
		s.wordAt(90)
		s.wantResult("90")
		s.wantNotes("a begins at 0s")
	})
}

func TestRestartFromTheFailedStepBeginsBeforeADeferredStop(t *testing.T) {
	onScopeSite(t, func(s *scopeSite) {
		version := func(mended bool) scopedFunction {
			return func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
				ctx, stop := ctx.WithTimeout(time.Hour)
				defer stop()
				if _, err := scopedToil.Call(ctx, toil{Name: "a"}); err != nil || !mended {
					return "", errors.Join(err, errors.New("a bug"))
				}
				return scopedToil.Call(ctx, toil{Name: "b"})
			}
		}
		s.run(version(false))
		s.wantResult("failed")
		s.serve(scopedFlow.Handle(version(true)))
		s.must(scopedFlow.RestartFrom(s.client, "x", holdfast.FailedStep))
		s.wantResult("b")
		s.wantNotes("a begins at 0s; b begins at 0s")
	})
}

// Before msg.FormatFacts no task has carried the stop, and a journal of that time has no outcome of such a task.
func TestStopInAnEarlierFormatEndsItsActivitiesAtOnce(t *testing.T) {
	attempts := 0
	fail := func(context.Context, toil) (string, error) {
		attempts++
		return "", errors.New("the partner is down")
	}
	p := newPlant(t, 0, scopedToil.Handle(fail), scopedFlow.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
		scope, stop := ctx.WithCancel()
		retried := scopedToil.Start(scope, toil{}, holdfast.Retry{First: time.Minute})
		if err := ctx.Sleep(time.Second); err != nil {
			return "", err
		}
		scopedToil.Start(scope, toil{})
		stop()
		return textOrCode(retried.Await(ctx)), ctx.Sleep(time.Hour)
	}))
	p.marked = true
	reply := p.request(ask(msg.OperationCall, scopedFlow.Ref("x"), msg.HandlerRun, ""))
	if got := string(reply.Payload.Body); got != `"cancelled"` || attempts != 1 {
		t.Errorf("got %s and %v after %d attempts, want a cancellation after one", got, reply.Err, attempts)
	}
	for _, item := range p.log {
		record, err := msg.DecodeRecord(item)
		if err != nil {
			t.Fatal(err)
		}
		for _, task := range record.Tasks {
			if task.StoppedAt != 0 {
				t.Errorf("the task of step %d carries the stop", task.Step)
			}
		}
	}
}

func TestLabelsAreShownAndNotCompared(t *testing.T) {
	onScopeSite(t, func(s *scopeSite) {
		version := func(label string) scopedFunction {
			return func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
				long := ctx.WithLabel(strings.Repeat("ä", 200))
				scopedToil.Send(long, toil{Name: "a"})
				scopedToil.Start(long.WithLabel(""), toil{Name: "b"})
				scopedToil.Start(ctx.WithLabel("bad \xff"), toil{Name: "c"}, holdfast.Local())
				return holdfast.NewPromise[string](ctx.WithLabel(label)).Await(ctx)
			}
		}
		const label = "Refund <b>40</b> EUR"
		s.run(version(label))
		s.until(1)
		s.serve(scopedFlow.Handle(version("another text")))
		steps := s.page().Steps
		for n, want := range []string{strings.Repeat("ä", 126) + "…", "", "bad \uFFFD", label} {
			if got := steps[n].Label; got != want {
				s.t.Errorf("step %d: got the label %q, want %q", n+1, got, want)
			}
		}
		for _, path := range []string{"", "/history"} {
			if _, body := s.request("GET "+scopedPath+path, ""); !strings.Contains(body, `"label":"Refund `) {
				s.t.Errorf("%q: got %s, want the label", path, body)
			}
		}
		s.must(holdfast.PromiseRef[string]{ID: steps[3].Pending.Promise}.Resolve(s.client, "approved"))
		s.wantResult("approved")
	})
}
