//go:build integration

package scenarios

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// payoutApp has an activity that fails until a time, and then notes its amount.
func payoutApp[In any](due time.Time, paid *[]int, amount func(In) int, opts ...holdfast.HandleOption) *holdfast.App {
	pay := holdfast.NewActivity[In, void]("pay", opts...)
	order := holdfast.NewUpdate[In, void](holdfast.NewEntity[int]("till"), "order")
	return holdfast.NewApp("payouts",
		order.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[int], in In) error {
			pay.Send(ctx, in)
			return nil
		})),
		pay.Handle(func(_ context.Context, in In) (void, error) {
			if time.Now().Before(due) {
				return void{}, holdfast.ErrUnavailable
			}
			*paid = append(*paid, amount(in))
			return void{}, nil
		}))
}

func TestARenamedFieldOfAnActivityIsNeverReadAsZero(t *testing.T) {
	cents, amount := func(in withCents) int { return in.Cents }, func(in withAmount) int { return in.Amount }
	for _, drops := range []bool{false, true} {
		deployed(t, func(d *deployment) {
			var paid []int
			due := time.Now().Add(time.Hour)
			d.deploy(payoutApp(due, &paid, cents))
			d.does(`POST entities/till/a/order {"Cents":500}`)
			d.deploy(payoutApp(due, &paid, amount))
			d.pass(2 * time.Hour)
			d.does(`POST entities/till/a/order {"Amount":7}`)
			d.pass(time.Minute)
			remedy, want := payoutApp(due, &paid, cents), []int{7, 500}
			if drops {
				remedy, want = payoutApp(due, &paid, amount, holdfast.Drops("Cents")), []int{7, 0}
			}
			d.deploy(remedy)
			d.pass(time.Hour)
			d.stop()
			if !slices.Equal(paid, want) {
				t.Errorf("got the payments %v, want %v", paid, want)
			}
		})
	}
}
