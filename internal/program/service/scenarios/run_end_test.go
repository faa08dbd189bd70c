//go:build integration

package scenarios

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: the waits of a run whose function has returned can be ended, and hide no failure. Method: that of scope_test.go.

var (
	counters      = holdfast.NewEntity[int]("counter")
	counterRefuse = holdfast.NewUpdate[holdfast.Void, string](counters, "refuse")
	counterPassOn = holdfast.NewUpdate[holdfast.Void, string](counters, "pass")
	counterDawdle = holdfast.NewUpdate[holdfast.Void, string](counters, "dawdle")
	idler         = holdfast.NewWorkflow[time.Duration, string]("idler")
)

// endingParts returns the program of a function, whose run may lock the counter "c".
func endingParts(fn scopedFunction, locks bool) []holdfast.Part {
	binding := scopedFlow.Handle(fn)
	if locks {
		binding.Locks(func(holdfast.Void) []holdfast.Ref { return []holdfast.Ref{counters.Ref("c")} })
	}
	return []holdfast.Part{
		binding,
		counterRefuse.Handle(func(*holdfast.UpdateContext[int], holdfast.Void) (string, error) { return "", holdfast.ErrDenied }),
		counterPassOn.Handle(func(ctx *holdfast.UpdateContext[int], _ holdfast.Void) (string, error) {
			return counterRefuse.Tail(ctx, "other", holdfast.None)
		}),
		counterDawdle.Handle(func(*holdfast.UpdateContext[int], holdfast.Void) (string, error) {
			time.Sleep(2 * time.Second)
			return "", holdfast.ErrDenied
		}),
		idler.Handle(func(ctx *holdfast.WorkflowContext, d time.Duration) (string, error) { return "", ctx.Sleep(d) }),
	}
}

func TestErrorOrCancellationEndsTheWorkForWhichARunKeepsItsLocks(t *testing.T) {
	const retried = "a begins at 0s; a begins at 2s; "
	for name, c := range map[string]struct {
		start func(*holdfast.WorkflowContext)
		notes string
	}{
		"an activity that is retried": {func(ctx *holdfast.WorkflowContext) {
			scopedToil.Start(ctx, toil{Name: "a", Flaky: true})
		}, retried + "the run ends at 3s"},
		"an attempt behind another activity": {func(ctx *holdfast.WorkflowContext) {
			scopedToil.Start(ctx, toil{Name: "a", Flaky: true})
			_ = ctx.Sleep(time.Second) // the run is cancelled later
			scopedToil.Start(ctx, toil{Name: "b", Takes: 7 * time.Second, Deaf: true})
		}, "a begins at 0s; b begins at 1s; a begins at 2s; b ends at 8s; the run ends at 8s"},
		"a strand": {func(ctx *holdfast.WorkflowContext) {
			holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (string, error) {
				return scopedToil.Call(ctx, toil{Name: "a", Flaky: true})
			})
			_ = ctx.Sleep(time.Second) // likewise
		}, retried + "the run ends at 3s"},
		"a child": {func(ctx *holdfast.WorkflowContext) { idler.Start(ctx, "y", 100*time.Hour) }, "the run ends at 3s"},
	} {
		for _, want := range []string{"done", "denied"} {
			t.Run(name+"/"+want, func(t *testing.T) {
				onScopeSite(t, func(s *scopeSite) {
					s.serve(endingParts(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
						failure := ctx.Timer(3 * time.Second)
						if c.start(ctx); want == "done" {
							return want, nil
						}
						_, _ = failure.Await(ctx) // this run is not cancelled
						return "", holdfast.ErrDenied
					}, true)...)
					s.submit()
					if s.until(3); want == "done" {
						s.must(scopedFlow.Cancel(s.client, "x"))
					}
					s.wantResult(want)
					s.note("the run ends")
					s.wantNotes(c.notes)
				})
			})
		}
	}
}

func TestCancellationDuringACleanupEndsTheWorkUnderLocks(t *testing.T) {
	for notes, start := range map[string]func(*holdfast.WorkflowContext){
		"a begins at 0s; a ends at 7s; the run ends at 7s": func(ctx *holdfast.WorkflowContext) {
			scopedToil.Start(ctx, toil{Name: "a", Takes: 7 * time.Second, Deaf: true})
		},
		"a begins at 0s; a begins at 2s; the run ends at 3s": func(ctx *holdfast.WorkflowContext) {
			scopedToil.Start(ctx.WithoutCancel(), toil{Name: "a", Flaky: true})
		},
	} {
		onScopeSite(t, func(s *scopeSite) {
			s.serve(endingParts(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
				ctx.Cleanup(func(ctx *holdfast.WorkflowContext) error { return ctx.Sleep(3 * time.Second) })
				start(ctx)
				return "done", nil
			}, true)...)
			s.submit()
			s.until(1)
			s.must(scopedFlow.Cancel(s.client, "x"))
			s.wantResult("done")
			s.note("the run ends")
			s.wantNotes(notes)
		})
	}
}

