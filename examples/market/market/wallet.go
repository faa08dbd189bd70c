package market

import (
	"context"

	"github.com/holdfast-io/holdfast"
)

// Wallet is the state of a wallet. Amounts are cents.
type Wallet struct {
	Balance   int64
	Limit     int64                       // of the debt: Balance is at least -Limit
	Held      holdfast.Map[string, int64] // for unpaid orders
	Exchanges holdfast.List[string]       // the names of its exchanges
	Thanks    int                         // the number of thanks from shops
}

// Claim is an amount for an order.
type Claim struct {
	Order  string `json:"order"`
	Shop   ShopID `json:"shop"`
	Amount int64  `json:"amount"`
}

// Exchange moves an amount between two wallets.
type Exchange struct {
	Name   string `json:"name"`
	From   string `json:"from"`
	To     string `json:"to"`
	Amount int64  `json:"amount"`
}

// Errors of wallets.
var (
	// ErrInsufficient means that the wallet has less than the amount.
	ErrInsufficient = holdfast.NewError("insufficient_funds", holdfast.Conflict)
)

// The handles of wallets.
var (
	Wallets = holdfast.NewEntity[Wallet]("wallet", holdfast.Doc("The money of a customer."))
	Open    = holdfast.NewUpdate[int64, int64](Wallets, "open", holdfast.Creates(), holdfast.Doc("Opens a wallet with an amount, or pays in, and returns the balance."))
	PayIn   = holdfast.NewUpdate[int64, int64](Wallets, "pay-in", holdfast.Doc("Pays in and returns the balance."))
	Hold    = holdfast.NewUpdate[Claim, holdfast.Void](Wallets, "hold", holdfast.Doc("Holds an amount for an order."))
	Free    = holdfast.NewUpdate[string, holdfast.Void](Wallets, "free", holdfast.Doc("Frees the amount that is held for an order, if there is one."))
	Pay     = holdfast.NewUpdate[Claim, int64](Wallets, "pay", holdfast.Doc("Pays the held amount to the till of a shop, and returns the total of the till."))
	Thank   = holdfast.NewUpdate[string, int](Wallets, "thank", holdfast.Doc("Counts the thanks of a shop."))
	Worth   = holdfast.NewRead[holdfast.Void, int64](Wallets, "worth", holdfast.Doc("Returns the money in the wallet, held or not."))

	Exchanged = holdfast.NewEvent("exchanged", Exchange.wallets, holdfast.Doc("Moves an amount between two wallets."))
	Score     = holdfast.NewActivity[string, int64]("score", holdfast.Doc("Returns the limit of a customer's debt."))
)

func (e Exchange) wallets() []holdfast.Ref {
	return []holdfast.Ref{Wallets.Ref(e.From), Wallets.Ref(e.To)}
}

// create runs once, before the first update of the wallet.
func create(ctx *holdfast.InitContext) (Wallet, error) {
	limit, err := Score.Call(ctx, ctx.Key())
	return Wallet{Limit: limit}, err
}

// score is ordinary code: it could call a rating agency.
func score(_ context.Context, name string) (int64, error) { return int64(len(name)) * 100, nil }

func payIn(ctx *holdfast.UpdateContext[Wallet], amount int64) (int64, error) {
	ctx.State.Balance += amount
	return ctx.State.Balance, nil
}

func (w *Wallet) take(amount int64) error {
	if amount < 0 {
		return holdfast.ErrInvalidArgument.Withf("the amount %d is negative", amount)
	}
	if w.Balance-amount < -w.Limit {
		return ErrInsufficient.Withf("balance is %d, limit %d, amount %d", w.Balance, w.Limit, amount)
	}
	w.Balance -= amount
	return nil
}

func hold(ctx *holdfast.UpdateContext[Wallet], c Claim) error {
	// A restarted order holds its amount again, which replaces the earlier one.
	earlier, _ := ctx.State.Held.Get(c.Order)
	ctx.State.Balance += earlier
	if err := ctx.State.take(c.Amount); err != nil {
		return err
	}
	ctx.State.Held.Put(c.Order, c.Amount)
	return nil
}

func free(ctx *holdfast.UpdateContext[Wallet], order string) error {
	if amount, ok := ctx.State.Held.Get(order); ok {
		ctx.State.Held.Delete(order)
		ctx.State.Balance += amount
	}
	return nil
}

// pay lets the till reply to its caller. Its record removes the money from the wallet and has
// the message that brings it to the till.
func pay(ctx *holdfast.UpdateContext[Wallet], c Claim) (int64, error) {
	amount, ok := ctx.State.Held.Get(c.Order)
	if !ok {
		return 0, ErrInsufficient.Withf("nothing is held for order %s", c.Order)
	}
	ctx.State.Held.Delete(c.Order)
	return Collect.Tail(ctx, c.Shop, Sale{Order: c.Order, Wallet: ctx.Key(), Amount: amount})
}

func thank(ctx *holdfast.UpdateContext[Wallet], _ string) (int, error) {
	ctx.State.Thanks++
	return ctx.State.Thanks, nil
}

func worth(ctx *holdfast.ReadContext[Wallet]) (int64, error) {
	total := ctx.State.Balance
	for _, amount := range ctx.State.Held.All() {
		total += amount
	}
	return total, nil
}

// exchanged runs at both wallets. If one refuses, neither changes.
func exchanged(ctx *holdfast.EventContext[Wallet], e Exchange) error {
	ctx.State.Exchanges.Append(e.Name)
	if ctx.Key() == e.To {
		ctx.State.Balance += e.Amount
	}
	if ctx.Key() == e.From {
		return ctx.State.take(e.Amount)
	}
	return nil
}

func wallets() holdfast.Parts {
	return holdfast.Parts{
		Wallets.Options(holdfast.EntityOptions[Wallet]{Strict: true, OnCreate: create}),
		Open.Handle(payIn), PayIn.Handle(payIn), Hold.Handle(holdfast.NoResult(hold)), Free.Handle(holdfast.NoResult(free)),
		Pay.Handle(pay), Thank.Handle(thank), Worth.Handle(holdfast.NoInput(worth)),
		holdfast.On(Wallets, Exchanged, exchanged), Score.Handle(score),
	}
}
