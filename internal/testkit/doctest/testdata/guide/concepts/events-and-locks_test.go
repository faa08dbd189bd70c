package bank

import (
	"errors"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

// app gives each account 100 cents.
var app = holdfast.NewApp("bank", parts,
	Accounts.Options(holdfast.EntityOptions[Account]{Initial: func(string) Account { return Account{100} }}),
	Balance.Handle(func(ctx *holdfast.ReadContext[Account], _ holdfast.Void) (int64, error) {
		return ctx.State.Balance, nil
	}))

func wantMoved(t *testing.T, c *holdfast.ClientContext, cents int64) {
	t.Helper()
	for account, want := range map[string]int64{"ann": 100 - cents, "bob": 100 + cents} {
		if got, err := Balance.Call(c, account, holdfast.None); got != want || err != nil {
			t.Errorf("%s has %d, %v; want %d", account, got, err, want)
		}
	}
}

func TestBadTransferIsRefused(t *testing.T) {
	for m, want := range map[Move]error{
		{"ann", "bob", 500}:  ErrInsufficient,
		{"ann", "bob", -100}: holdfast.ErrInvalidArgument,
		{"ann", "ann", 30}:   holdfast.ErrInvalidArgument,
	} {
		holdfasttest.Once(t, app, func(_ *holdfasttest.World, c *holdfast.ClientContext) {
			if left, err := Transfer.Call(c, "", m); !errors.Is(err, want) {
				t.Errorf("%v: got %d, %v; want %v", m, left, err, want)
			}
			wantMoved(t, c, 0)
		})
	}
}

func TestCancelledTransferMovesNothing(t *testing.T) {
	holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		completed := check.CancelEverywhere(t, w, c, Transfer, Move{"ann", "bob", 1})
		wantMoved(t, c, int64(completed))
	})
}
