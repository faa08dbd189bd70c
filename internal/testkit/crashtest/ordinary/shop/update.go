package shop

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/tally"
)

// Customers deposit into accounts. The longest of these requests is the pause that a deployment causes.
// Other kinds of traffic keep their books in accounts too.

type account struct{ Balance int64 }

var (
	accounts = holdfast.NewEntity[account]("account")
	deposit  = holdfast.NewUpdate[int64, int64](accounts, "deposit")
)

const (
	updatesPerSecond = 200
	accountCount     = 128 // enough to reach each log group of a cluster
)

func updateParts(p *process) []holdfast.Part {
	return []holdfast.Part{
		// Each order, payment and review leaves an account behind. Those of the customers stay in use.
		accounts.Options(holdfast.EntityOptions[account]{IdleTTL: p.retention}),
		deposit.Handle(func(ctx *holdfast.UpdateContext[account], amount int64) (int64, error) {
			ctx.State.Balance += amount
			return ctx.State.Balance, nil
		}),
	}
}

// RetentionMin returns the shortest retention with which the books can be checked at a rate. It covers the pause
// between two deposits of a customer, and a delay by a deployment.
func RetentionMin(rate float64) time.Duration {
	return backlogMax + time.Duration(float64(accountCount*time.Second)/(updatesPerSecond*rate))
}

func updateTraffic(d *Day) {
	began := time.Now()
	var sent, answered [accountCount]atomic.Int64
	d.every(d.perSecond(updatesPerSecond), func(number int) {
		i := number % accountCount
		key := fmt.Sprint("customer-", i)
		sent[i].Add(1)
		if d.request("update", key, func() error { return depositOne(d.client, key) }) {
			answered[i].Add(1)
		}
	})
	for i := range accountCount {
		key := fmt.Sprint("customer-", i)
		if got, ok := d.balance(key); ok && (got < answered[i].Load() || got > sent[i].Load()) {
			d.Tally.Add(tally.WrongBooks, began, "%s has %d after %d deposits, of which %d were answered", key, got, sent[i].Load(), answered[i].Load())
		}
	}
}

func depositOne(c holdfast.Caller, key string) error {
	_, err := deposit.Call(c, key, 1)
	return err
}

// balance reads an account, and reports whether the request has succeeded.
func (d *Day) balance(key string) (balance int64, ok bool) {
	ok = d.request("read", key, func() error {
		state, _, err := accounts.Inspect(d.client, key)
		if errors.Is(err, holdfast.ErrNotFound) {
			return nil
		}
		balance = state.Balance
		return err
	})
	return balance, ok
}
