package shop

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

func TestPriceComesFromThePriceList(t *testing.T) {
	s := &Shop{Prices: map[string]int64{"rope": 900}}
	if cents, err := s.price(Order{Article: "rope", Count: 3}); cents != 2_700 || err != nil {
		t.Errorf("got %d, %v", cents, err)
	}
	for _, o := range []Order{{Article: "phoenix", Count: 1}, {Article: "rope"}, {Article: "rope", Count: countMax + 1}} {
		if _, err := s.price(o); !errors.Is(err, ErrArticle) {
			t.Errorf("%+v: %v", o, err)
		}
	}
}

// reluctant is a world in which each shipment fails, and each undo is refused once.
type reluctant struct {
	World
	asked []string
}

func (*reluctant) Charge(context.Context, Payment) error  { return nil }
func (*reluctant) Ship(context.Context, Parcel) error     { return ErrSoldOut }
func (r *reluctant) Refund(context.Context, string) error { return r.undo("refund") }
func (r *reluctant) Recall(context.Context, string) error { return r.undo("recall") }

func (r *reluctant) undo(name string) error {
	isFirst := !slices.Contains(r.asked, name)
	r.asked = append(r.asked, name)
	if isFirst {
		return ErrDeclined
	}
	return nil
}

func TestRefusedUndoIsRepeatedBeforeTheNextOne(t *testing.T) {
	world := new(reluctant)
	s := &Shop{World: world, Prices: map[string]int64{"rope": 900}}
	holdfasttest.Once(t, s.App(), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		_, err := Fulfil.Call(c, "1", Order{Article: "rope", Count: 1})

		if want := []string{"recall", "recall", "refund", "refund"}; !errors.Is(err, ErrSoldOut) || !slices.Equal(world.asked, want) {
			t.Errorf("got %v after %q, want %v after %q", err, world.asked, ErrSoldOut, want)
		}
	})
}
