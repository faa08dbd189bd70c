// Package payments is the application that keeps the customers' money.
//
// Invariant 1: no balance is negative.
//
// Charge and Refund do not recognise a repeat, so a balance shows any request that has taken effect twice.
package payments

import "github.com/holdfast-io/holdfast"

// An account has the key of its customer, and its state is the balance in cents. Each handler returns the balance.
var (
	Accounts = holdfast.NewEntity[int64]("account")
	Deposit  = holdfast.NewUpdate[int64, int64](Accounts, "deposit")
	Charge   = holdfast.NewUpdate[int64, int64](Accounts, "charge")
	Refund   = holdfast.NewUpdate[int64, int64](Accounts, "refund")
	Balance  = holdfast.NewRead[holdfast.Void, int64](Accounts, "balance")
)

// ErrDeclined is the error of a charge that exceeds the balance.
var ErrDeclined = holdfast.NewError("declined", holdfast.Conflict)

// centsMax limits one payment to a million, so that no balance comes near an overflow.
const centsMax = 100_000_000

// App returns the application.
func App() *holdfast.App {
	return holdfast.NewApp("payments", Deposit.Handle(credit), Refund.Handle(credit), Charge.Handle(charge), Balance.Handle(balance))
}

func credit(ctx *holdfast.UpdateContext[int64], cents int64) (int64, error) {
	if err := checkAmount(cents); err != nil {
		return 0, err
	}

	ctx.State += cents
	return ctx.State, nil
}

func charge(ctx *holdfast.UpdateContext[int64], cents int64) (int64, error) {
	if err := checkAmount(cents); err != nil {
		return 0, err
	}
	if cents > ctx.State {
		return 0, ErrDeclined.Withf("the balance is %d cents, and the charge %d", ctx.State, cents)
	}

	ctx.State -= cents
	return ctx.State, nil
}

func balance(ctx *holdfast.ReadContext[int64], _ holdfast.Void) (int64, error) { return ctx.State, nil }

func checkAmount(cents int64) error {
	if cents < 1 || cents > centsMax {
		return holdfast.ErrInvalidArgument.Withf("the amount is %d cents, want 1 to %d", cents, centsMax)
	}
	return nil
}
