//go:build integration

package holdfasttest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// Goal: an order that registers its refund after its payment is paid exactly if it completes, whenever it is cancelled.

var (
	tills       = holdfast.NewEntity[int]("till")
	addToTill   = holdfast.NewUpdate[int, int](tills, "add")
	tillContent = holdfast.NewRead[holdfast.Void, int](tills, "content")
	tillHolder  = holdfast.NewWorkflow[time.Duration, holdfast.Void]("till-holder")
	payingChild = holdfast.NewWorkflow[holdfast.Void, int]("paying-child")
	paidOrder   = holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("paid-order")
	moveMoney   = holdfast.NewActivity[holdfast.Void, int]("move-money")
)

// tillParts has the tills. The shop's till can be locked, so that a payment takes virtual time.
func tillParts() holdfast.Part {
	return holdfast.Parts{
		addToTill.Handle(func(ctx *holdfast.UpdateContext[int], cents int) (int, error) {
			ctx.State += cents
			return ctx.State, nil
		}),
		tillContent.Handle(holdfast.NoInput(func(ctx *holdfast.ReadContext[int]) (int, error) { return ctx.State, nil })),
		tillHolder.Handle(holdfast.NoResult(func(ctx *holdfast.WorkflowContext, d time.Duration) error { return ctx.Sleep(d) })).
			Locks(func(time.Duration) []holdfast.Ref { return []holdfast.Ref{tills.Ref("shop")} }),
		payingChild.Handle(holdfast.NoInput(payShop)),
	}
}

func payShop(ctx *holdfast.WorkflowContext) (int, error) { return addToTill.Call(ctx, "shop", 5) }

func payThroughChild(ctx *holdfast.WorkflowContext) (int, error) {
	return payingChild.Call(ctx, "child", holdfast.None)
}

// cancelledOrder returns an order that waits for some time after its payment. A deferred function counts its cancellations.
func cancelledOrder(locked, waits time.Duration, pay func(*holdfast.WorkflowContext) (int, error)) holdfast.Part {
	return paidOrder.Handle(func(ctx *holdfast.WorkflowContext, none holdfast.Void) (holdfast.Void, error) {
		tillHolder.Send(ctx, "holder", locked)
		defer func() {
			if ctx.Context().Err() != nil {
				addToTill.Send(ctx, "cancellations", 1)
			}
		}()
		if err := ctx.Sleep(time.Second); err != nil {
			return none, err
		}

		if _, err := pay(ctx); err != nil || waits == 0 {
			return none, err
		}
		ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
			_, err := addToTill.Call(ctx, "shop", -5)
			return err
		})
		_ = ctx.Sleep(waits)
		return none, ctx.Context().Err()
	})
}

func TestCancelledOrderRefundsAStoredPaymentUnderAllFaults(t *testing.T) {
	const locked = 10 * time.Minute
	bank := holdfast.Remote("bank", holdfast.Dial("http://bank.invalid"), tills, tillHolder, payingChild)
	for name, pay := range map[string]func(*holdfast.WorkflowContext) (int, error){"update": payShop, "child": payThroughChild} {
		test := func(w *holdfasttest.World) {
			w.Do(func(c *holdfast.ClientContext) {
				c = w.UntilAnswered(c)
				_, started := paidOrder.Submit(c, "1", holdfast.None)
				w.Sleep(c, locked/2)
				if err := errors.Join(started, paidOrder.Cancel(c, "1")); err != nil {
					w.Fatalf("got %v, want no error", err)
				}
				if _, err := paidOrder.Result(c, "1"); !errors.Is(err, holdfast.ErrCancelled) {
					w.Fatalf("got %v, want the cancellation", err)
				}
			})
			w.Finally("the payment is refunded, and the deferred function has seen the cancellation", func(s holdfasttest.State) bool {
				paid, _ := tillContent.Call(s, "shop", holdfast.None)
				seen, _ := tillContent.Call(s, "cancellations", holdfast.None)
				return paid == 0 && seen == 1
			})
		}
		order := cancelledOrder(locked, 24*time.Hour, pay)
		t.Run(name, func(t *testing.T) {
			holdfasttest.Run(t, holdfast.NewApp("shop", order, tillParts()), test, holdfasttest.AllFaults(), holdfasttest.Seeds(10))
		})
		t.Run("remote "+name, func(t *testing.T) {
			holdfasttest.Run(t, holdfast.NewApp("shop", order, bank), test, holdfasttest.Remotes(holdfast.NewApp("bank", tillParts())),
				holdfasttest.AllFaults(), holdfasttest.Seeds(10))
		})
	}
}

func TestCancellationDoesNotFallBetweenADebitAndACredit(t *testing.T) {
	move := moveMoney.Handle(func(ctx context.Context, _ holdfast.Void) (int, error) {
		if _, err := addToTill.Call(holdfast.ClientFrom(ctx), "customer", -5); err != nil {
			return 0, err
		}
		if _, err := tillHolder.Call(holdfast.ClientFrom(ctx), "holder", 4*time.Second); err != nil {
			return 0, err
		}
		return addToTill.Call(holdfast.ClientFrom(ctx), "shop", 5)
	})
	pay := func(ctx *holdfast.WorkflowContext) (int, error) { return moveMoney.Call(ctx, holdfast.None) }

	for waits, want := range map[time.Duration]struct {
		status     string
		paid, seen int
	}{0: {"completed", 5, 0}, time.Hour: {"cancelled", 0, 1}} {
		app := holdfast.NewApp("shop", cancelledOrder(4*time.Second, waits, pay), move, tillParts())
		holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
			_, started := paidOrder.Submit(c, "1", holdfast.None)
			w.Sleep(c, 2*time.Second)
			if err := errors.Join(started, paidOrder.Cancel(c, "1")); err != nil {
				t.Fatal(err)
			}
			w.Sleep(c, time.Minute)

			run, _ := paidOrder.Status(c, "1")
			debited, _ := tillContent.Call(c, "customer", holdfast.None)
			paid, _ := tillContent.Call(c, "shop", holdfast.None)
			seen, _ := tillContent.Call(c, "cancellations", holdfast.None)
			if run.Status != want.status || debited != -5 || paid != want.paid || seen != want.seen {
				t.Errorf("got a run that is %s, the sums %d and %d, and %d cancellations; want %+v", run.Status, debited, paid, seen, want)
			}
		})
	}
}
