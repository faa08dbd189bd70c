package main

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

func TestSlowBillCostsNoNight(t *testing.T) {
	start := time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC)
	billed := map[string]bool{}
	slowAtFirst := func(ctx *holdfast.WorkflowContext, _ Invoice) (string, error) {
		billed[ctx.ID()] = true
		return "billed", ctx.Until(start.Add(62 * time.Hour))
	}
	holdfasttest.Once(t, holdfast.NewApp("billing", Bill.Handle(slowAtFirst)), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		check.NoError(t, subscribe(c, "ada", "UTC"))
		w.Sleep(c, 7*24*time.Hour)
		if len(billed) != 7 {
			t.Errorf("got %d bills in seven nights", len(billed))
		}
	}, holdfasttest.StartAt(start))
}
