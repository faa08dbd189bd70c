package shop

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/tally"
)

// A review locks an account until it is approved, which happens only after the next deployment. Two callers at each
// server wait behind that lock, so each stop meets a request that cannot finish.

var (
	review  = holdfast.NewWorkflow[string, int64]("review")
	approve = holdfast.NewSignal[holdfast.Void](review, "approve")
	notify  = holdfast.NewActivity[string, holdfast.Void]("notify")
)

func approvalParts(p *process) []holdfast.Part {
	return []holdfast.Part{
		review.Handle(runReview).Locks(func(key string) []holdfast.Ref { return []holdfast.Ref{accounts.Ref(key)} }).
			Retain(p.retention),
		notify.Handle(p.calling("notify", 0), p.options()...),
	}
}

func runReview(ctx *holdfast.WorkflowContext, key string) (balance int64, err error) {
	if _, err := notify.Call(ctx, key); err != nil {
		return 0, err
	}
	if _, err := approve.Receive(ctx).Await(ctx); err != nil {
		return 0, err
	}
	return deposit.Call(ctx, key, 1)
}

func approvalTraffic(d *Day) {
	d.inTurn(time.Second, func(number int) { d.holdReview(fmt.Sprint("review-", number)) })
}

func (d *Day) holdReview(id string) {
	began := time.Now()
	if !start(d, review, id, id) || !d.await("the notice of "+id, func() bool { return d.Partner.has("notify", id) }) {
		return
	}
	var callers sync.WaitGroup
	var failed atomic.Bool
	wait := func(c *holdfast.Client, route string) {
		defer hangUp(c)
		if err := depositOne(c.With(d.ctx), id); err != nil {
			failed.Store(true)
			d.Tally.Add(tally.FailedRequest, began, "update behind the lock of %s, first sent %s: %v", id, route, err)
		}
	}
	for i, address := range d.Addresses {
		callers.Go(func() { wait(d.dial(i), "to "+address) })
		callers.Go(func() { wait(d.dialBalancer(i), "through a balancer to "+address) })
	}
	select {
	case <-d.deployed:
	case <-d.closed:
	}
	d.request("signal", id, func() error { return approve.Submit(d.client, id, holdfast.Void{}) })
	if balance, ok := finish(d, review, id, began, nil); ok && balance != 1 {
		d.Tally.Add(tally.WrongBooks, began, "%s: got the balance %d under its lock, want 1", id, balance)
	}
	callers.Wait()
	want := int64(1 + 2*len(d.Addresses))
	if got, ok := d.balance(id); ok && !failed.Load() && got != want {
		d.Tally.Add(tally.WrongBooks, began, "%s: got the balance %d after its callers, want %d", id, got, want)
	}
}
