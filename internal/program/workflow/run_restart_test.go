package workflow_test

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

func TestRestartContinuesAfterAPatchThatTheCodeHasLeftOut(t *testing.T) {
	for want, rest := range map[string]func(*workflow.Context) string{
		"STEP": func(x *workflow.Context) string { return get(x, activity(x, "step")) },
		"end":  func(*workflow.Context) string { return "end" },
	} {
		t.Run(want, func(t *testing.T) {
			mended := false
			s := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
				if get(x, call(x, "in")); !mended && x.RefuseValue(workflow.Refusal{}) {
					return "", msg.Invalid("refused")
				}
				return rest(x), nil
			})
			e, i := recorded(s)
			cut, err := rewind.Before(3, 0, &i.Header, i.Journal, nil)
			if err != nil {
				t.Fatal(err)
			}
			mended, e.Before = true, s.runtime.Evict
			i.Header, i.Journal, i.Arrived = msg.Workflow{Run: i.Header.Run + 1, Status: msg.WorkflowRunning}, cut.Journal, cut.Begin
			e.Run()
			ended(t, i, want)
			if err := e.Check(i, s); err != nil {
				t.Error(err)
			}
		})
	}
}
