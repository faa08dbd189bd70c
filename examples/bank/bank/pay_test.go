package bank

import (
	"errors"
	"maps"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/workflowtest"
)

func TestInvalidPaymentsAreRefused(t *testing.T) {
	for _, p := range []Payment{{"", "bob", 1}, {"alice", "..", 1}, {"alice", "alice", 1}} {
		if err := p.check(); !errors.Is(err, ErrRecipient) {
			t.Errorf("%+v: %v", p, err)
		}
	}
	if err := (Payment{"alice", "bob", 1}).check(); err != nil {
		t.Error(err)
	}
}

// TestACancelledPaymentMovesEverythingOrNothing cancels payments after each of their steps.
// No cent is lost or made, and the status of a payment that was not cancelled is correct.
func TestACancelledPaymentMovesEverythingOrNothing(t *testing.T) {
	for _, balances := range []map[string]int64{{"alice": 5}, {"alice": 4}, {"alice": 5, "bob": balanceMax}} {
		seen := map[msg.WorkflowStatus]int{}
		for seed := range uint64(50) {
			for after := range 6 {
				seen[payAndCancel(t, maps.Clone(balances), seed, after)]++
			}
		}
		if seen[msg.WorkflowCancelled] == 0 || seen[msg.WorkflowCompleted]+seen[msg.WorkflowFailed] == 0 {
			t.Errorf("%v: the payments have ended as %v, want some of each", balances, seen)
		}
	}
}

// payAndCancel pays 5 from alice to bob on an ideal engine that runs events in random order.
// The engine has no locks, and a single payment needs none.
func payAndCancel(t *testing.T, balances map[string]int64, seed uint64, after int) msg.WorkflowStatus {
	t.Helper()
	before := maps.Clone(balances)
	e := &workflowtest.Engine{Program: holdfast.NewApp("bank", Pay.Handle(pay)).Program(), Choose: rand.New(rand.NewPCG(seed, 1)).IntN}
	e.Entity = func(m *msg.Outgoing) (msg.Payload, *msg.Error) {
		change := map[string]func(*holdfast.UpdateContext[Account], int64) (int64, error){"deposit": deposit, "withdraw": withdraw}[m.Handler]
		amount, err := strconv.ParseInt(string(m.Payload.Body), 10, 64)
		r := holdfasttest.Turn(change, Account{balances[m.Target.Key]}, amount)
		if err := errors.Join(err, r.Err); err != nil {
			return msg.Payload{}, &msg.Error{Code: "refused", Class: msg.ClassConflict, Message: err.Error()}
		}
		balances[m.Target.Key] = r.State.Balance
		return msg.Payload{Body: strconv.AppendInt(nil, r.Out, 10)}, nil
	}
	run := e.Start("transfer", "1", `{"from":"alice","to":"bob","amount":5}`)
	for range after {
		e.Do()
	}
	e.Cancel(run)
	e.Run()
	alice, bob := balances["alice"]-before["alice"], balances["bob"]-before["bob"]
	if status := run.Header.Status; alice != -bob || alice != 0 && alice != -5 || status == msg.WorkflowCompleted && alice == 0 || status == msg.WorkflowFailed && alice != 0 {
		t.Errorf("seed %d, cancelled after %d: %v, alice has %+d and bob %+d", seed, after, run, alice, bob)
	}
	return run.Header.Status
}

func TestAnEventIsRefusedByEitherAccount(t *testing.T) {
	for _, c := range []struct {
		key     string
		balance int64
		payment Payment
		want    error
		left    int64
	}{
		{"alice", 5, Payment{"alice", "bob", 3}, nil, 2},
		{"bob", 5, Payment{"alice", "bob", 3}, nil, 8},
		{"alice", 5, Payment{"alice", "bob", 6}, ErrInsufficient, 5},
		{"bob", balanceMax, Payment{"alice", "bob", 1}, ErrAmount, balanceMax},
		{"alice", 5, Payment{"alice", "alice", 3}, ErrRecipient, 5},
	} {
		r := holdfasttest.Take(moved, Account{c.balance}, c.payment, holdfasttest.Key(c.key))
		if !errors.Is(r.Err, c.want) || r.State.Balance != c.left {
			t.Errorf("%+v at %s: got %+v, want %v and %d", c.payment, c.key, r, c.want, c.left)
		}
	}
}
