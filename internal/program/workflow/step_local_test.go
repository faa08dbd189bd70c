package workflow_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
	"github.com/holdfast-io/holdfast/internal/program/workflow/workflowtest"
)

// Goal: after a restore other work gets other ids, however its signal is received, and a crash changes no id that was seen.
// Method: each engine gives its first run the same seed, as a restore does.

// receivers has the ways to receive the signal "go".
var receivers = map[string]func(x *workflow.Context){
	"a Select": func(x *workflow.Context) {
		futures := []*workflow.Future{x.Receive("go"), x.Receive("never")}
		if chosen, err := x.Select(futures); err == nil {
			get(x, futures[chosen])
		}
	},
	"another strand": func(x *workflow.Context) {
		get(x, x.Go(func(x *workflow.Context) *msg.Error { return x.Await(x.Receive("go")) }))
	},
}

// syncing is a program that notes the waits for its journal.
type syncing struct {
	*served
	events  []string
	failure error        // of each wait
	last    *msg.Outcome // of the last turn
}

func (s *syncing) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	s.last = s.served.Turn(program.WithDurability(ctx, s), t)
	return s.last
}

func (s *syncing) AwaitRun(_ context.Context, _ msg.Ref, run msg.Index) error {
	if run == 0 {
		s.events = append(s.events, "sync")
	}
	return s.failure
}

// note runs a local step that notes an event, and shares its turn.
func (s *syncing) note(x *workflow.Context, event string) {
	_, _ = x.Local("note", text(event), &workflow.Options{Local: true}, func(context.Context, msg.Payload) workflow.Verdict {
		s.events = append(s.events, event)
		return workflow.Verdict{}
	})
}

// signalled starts a run, and sends it the signal "go" once it waits.
func (s *syncing) signalled(payer string) (*workflowtest.Engine, *workflowtest.Instance) {
	e := s.engine()
	e.Program = s
	i := e.Start("w", "1", "")
	e.Run()
	e.Signal(i, "go", payer)
	return e, i
}

func TestAnotherSignalGivesOtherIDsInItsOwnTurn(t *testing.T) {
	for name, receive := range receivers {
		ids := func(payer string) (list []string) {
			s := &syncing{served: serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
				receive(x)
				id := x.NewID()
				get(x, activity(x, "in"))
				return id, nil
			})}
			e, i := s.signalled(payer)
			e.Performed = func(task *msg.Task) { list = append(list, fmt.Sprint(task.Nonce)) }
			e.Run()
			return append(list, string(i.Header.Output.Body))
		}
		lost, same, other := ids("ann"), ids("ann"), ids("bob")
		if !slices.Equal(same, lost) || other[0] == lost[0] || other[1] == lost[1] {
			t.Errorf("%s: got %v for the same signal and %v for another one, want only the first to be %v", name, same, other, lost)
		}
	}
}

func TestLocalStepSeesAnIDOnlyWhenItsInputsAreDurable(t *testing.T) {
	for name, receive := range receivers {
		for _, crashes := range []bool{false, true} {
			s := &syncing{}
			s.served = serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
				receive(x)
				first := x.NewID() + fmt.Sprint(x.Rand().Uint64())
				s.note(x, first)
				second := x.NewID()
				s.note(x, second)
				get(x, x.Receive("end"))
				return list("sync", first, second), nil
			})
			e, i := s.signalled("ann")
			if e.Deliver(i, 1); len(s.events) > 0 {
				t.Fatalf("%s: got %v in the turn of the signal, want no local step", name, s.events)
			}
			e.Lose = func() bool { return crashes }
			e.Deliver(i, 0)
			seen := list(s.events...)
			if e.Lose = nil; crashes {
				s.events = nil
			}
			e.Run()
			s.runtime.Evict()
			e.Signal(i, "end", "")
			e.Run()
			if ended(t, i, seen); list(s.events...) != seen {
				t.Errorf("%s, crash %v: got %v, want %s again", name, crashes, s.events, seen)
			}
		}
	}
}

func TestLocalStepIsCancelledIfItsIDCannotBecomeDurable(t *testing.T) {
	for failure, want := range map[error]error{nil: nil, msg.Errorf(msg.CodeUnavailable, "the log has failed"): context.Canceled} {
		var got []error
		s := &syncing{failure: failure}
		s.served = serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
			_, err := x.Local("charge", text("in"), &workflow.Options{}, func(ctx context.Context, _ msg.Payload) workflow.Verdict {
				workflow.AttemptOf(ctx).LastingID(ctx)
				got = append(got, ctx.Err())
				return workflow.Verdict{}
			})
			s.note(x, "next step")
			return "", err
		})
		s.signalled("ann")
		if len(got) == 0 || !errors.Is(got[0], want) {
			t.Errorf("after the failure %v: got the context errors %v, want %v", failure, got, want)
		}
		if fails := failure != nil; s.last.Passing != fails || slices.Contains(s.events, "next step") == fails {
			t.Errorf("after the failure %v: got %v and the fault %q, want either the next step or a passing fault", failure, s.events, s.last.Fault)
		}
	}
}

