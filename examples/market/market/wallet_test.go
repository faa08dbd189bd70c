//go:build integration

package market

import (
	"errors"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

func TestOddRequestsKeepTheWorthOfAWallet(t *testing.T) {
	holdfasttest.Once(t, App(), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		_, ann := Open.Call(c, "ann", 100)
		_, bob := Open.Call(c, "bob", 100)
		if err := errors.Join(ann, bob); err != nil {
			t.Fatal(err)
		}
		expect := func(request string, got, want error) {
			if worth, _ := Worth.Call(c, "ann", holdfast.None); worth != 100 || !errors.Is(got, want) {
				t.Errorf("%s: got %v and a worth of %d, want %v and 100", request, got, worth, want)
			}
		}

		expect("an exchange with herself", Exchanged.Raise(c, Exchange{From: "ann", To: "ann", Amount: 30}), nil)
		expect("a negative exchange", Exchanged.Raise(c, Exchange{From: "ann", To: "bob", Amount: -50}), holdfast.ErrInvalidArgument)
		for range 2 {
			_, err := Hold.Call(c, "ann", Claim{Order: "o-1", Amount: price})
			expect("a hold", err, nil)
		}
	})
}
