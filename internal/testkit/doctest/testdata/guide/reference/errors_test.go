package seats

import (
	"errors"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

func TestRepeatedReservationGetsItsSeat(t *testing.T) {
	holdfasttest.Once(t, app, func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		for range 2 {
			_, err := reserve(c, Booking{"7A", "ada"}, "click-1")
			check.NoError(t, err)
		}
		if _, err := reserve(c, Booking{"7A", "bob"}, "click-2"); !errors.Is(err, ErrTaken) {
			t.Errorf("got %v for Bob, want %v", err, ErrTaken)
		}
	})
}
