package workflow_test

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// Goal: a run that an earlier release has brought to its end continues in the order of its journal.

func TestOlderRunContinuesInTheMiddleOfItsCompensations(t *testing.T) {
	s := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
		booking := activity(x, "room")
		x.Go(func(x *workflow.Context) *msg.Error { return x.Await(call(x, "beside")) })
		x.OnFailure(func(x *workflow.Context) *msg.Error {
			get(x, x.Receive("go"))
			return msg.Errorf("undone", "%s", get(x, activity(x, "cancel "+get(x, booking))))
		})
		return "", msg.Errorf("refused", "no")
	})
	e := s.engine()
	e.Before = s.runtime.Evict
	e.Seedless = true
	i := e.Start("w", "1", "")
	e.Deliver(i, 1)
	e.Seedless = false
	e.Signal(i, "go", "")
	e.Run()
	ended(t, i, "refused: no; compensation: undone: CANCEL ROOM")
	if got, want := i.Journal.Steps(), []string{"upper", "entity/e do", "upper"}; !slices.Equal(got, want) {
		t.Errorf("got the steps %q, want %q", got, want)
	}
}

func TestOlderCancelledRunKeepsItsResultDuringItsCleanup(t *testing.T) {
	for older, want := range map[bool]string{true: "timeout", false: "cancelled: the workflow was cancelled"} {
		s := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
			x.Cleanup(func(x *workflow.Context) *msg.Error { return x.Await(x.Receive("go")) })
			call(x, "dropped")
			_, err := x.Select([]*workflow.Future{in(x, time.Hour)})
			return "timeout", err
		})
		e := s.engine()
		e.Before = s.runtime.Evict
		e.Seedless = older
		i := e.Start("w", "1", "")
		e.Cancel(i)
		e.Run()
		e.Seedless = false
		e.Signal(i, "go", "")
		e.Run()
		ended(t, i, want)
	}
}

func TestCancelledStrandSendsDuringACompensationOnlyInAnOlderRun(t *testing.T) {
	for older, want := range map[bool][]string{true: {"entity/e late", "upper"}, false: {"stop unfinished work", "upper"}} {
		s := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
			strand := x.Go(func(x *workflow.Context) *msg.Error {
				_ = x.Await(x.Receive("never"))
				x.Send(msg.Outgoing{Target: msg.Ref{Kind: "entity", Key: "e"}, Handler: "late"})
				return nil
			})
			x.OnFailure(func(x *workflow.Context) *msg.Error {
				get(x, x.Receive("go"))
				_ = x.Await(strand) // shielded from cancellation
				if _, err := strand.Outcome(); (err == nil) != older {
					t.Errorf("older run %v: got the error %v from the strand", older, err)
				}
				return x.Await(activity(x, "undo"))
			})
			return "", x.Await(strand)
		})
		e := s.engine()
		e.Before = s.runtime.Evict
		e.Seedless = older
		i := e.Start("w", "1", "")
		e.Cancel(i)
		e.Run()
		e.Seedless = false
		e.Signal(i, "go", "")
		e.Run()
		ended(t, i, "cancelled: the workflow was cancelled")
		if got := i.Journal.Steps(); !slices.Equal(got, want) {
			t.Errorf("older run %v: got the steps %q, want %q", older, got, want)
		}
	}
}