func TestLocalStepWaitsForTheIDOfAnEarlierTurn(t *testing.T) {
	s := &syncing{}
	s.served = serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
		receivers["a Select"](x)
		x.NewID()
		get(x, call(x, "in"))
		s.note(x, "first")
		x.NewID()
		s.note(x, "second")
		return "", nil
	})
	e, _ := s.signalled("ann")
	if e.Run(); list(s.events...) != "[sync first sync second]" {
		t.Errorf("got %v, want a sync before each step", s.events)
	}
}

func TestLocalStepDoesNotWaitIfNoIDCanChange(t *testing.T) {
	for name, before := range map[string]func(*workflow.Context){
		"no NewID":        func(x *workflow.Context) { receivers["a Select"](x); x.Rand().Uint64() },
		"a single signal": func(x *workflow.Context) { get(x, x.Receive("go")); x.NewID() },
	} {
		s := &syncing{}
		s.served = serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
			before(x)
			s.note(x, "step")
			return "", nil
		})
		e, i := s.signalled("ann")
		if e.Deliver(i, 1); list(s.events...) != "[step]" {
			t.Errorf("%s: got %v, want the step in the turn of the signal, without a sync", name, s.events)
		}
	}
}

func TestOldRulesMakeAnUpdateBeforeALocalStepOnceInTheLastTurn(t *testing.T) {
	for _, evicts := range []bool{false, true} {
		s := &syncing{}
		s.served = serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
			receivers["a Select"](x)
			started := call(x, x.NewID())
			id := x.NewID()
			s.note(x, id)
			return list(get(x, started), id), nil
		})
		e, i := s.signalled("ann")
		e.Marked = true
		var calls []string
		e.Entity = func(m *msg.Outgoing) (msg.Payload, *msg.Error) {
			calls = append(calls, string(m.Payload.Body))
			return m.Payload, nil
		}
		e.Deliver(i, 1)
		if evicts {
			s.runtime.Evict()
		}
		if next := s.Turn(t.Context(), e.Next(i)); len(next.Sends) != 1 {
			t.Errorf("evicted %v: the turn of the local step has %d calls, want the one before it", evicts, len(next.Sends))
		}
		seen := list(s.events...) // that turn is lost
		s.events = nil
		e.Run()
		if len(calls) != 1 || len(s.events) != 2 || list(s.events...) != seen {
			t.Fatalf("evicted %v: got the calls %v and %v, want one call and %s again", evicts, calls, s.events, seen)
		}
		ended(t, i, list(calls[0], s.events[1]))
	}
}

func TestDividedTurnAfterARestartFitsItsCode(t *testing.T) {
	s := &syncing{}
	s.served = serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
		receivers["a Select"](x)
		get(x, activity(x, "kept"))
		first, second := x.NewID(), x.NewID()
		started := call(x, first)
		s.note(x, second)
		get(x, started)
		get(x, x.Receive("end"))
		return second, nil
	})
	e, i := s.signalled("ann")
	e.Run()
	cut, err := rewind.Before(2, msg.RestartForce, &i.Header, i.Journal, nil)
	if err != nil {
		t.Fatal(err)
	}
	i.Header, i.Journal, i.Arrived = msg.Workflow{Run: i.Header.Run + 1, Status: msg.WorkflowRunning, Seed: i.Header.Seed}, cut.Journal, cut.Begin
	e.Run()
	s.runtime.Evict()
	e.Signal(i, "end", "")
	e.Run()
	ended(t, i, s.events[len(s.events)-1])
}

func TestDividedFirstTurnAnswersQueries(t *testing.T) {
	s := &syncing{}
	s.served = serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
		x.Answer("state", func(msg.Payload) (msg.Payload, *msg.Error) { return text("begun"), nil })
		x.Go(func(*workflow.Context) *msg.Error { return nil })
		started := call(x, "in")
		s.note(x, x.NewID())
		return get(x, started), nil
	})
	e := s.engine()
	i := e.Start("w", "1", "")
	if e.Deliver(i, 1); !i.Header.Unfinished {
		t.Fatalf("got %v, want a divided turn", i)
	}
	if o := e.Query(i, "state", ""); o.Err != nil || string(o.Output.Body) != "begun" {
		t.Errorf("got %q and %v, want the answer", o.Output.Body, o.Err)
	}
}

func (*syncing) HasEnded(context.Context, msg.Ref, msg.Index) bool { return false }
