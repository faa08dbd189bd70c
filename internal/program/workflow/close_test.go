package workflow_test

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

func TestChildrenMayEndInAnyOrderWhileTheirParentWaits(t *testing.T) {
	for name, second := range map[string]workflow.ParentClose{
		"wait": workflow.CloseWait, "cancel": workflow.CloseCancel, "abandon": workflow.CloseAbandon,
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
				x.Child(msg.Outgoing{Target: msg.Ref{Kind: "child", Key: "1"}, Handler: msg.HandlerRun}, workflow.CloseWait)
				x.Child(msg.Outgoing{Target: msg.Ref{Kind: "child", Key: "2"}, Handler: msg.HandlerRun}, second)
				return "done", nil
			})
			s.functions["child"] = func(x *workflow.Context, _ string) (string, *msg.Error) { return get(x, x.Receive("go")), nil }
			e := s.engine()
			i := e.Start("w", "1", "")
			for _, key := range []string{"2", "1"} {
				if e.Run(); i.Header.Status.Ended() {
					t.Fatalf("got %v before child %s has ended", i, key)
				}
				e.Signal(e.Of("child", key), "go", "")
			}
			e.Run()
			ended(t, i, "done")
		})
	}
}

func TestParentWaitsForALateChildOfAStrandExceptInAnOlderRun(t *testing.T) {
	for _, older := range []bool{false, true} {
		s := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
			start := func(x *workflow.Context, key string) *workflow.Future {
				return x.Child(msg.Outgoing{Target: msg.Ref{Kind: "child", Key: key}, Handler: msg.HandlerRun}, workflow.CloseWait)
			}
			start(x, "first")
			x.Go(func(x *workflow.Context) *msg.Error {
				start(x, "late")
				get(x, x.Receive("more"))
				return x.Await(start(x, "too late")) // it would keep the parent open
			})
			return "done", nil
		})
		s.functions["child"] = func(x *workflow.Context, _ string) (string, *msg.Error) { return get(x, x.Receive("go")), nil }
		e := s.engine()
		e.Before = s.runtime.Evict
		e.Seedless = older
		i := e.Start("w", "1", "")
		e.Run()
		e.Signal(e.Of("child", "first"), "go", "")
		if e.Run(); i.Header.Status.Ended() != older {
			t.Fatalf("older run %v: got %v after the first child", older, i)
		}
		if !older {
			e.Signal(i, "more", "")
			e.Run()
			e.Signal(e.Of("child", "late"), "go", "through")
			e.Run()
			ended(t, e.Of("child", "late"), "through")
			if got := i.Journal.Steps(); got[len(got)-1] != "child/late" {
				t.Errorf("got the steps %q, want none after the strand was stopped", got)
			}
		}
		ended(t, i, "done")
	}
}
