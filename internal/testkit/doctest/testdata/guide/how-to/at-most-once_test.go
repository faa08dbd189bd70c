package main

import (
	"context"
	"errors"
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

func TestForcedRestartSendsAMissingWire(t *testing.T) {
	attempts, wires := 0, 0
	failsOnce := func(context.Context, string) (string, error) {
		if attempts++; attempts == 1 {
			return "", errors.New("the connection broke")
		}
		wires++
		return "sent", nil
	}
	findsNothing := func(context.Context, string) (string, error) { return "", holdfast.ErrNotFound }
	app := holdfast.NewApp("bank", Payout.Handle(payout), AskBank.Handle(findsNothing), Wire.Handle(failsOnce, holdfast.AtMostOnce()))

	holdfasttest.Once(t, app, func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		if _, err := Payout.Call(c, "p-1", "rent"); err == nil {
			t.Fatal("the payout has succeeded without a wire")
		}
		check.NoError(t, Payout.RestartWith(c, "p-1", holdfast.RestartOptions{From: holdfast.FailedStep, Force: true}))
		if _, err := Payout.Result(c, "p-1"); err != nil || wires != 1 {
			t.Errorf("got %v and %d wires, want one wire", err, wires)
		}
	})
}
