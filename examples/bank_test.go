//go:build integration

package examples_test

import (
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/examples/bank/bank"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

const (
	accounts   = 5
	full       = accounts - 1 // the account that can hold no more
	paidIn     = 1000         // to each other one
	balanceMax = 1 << 62      // as in package bank
)

func accountName(n int) string { return fmt.Sprint("account-", n) }

// payment returns the payment with a number. Some exceed the first account, and some the
// second.
func payment(n int) bank.Payment {
	to := (n + 1) % full
	if n%5 == 4 {
		to = full
	}
	return bank.Payment{From: accountName(n % full), To: accountName(to), Amount: int64(1 + n*37%(2*paidIn))}
}

// TestPaymentsMoveMoneyOnceThroughCrashes kills the process during payments and events. Each
// is done, refused, or given back.
func TestPaymentsMoveMoneyOnceThroughCrashes(t *testing.T) {
	fulltest.Slow(t, killsProcesses)
	const kills, each = 10, 40
	s := start(t, "bank", 1)
	c := s.Client()
	for n := range accounts {
		amount := int64(paidIn)
		if n == full {
			amount = balanceMax
		}
		if _, err := bank.Deposit.Call(c, accountName(n), amount); err != nil {
			t.Fatal(err)
		}
	}
	var outcomes []outcome
	var raising sync.WaitGroup
	raised := make([]error, kills*each/2)
	some := func(kill int) {
		for n := kill * each; n < (kill+1)*each; n++ {
			if _, err := bank.Pay.Submit(c, fmt.Sprint(n), payment(n)); err != nil {
				t.Fatal(err)
			}
			if n%2 == 0 {
				raising.Go(func() { raised[n/2] = bank.Moved.Raise(c, payment(n)) })
			}
		}
	}
	s.Survive(kills, some, "all payments have ended", func() bool {
		for n := range kills * each {
			if status, err := bank.Pay.Status(c, fmt.Sprint(n)); err != nil || status.Status == "running" {
				return false
			}
		}
		return true
	})
	raising.Wait()
	for n := range kills * each {
		_, err := bank.Pay.Result(c, fmt.Sprint(n))
		outcomes = append(outcomes, outcome{payment(n), err})
		if n%2 == 0 {
			outcomes = append(outcomes, outcome{payment(n), raised[n/2]})
		}
	}
	checkOutcomes(t, c, outcomes)
}

// outcome is a payment with its error.
type outcome struct {
	bank.Payment
	err error
}

// checkOutcomes compares the balances with the outcomes.
func checkOutcomes(t *testing.T, c *holdfast.ClientContext, outcomes []outcome) {
	t.Helper()
	want := map[string]int64{}
	var refused, returned int
	for _, o := range outcomes {
		switch {
		case o.err == nil:
			want[o.From] -= o.Amount
			want[o.To] += o.Amount
		case errors.Is(o.err, bank.ErrInsufficient):
			refused++
		case errors.Is(o.err, bank.ErrAmount):
			returned++
		default:
			t.Errorf("%+v: %v", o.Payment, o.err)
		}
	}
	for n := range full {
		balance, err := bank.Balance.Call(c, accountName(n), holdfast.None)
		if err != nil || balance != paidIn+want[accountName(n)] {
			t.Errorf("%s: %d, %v, want %d", accountName(n), balance, err, paidIn+want[accountName(n)])
		}
	}
	if refused == 0 || returned == 0 || refused+returned == len(outcomes) {
		t.Errorf("%d payments were refused and %d given back, of %d; want some of each", refused, returned, len(outcomes))
	}
}

// TestCustomersHaveTwoAccountsThroughCrashes has customers that sign up twice, pay between
// their accounts, and read their total, which never changes.
func TestCustomersHaveTwoAccountsThroughCrashes(t *testing.T) {
	fulltest.Slow(t, killsProcesses)
	const names, checking, savings = 8, 70, 30
	s := start(t, "bank", 3)
	c := s.Client()
	var users sync.WaitGroup
	for n := range names {
		users.Go(func() {
			owner := fmt.Sprintf("owner-%d", n)
			e := bank.Entry{Owner: owner, Checking: checking, Savings: savings}
			if err := untilKnown(func() error { return bank.SignedUp.Raise(c, e, holdfast.IdempotencyKey(owner)) }); err != nil {
				t.Error(err)
			}
			if err := untilKnown(func() error { return bank.SignedUp.Raise(c, e) }); !errors.Is(err, bank.ErrTaken) {
				t.Errorf("signing up twice: %v, want %v", err, bank.ErrTaken)
			}
			for round := range 10 {
				id := fmt.Sprintf("%s-%d", owner, round)
				p := bank.Payment{From: owner + "-checking", To: owner + "-savings", Amount: 5}
				if err := untilKnown(func() error { return bank.Moved.Raise(c, p, holdfast.IdempotencyKey(id)) }); err != nil {
					t.Error(err)
				}
				var got bank.Statement
				err := untilKnown(func() (err error) { got, err = bank.Inquiry.Call(c, id, owner); return err })
				if want := (bank.Statement{Checking: checking - 5*int64(round+1), Savings: savings + 5*int64(round+1), Total: checking + savings}); err != nil || got != want {
					t.Errorf("%s: got %+v, %v, want %+v", id, got, err, want)
				}
			}
		})
	}
	s.Survive(5, func(int) {}, "everybody is done", func() bool { return true })
	users.Wait()
}

// untilKnown repeats a request until its result is known.
func untilKnown(do func() error) error {
	for {
		if err := do(); !errors.Is(err, holdfast.ErrUnavailable) {
			return err
		}
	}
}
