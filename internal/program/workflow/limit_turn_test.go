package workflow_test

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
	"github.com/holdfast-io/holdfast/internal/program/workflow/workflowtest"
	"github.com/holdfast-io/holdfast/internal/testkit/seedtest"
)

// Law: user code cannot tell that a turn has ended early. Method: random programs, with limits at
// which a few steps fill a turn.

var localResult = regexp.MustCompile(`local \d+`)

func TestFullTurnsChangeNothingThatCodeSees(t *testing.T) {
	split := 0
	seedtest.Check(t, func(r *seedtest.T) {
		program := drawProgram(r, 2)
		seen := func(bytesMax int, forget bool) (string, int) {
			w := newWorld(t, program, 0)
			w.Choose, w.BytesMax = nil, bytesMax
			if forget {
				w.Before = w.runtime.Evict
			}
			finish := func() {
				for now := w.Now; w.instance.Header.Unfinished && w.instance.Parked == ""; w.Now = now {
					w.Now += 1000
					w.Deliver(w.instance, 0)
				}
			}
			if w.live(finish); w.instance.Header.Status != msg.WorkflowCompleted {
				r.Fatalf("it has not ended: %v", w.instance)
			}
			return localResult.ReplaceAllString(string(w.instance.Header.Output.Body), "local"), len(w.instance.Journal)
		}
		want, whole := seen(0, false)
		got, parts := seen(seedtest.In(r, 100, 2000), r.Bool())
		if split += parts - whole; got != want {
			r.Fatalf("with a limit:\n%s\nwithout:\n%s", got, want)
		}
	})
	if split == 0 {
		t.Error("no turn has ended early")
	}
}

func local(x *workflow.Context, bytes int) *msg.Error {
	_, err := x.Local("render", msg.Payload{}, &workflow.Options{}, func(context.Context, msg.Payload) workflow.Verdict {
		return workflow.Verdict{Output: text(strings.Repeat("x", bytes))}
	})
	return err
}

func TestCodeMayChangeWhereATurnHasEndedEarly(t *testing.T) {
	patch := strings.Repeat("p", 300)
	for name, c := range map[string]struct{ before, after bool }{"a patch is removed": {true, false}, "a patch is added": {false, true}} {
		t.Run(name, func(t *testing.T) {
			patched := c.before
			s := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
				for range 3 {
					if err := local(x, 100); err != nil {
						return "", err
					}
					if patched {
						x.Patch(patch)
					}
				}
				return get(x, activity(x, "done")), nil
			})
			e := s.engine()
			e.BytesMax = 1000
			i := e.Start("w", "1", "")
			if e.Deliver(i, 1); !i.Header.Unfinished {
				t.Fatalf("got %v, want an unfinished turn", i)
			}
			patched, e.Before = c.after, s.runtime.Evict
			e.Run()
			ended(t, i, "DONE")
		})
	}
}

// compensated returns a workflow with a compensation and a clean-up, whose result has a size.
func compensated(t *testing.T, bytes int) (*served, *workflowtest.Engine, *workflowtest.Instance) {
	s := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
		x.OnFailure(func(x *workflow.Context) *msg.Error { return x.Await(activity(x, "undo")) })
		x.Cleanup(func(x *workflow.Context) *msg.Error { return x.Await(call(x, "clean")) })
		return strings.Repeat("x", bytes), nil
	})
	e := s.engine()
	e.Before = s.runtime.Evict
	return s, e, e.Start("w", "1", "")
}

func TestResultThatIsTooLargeRunsTheCompensations(t *testing.T) {
	for name, c := range map[string]struct {
		first int // the limit of the first turn
		steps []string
	}{
		"before the clean-up":                          {1000, []string{"result too large", "upper", "entity/e do"}},
		"after a clean-up that was recorded unchecked": {0, []string{"entity/e do", "result too large", "upper"}},
	} {
		t.Run(name, func(t *testing.T) {
			s, e, i := compensated(t, 1001)
			e.BytesMax = c.first
			e.Deliver(i, 1)
			e.BytesMax = 1000
			e.Run()
			ended(t, i, "payload_too_large: the result of w/1 has 1001 bytes, the limit is 1000: store the data elsewhere, and pass a reference")
			if got := i.Journal.Steps(); !slices.Equal(got, c.steps) {
				t.Errorf("got steps %q, want %q", got, c.steps)
			}
			e.BytesMax = 0
			if err := e.Check(i, s); err != nil {
				t.Errorf("without a limit, the journal does not fit: %v", err)
			}
		})
	}
}

func TestResultAtTheLimitIsKept(t *testing.T) {
	_, e, i := compensated(t, 1000)
	e.BytesMax = 1000
	e.Run()
	ended(t, i, strings.Repeat("x", 1000))
}

func TestLocalStepWithTooLargeAResultFails(t *testing.T) {
	e := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) { return "", local(x, 1001) }).engine()
	e.BytesMax = 1000
	i := e.Start("w", "1", "")
	e.Run()
	ended(t, i, "payload_too_large: the result of step render has 1001 bytes, the limit is 1000: store the data elsewhere, and pass a reference")
}

func TestWideRunStartsItsStepsInSmallTurns(t *testing.T) {
	const steps, turnSteps = 5000, 1024
	for name, step := range map[string]func(*workflow.Context){
		"timers": func(x *workflow.Context) { in(x, time.Hour) },
		"signals": func(x *workflow.Context) {
			x.Send(msg.Outgoing{Kind: msg.MessageSignal, Target: x.Target(), Handler: "note"})
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
				for range steps {
					step(x)
				}
				return "done", nil
			})
			e := s.engine()
			e.BytesMax, e.Before = 8<<20, s.runtime.Evict
			i := e.Start("w", "1", "")
			for e.Deliver(i, 1); i.Header.Unfinished && i.Parked == ""; {
				e.Deliver(i, 0)
			}
			ended(t, i, "done")
			for n := range i.Journal {
				if got, want := len(i.Journal[n:n+1].Steps()), min(turnSteps, steps-n*turnSteps); got != want {
					t.Errorf("turn %d has %d steps, want %d", n+1, got, want)
				}
			}
		})
	}
}

func TestSmallCallsThatNothingAwaitsAreAllInTheLastTurn(t *testing.T) {
	for name, step := range map[string]func(*workflow.Context){
		"calls": func(x *workflow.Context) {
			x.Call(msg.Outgoing{Target: msg.Ref{Kind: "entity", Key: "e"}, Handler: "do"})
		},
		"activities": func(x *workflow.Context) { x.Activity("upper", text("in"), &workflow.Options{}) },
	} {
		t.Run(name, func(t *testing.T) {
			e := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
				for range 2000 {
					step(x)
				}
				return "done", nil
			}).engine()
			e.BytesMax = 8 << 20
			i := e.Start("w", "1", "")
			e.Deliver(i, 1)
			ended(t, i, "done")
		})
	}
}
