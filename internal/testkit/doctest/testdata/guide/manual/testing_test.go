package shop

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

func TestMockRefundsOnlyWhatItHasCharged(t *testing.T) {
	var bank mockBank
	if _, err := bank.Refund(t.Context(), Payment{Order: "7", Cents: 500}); err != nil || bank.refunded != 0 {
		t.Errorf("got %v and a refund of %d without a charge", err, bank.refunded)
	}
}

func TestEachParcelHasItsOwnPayment(t *testing.T) {
	bank := check.Provider[Payment]{}
	parcels := check.Provider[string]{}
	ship := Ship.Handle(func(ctx *holdfast.WorkflowContext, _ Parcel) (string, error) {
		parcels[ctx.ID()] = true
		return "parcel", ctx.WithoutCancel().Sleep(5 * time.Millisecond) // the parcel has left
	})
	holdfasttest.Once(t, NewApp(new(mockBank)), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		check.CancelEverywhere(t, w, c, Order, Payment{Order: "7", Cents: 500})
		if bank.Count() != parcels.Count() {
			t.Errorf("got %d payments for %d parcels", bank.Count(), parcels.Count())
		}
	}, holdfasttest.Fakes(ship, Charge.Handle(bank.Do), Refund.Handle(bank.Void)))
}
