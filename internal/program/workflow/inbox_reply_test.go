package workflow_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
	"github.com/holdfast-io/holdfast/internal/program/workflow/workflowtest"
)

// Goal: once a local step has seen a request, each repeat of its turn receives that request.
// Method: the turn of the step is lost, and the repeat has a reason to take another way.

// asked starts a run, and sends it the request "add" once it waits.
func (s *syncing) asked() (*workflowtest.Engine, *workflowtest.Instance) {
	e := s.engine()
	e.Program = s
	i := e.Start("w", "1", "")
	e.Run()
	i.Arrived = append(i.Arrived, msg.Delivery{Kind: msg.DeliverySignal, Name: "add", By: &msg.Origin{Request: msg.InvocationID{1}}})
	return e, i
}

// loseEffect runs turns until one notes the event "effect", and loses that one. No turn finds the run in memory if evicts is set.
func (s *syncing) loseEffect(t *testing.T, e *workflowtest.Engine, evicts bool) {
	t.Helper()
	e.Lose = func() bool { return slices.Contains(s.events, "effect") }
	for turns := 0; !e.Lose(); turns++ {
		if evicts {
			s.runtime.Evict()
		}
		if !e.Do() || turns > 5 {
			t.Fatalf("got %v after %d turns, want the effect", s.events, turns)
		}
	}
	e.Lose = nil
	if got := list(s.events...); got != "[sync effect]" {
		t.Errorf("got %s, want a sync before the effect", got)
	}
}

func TestRepeatedTurnReceivesTheRequestThatALocalStepHasSeen(t *testing.T) {
	for _, evicts := range []bool{false, true} {
		s := &syncing{}
		s.served = serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
			if chosen, err := x.Select([]*workflow.Future{x.Receive("close"), x.Receive("add")}); chosen != 1 {
				return "closed", err
			}
			s.note(x, "effect")
			return "received", nil
		})
		e, i := s.asked()
		s.loseEffect(t, e, evicts)
		e.Signal(i, "close", "")
		e.Run()
		ended(t, i, "received")
	}
}

func TestLocalStepThatHasLedToARequestIsNotRepeated(t *testing.T) {
	for _, updates := range []bool{false, true} {
		for _, evicts := range []bool{false, true} {
			s, shop := &syncing{}, "open"
			s.served = serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
				get(x, x.Receive("go"))
				if updates {
					call(x, "in")
				}
				state, _ := x.Local("look", text(""), &workflow.Options{}, func(context.Context, msg.Payload) workflow.Verdict {
					return workflow.Verdict{Output: text(shop)}
				})
				if string(state.Body) != "open" {
					return "closed", nil
				}
				get(x, x.Receive("add"))
				s.note(x, "effect")
				return "received", nil
			})
			e, i := s.asked()
			e.Signal(i, "go", "")
			s.loseEffect(t, e, evicts)
			shop = "closed"
			e.Run()
			ended(t, i, "received")
		}
	}
}

func TestLocalStepDoesNotRunAfterAFailureOfTheLog(t *testing.T) {
	s := &syncing{failure: errors.New("the disk is gone")}
	s.served = serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
		get(x, x.Receive("add"))
		s.note(x, "effect")
		return "received", nil
	})
	e, i := s.asked()
	e.Lose = func() bool { return len(s.events) > 0 }
	for len(s.events) == 0 && e.Do() {
	}
	if got := list(s.events...); got != "[sync]" || s.last.Fault == "" || s.last.Park || !s.last.Passing {
		t.Fatalf("got %s and the outcome %+v, want no effect and a fault that parks nothing", got, s.last)
	}
	e.Lose = nil
	s.failure = nil
	e.Run()
	ended(t, i, "received")
}

func TestRequestWithoutALocalStepTakesOneTurn(t *testing.T) {
	s := &syncing{}
	s.served = serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
		request := x.Receive("add")
		get(x, request)
		x.Reply("add", request, text("done"), nil)
		return "replied", nil
	})
	e, i := s.asked()
	e.Deliver(i, 1)
	if ended(t, i, "replied"); len(s.events) > 0 {
		t.Errorf("got %v, want no sync", s.events)
	}
}
