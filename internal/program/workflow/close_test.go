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
