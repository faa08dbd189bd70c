package bank

import (
	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
)

// Payment is the input of Pay.
type Payment struct {
	From   string `json:"from"`
	To     string `json:"to"`
	Amount int64  `json:"amount"`
}

// The handles of the other two kinds of transfer.
var (
	// Pay locks both accounts, and returns the new balance of the first. A failed payment
	// has moved nothing; a cancelled one has moved everything or nothing.
	Pay = holdfast.NewWorkflow[Payment, int64]("transfer", holdfast.Doc("Pays an amount out of one account and into another."))
	// Moved is applied by both accounts at once, or refused by one of them.
	Moved = holdfast.NewEvent("moved", Payment.accounts, holdfast.Doc("Moves an amount from one account to another."))
)

func (p Payment) accounts() []holdfast.Ref {
	return []holdfast.Ref{Accounts.Ref(p.From), Accounts.Ref(p.To)}
}

func (p Payment) check() error {
	for _, key := range []string{p.From, p.To} {
		if err := client.CheckKey(key); err != nil {
			return ErrRecipient.Withf("cannot transfer from %q to %q: %w", p.From, p.To, err)
		}
	}
	if p.From == p.To {
		return ErrRecipient.Withf("cannot transfer from %q to itself", p.To)
	}
	return nil
}

func pay(ctx *holdfast.WorkflowContext, p Payment) (left int64, err error) {
	if err := p.check(); err != nil {
		return 0, err
	}
	if left, err = Withdraw.Call(ctx, p.From, p.Amount); err != nil {
		return 0, err
	}
	ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
		_, err := Deposit.Call(ctx, p.From, p.Amount)
		return err
	})
	_, err = Deposit.Call(ctx, p.To, p.Amount)
	return left, err
}

// moved runs at both accounts. Its change is kept if the other account does not refuse.
func moved(ctx *holdfast.EventContext[Account], p Payment) (err error) {
	if err := p.check(); err != nil {
		return err
	}
	if ctx.Key() == p.From {
		_, err = ctx.State.withdraw(p.Amount)
		return err
	}
	_, err = ctx.State.deposit(p.Amount)
	return err
}

// Events returns the reactions of accounts and customers to events.
func Events() holdfast.Parts {
	return holdfast.Parts{
		holdfast.On(Accounts, Moved, moved),
		holdfast.On(Customers, SignedUp, signUp), holdfast.On(Accounts, SignedUp, open),
	}
}

// Workflows returns the workflows, which use accounts but do not serve them.
func Workflows() holdfast.Parts {
	return holdfast.Parts{
		Pay.Handle(pay).Locks(Payment.accounts), Inquiry.Handle(inquire).Shares(accountsOf),
	}
}
