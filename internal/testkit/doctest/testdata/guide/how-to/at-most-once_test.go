package main

import (
	"context"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

func TestCancelledPayoutAsksTheBank(t *testing.T) {
	wires := 0
	unanswered := func(context.Context, string) (string, error) {
		wires++
		return "", holdfast.ErrOutcomeUnknown
	}
	app := holdfast.NewApp("bank", Payout.Handle(payout), AskBank.Handle(askBank), Wire.Handle(unanswered, holdfast.AtMostOnce()))
	holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		if completed := check.CancelEverywhere(t, w, c, Payout, "rent"); completed != wires {
			t.Errorf("got %d completed runs for %d wires", completed, wires)
		}
	})
}