func TestCancelledRunLimitsTheWorkThatItsCompensationsLeaveUnderLocks(t *testing.T) {
	type flow = *holdfast.WorkflowContext
	retried := func(ctx flow) {
		scopedToil.Start(ctx, toil{Name: "a", Flaky: true}, holdfast.Retry{First: 20 * time.Second, Factor: 1})
	}
	const stopped = "a begins at 1s; a begins at 21s; the run ends at 31s"
	for name, c := range map[string]struct {
		start func(flow)
		notes string
	}{
		"an activity that is retried": {retried, stopped},
		"an activity that ends in time": {func(ctx flow) {
			scopedToil.Start(ctx, toil{Name: "a", Takes: 20 * time.Second})
		}, "a begins at 1s; a ends at 21s; the run ends at 21s"},
		"a long attempt": {func(ctx flow) {
			scopedToil.Start(ctx, toil{Name: "a", Takes: 100 * time.Hour})
		}, "a begins at 1s; a is interrupted at 31s; the run ends at 31s"},
		"a child": {func(ctx flow) { idler.Start(ctx, "y", 100*time.Hour) }, "the run ends at 31s"},
		"a strand that begins during the wait for a message": {func(ctx flow) {
			counterRefuse.Send(ctx, "c", holdfast.None)
			holdfast.Go(ctx, func(ctx flow) (string, error) {
				retried(ctx)
				return "", nil
			})
		}, stopped},
	} {
		for kind, register := range map[string]func(flow, func(flow) error){"compensation": flow.OnFailure, "cleanup": flow.Cleanup} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				onScopeSite(t, func(s *scopeSite) {
					parts := endingParts(func(ctx flow, _ holdfast.Void) (string, error) {
						register(ctx, func(ctx flow) error {
							c.start(ctx)
							return nil
						})
						return scopedWord.Receive(ctx).Await(ctx)
					}, true)
					s.serve(parts...)
					s.submit()
					s.until(1)
					s.must(scopedFlow.Cancel(s.client, "x"))
					if s.until(5); name == "a child" { // the new server executes the journal
						s.serve(parts...)
					}
					s.wantResult("cancelled")
					s.note("the run ends")
					s.wantNotes(c.notes)
				})
			})
		}
	}
}

// unawaitedCase is a function whose update fails, and the traces that this leaves.
type unawaitedCase struct {
	fn      func(*holdfast.WorkflowContext) error
	locks   bool
	outcome string
}

func unawaitedCases() map[string]unawaitedCase {
	type flow = *holdfast.WorkflowContext
	const letter, counted, neither = "1 letters, 0 counted", "0 letters, 1 counted", "0 letters, 0 counted"
	refuse := func(ctx flow) error {
		counterRefuse.Start(ctx, "c", holdfast.None)
		return nil
	}
	pause := func(ctx flow) error { return ctx.Sleep(time.Second) }
	return map[string]unawaitedCase{
		"for its locks": {refuse, true, letter},
		"for a tail call": {func(ctx flow) error {
			counterPassOn.Start(ctx, "c", holdfast.None)
			return nil
		}, true, letter},
		"for its locks, after a divided turn": {func(ctx flow) error {
			holdfast.Go(ctx, func(flow) (string, error) { return "", nil })
			counterRefuse.Start(ctx, "c", holdfast.None)
			id := ctx.NewID()
			_, err := holdfast.Step(ctx, "note", func(context.Context) (string, error) { return id, nil })
			return err
		}, true, letter},
		"for a cleanup": {func(ctx flow) error {
			ctx.Cleanup(pause)
			return refuse(ctx)
		}, false, letter},
		"for a compensation": {func(ctx flow) error {
			ctx.OnFailure(pause)
			counterRefuse.Start(ctx, "c", holdfast.None)
			return holdfast.ErrConflict
		}, false, counted},
		"for a further cleanup": {func(ctx flow) error {
			ctx.Cleanup(pause)
			ctx.Cleanup(refuse)
			return nil
		}, false, letter},
		"for a child": {func(ctx flow) error {
			idler.Start(ctx, "y", time.Second, holdfast.OnParentClose(holdfast.WaitForChild))
			return refuse(ctx)
		}, false, letter},
		"before a wait": {func(ctx flow) error {
			counterRefuse.Start(ctx, "c", holdfast.None)
			return pause(ctx)
		}, false, letter},
		"before a wait that ends first": {func(ctx flow) error {
			counterDawdle.Start(ctx, "c", holdfast.None)
			return pause(ctx)
		}, false, counted},
		"but not if a compensation reads its error": {func(ctx flow) error {
			started := counterRefuse.Start(ctx, "c", holdfast.None)
			ctx.OnFailure(func(ctx flow) error {
				_, err := started.Await(ctx)
				return err
			})
			return holdfast.ErrConflict
		}, false, neither},
		"but not if a cleanup makes the call and reads its error": {func(ctx flow) error {
			ctx.Cleanup(func(ctx flow) error {
				_, _ = counterRefuse.Call(ctx, "c", holdfast.None)
				return nil
			})
			return nil
		}, true, neither},
	}
}

func TestFailureOfAnUnawaitedUpdateIsADeadLetterOrIsCounted(t *testing.T) {
	for name, c := range unawaitedCases() {
		t.Run(name, func(t *testing.T) {
			onScopeSite(t, func(s *scopeSite) {
				s.serve(endingParts(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) { return "", c.fn(ctx) }, c.locks)...)
				s.submit()
				s.until(60)
				_, letters := s.request("GET /v1/dead-letters", "")
				_, metrics := s.request("GET /metrics", "")
				count := regexp.MustCompile(`(?m)^holdfast_unheard_failures_total\S* (\d+)$`).FindStringSubmatch(metrics)
				if count == nil {
					s.t.Fatalf("got the metrics %s, want the unheard failures", metrics)
				}
				if got := fmt.Sprintf("%d letters, %s counted", strings.Count(letters, `"handler":`), count[1]); got != c.outcome {
					s.t.Errorf("got %s, want %s; the steps are %s", got, c.outcome, s.steps())
				}
			})
		})
	}
}
