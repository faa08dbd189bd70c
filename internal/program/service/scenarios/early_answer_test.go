//go:build integration

package scenarios

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a partner that answers a promise before the run has recorded it gets an error that allows a retry.

func TestAnswerToAPromiseThatIsNotRecordedYetCanBeRepeated(t *testing.T) {
	w := holdfast.NewWorkflow[void, string]("w")
	p := newPlant(t, 0, w.Handle(func(ctx *holdfast.WorkflowContext, _ void) (string, error) {
		if err := ctx.Sleep(time.Hour); err != nil {
			return "", err
		}
		return holdfast.NewPromise[string](ctx).Await(ctx)
	}))
	ref := w.Ref("1")
	p.request(ask(msg.OperationSubmit, ref, msg.HandlerRun, ""))
	family{plant: p}.pass(time.Minute)
	answer := ask(msg.OperationResolve, ref, "", `"yes"`)
	run := p.request(ask(msg.OperationDescribe, ref, "", "")).Workflow
	answer.Promise = run.Promise(answer.Target, 2).WithTag(msg.OwnTag(run.Seed, run.Run, 2, 0))
	if err := p.request(answer).Err; err == nil || err.Code != msg.CodeUnavailable {
		t.Fatalf("got %v before the promise, want unavailable", err)
	}
	family{plant: p}.pass(2 * time.Hour)
	if err := p.request(answer).Err; err != nil {
		t.Fatal(err)
	}
	family{plant: p}.pass(time.Minute)
	if got := p.request(ask(msg.OperationDescribe, ref, "", "")).Workflow.Output.Body; string(got) != `"yes"` {
		t.Errorf("got %s, want the answer", got)
	}
}
