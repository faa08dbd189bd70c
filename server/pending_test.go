//go:build integration

package server

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// The turn that gets the reply parks the run, so the reply is in no journal.
func TestParkedRunListsNoFinishedCallAsPending(t *testing.T) {
	flow, unbound := holdfast.NewWorkflow[int, int]("flow"), holdfast.NewActivity[int, int]("unbound")
	c := memoryConfig(t)
	c.App = holdfast.NewApp("parked",
		setGauge.Handle(func(_ *holdfast.UpdateContext[int], n int) (int, error) { return n, nil }),
		flow.Handle(func(ctx *holdfast.WorkflowContext, n int) (int, error) {
			ctx.Timer(time.Hour)
			n, _ = setGauge.Call(ctx, "a", n)
			return unbound.Call(ctx, n)
		}))
	s := startServer(t, c).waitReady()
	defer endAll(t, s)
	s.expect("POST", "/v1/workflows/flow/a", "1", 202, "")
	s.awaitAnswer("/v1/workflows/flow/a", `"parked"`)
	if got, err := flow.Status(s.Client().With(t.Context()), "a"); err != nil || got.PendingTotal != 1 || got.Pending[0].Kind != "timer" {
		t.Errorf("got %+v, %v, want only the timer", got.Pending, err)
	}
}
