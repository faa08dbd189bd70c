//go:build integration && linux

package hosts

import (
	"fmt"
	"testing"

	"github.com/anishathalye/porcupine"

	"github.com/holdfast-io/holdfast"
)

type account struct{ Balance int64 }

// pair numbers two accounts, between which money moves. Pairs have independent histories.
type pair int

// balances are those of a pair.
type balances [2]int64

func (p pair) key(side int) string { return fmt.Sprint(p, "-", side) }

var (
	accounts = holdfast.NewEntity[account]("account")
	add      = holdfast.NewUpdate[int64, int64](accounts, "add")
	balance  = holdfast.NewRead[holdfast.Void, int64](accounts, "balance")
	transfer = holdfast.NewWorkflow[pair, balances]("transfer")
)

// The amounts differ, so that a lost deposit and a lost transfer do not cancel out.
const (
	depositAmount  = 1000
	transferAmount = 1
)

func application() *holdfast.App {
	return holdfast.NewApp("hosts",
		add.Handle(func(ctx *holdfast.UpdateContext[account], amount int64) (int64, error) {
			ctx.State.Balance += amount
			return ctx.State.Balance, nil
		}),
		balance.Handle(func(ctx *holdfast.ReadContext[account], _ holdfast.Void) (int64, error) {
			return ctx.State.Balance, nil
		}),
		transfer.Handle(func(ctx *holdfast.WorkflowContext, p pair) (after balances, err error) {
			if after[0], err = add.Call(ctx, p.key(0), -transferAmount); err == nil {
				after[1], err = add.Call(ctx, p.key(1), transferAmount)
			}
			return after, err
		}).Locks(func(p pair) []holdfast.Ref { return []holdfast.Ref{accounts.Ref(p.key(0)), accounts.Ref(p.key(1))} }),
	)
}

type verb string

const (
	verbDeposit  verb = "deposit"
	verbRead     verb = "read"
	verbTransfer verb = "transfer"
)

// operation is a call. Its result has the balances of the accounts that it has used.
type operation struct {
	id   string
	verb verb
	pair pair
	side int // of a deposit or a read
}

// call may be repeated, and takes effect once.
func (o operation) call(c *holdfast.ClientContext) (seen balances, err error) {
	switch o.verb {
	case verbDeposit:
		seen[o.side], err = add.Call(c, o.pair.key(o.side), depositAmount, holdfast.IdempotencyKey(o.id))
	case verbRead:
		seen[o.side], err = balance.Call(c, o.pair.key(o.side), holdfast.Void{})
	case verbTransfer:
		seen, err = transfer.Call(c, o.id, o.pair)
	}
	return seen, err
}

// pairModel is the specification of one pair. The locks make a transfer a single step.
var pairModel = porcupine.Model{
	Init: func() any { return balances{} },
	Step: func(state, input, output any) (bool, any) {
		next := state.(balances)
		seen := output.(balances)
		o := input.(operation)
		if o.verb == verbTransfer {
			next = balances{next[0] - transferAmount, next[1] + transferAmount}
			return seen == next, next
		}
		if o.verb == verbDeposit {
			next[o.side] += depositAmount
		}
		return seen[o.side] == next[o.side], next
	},
}

func TestModelRejectsWrongResultsAfterATransfer(t *testing.T) {
	for name, c := range map[string]struct {
		verb  verb
		seen  balances
		valid bool
	}{
		"a fresh read":       {verbRead, balances{-1}, true},
		"a stale read":       {verbRead, balances{0}, false},
		"a deposit":          {verbDeposit, balances{999}, true},
		"a repeated deposit": {verbDeposit, balances{1999}, false},
		"half a transfer":    {verbTransfer, balances{-2, 1}, false},
	} {
		history := []porcupine.Operation{
			{Input: operation{verb: verbTransfer}, Output: balances{-1, 1}, Call: 1, Return: 2},
			{Input: operation{verb: c.verb}, Output: c.seen, Call: 3, Return: 4},
		}
		if got := porcupine.CheckOperations(pairModel, history); got != c.valid {
			t.Errorf("%s: got linearizable = %t, want %t", name, got, c.valid)
		}
	}
}
