package burst

import (
	"cmp"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestOnlyPlacesOfOneSenderHaveAnOrder(t *testing.T) {
	ada := msg.Ref{Kind: "user", Key: "ada"}
	places := []string{Place(ada, 1, 9, 9), Place(ada, 1, 9, 256), Place(ada, 1, 256, 0), Place(ada, 2, 1, 0)}
	for i, a := range places {
		for j, b := range places {
			if got, want := Compare(a, b), cmp.Compare(i, j); got != want {
				t.Errorf("places %d and %d: got %d, want %d", i, j, got, want)
			}
		}
		for _, other := range []string{"", Place(msg.Ref{Kind: "user", Key: "bob"}, 3, 1, 0)} {
			if Compare(a, other) != 0 || Compare(other, a) != 0 {
				t.Errorf("place %d and %q: got an order, want none", i, other)
			}
		}
	}
}

func TestCrossedPlacesHaveAnOrderOnlyWithinOneLogin(t *testing.T) {
	ada := msg.Ref{Kind: "user", Key: "ada"}
	first, _ := Crossed("orders", Place(ada, 1, 1, 0))
	second, _ := Crossed("orders", Place(ada, 2, 1, 0))
	stranger, _ := Crossed("staging", Place(ada, 2, 1, 0))
	if Compare(first, second) != -1 || Compare(first, stranger) != 0 || Compare(first, Place(ada, 2, 1, 0)) != 0 {
		t.Errorf("got the places %s, %s and %s, want an order only for the first two", first, second, stranger)
	}

	for _, bad := range []string{"", "0123456789abcdef", first, strings.Repeat("0", 54) + "x0", strings.Repeat("0", 55), strings.Repeat("0", 57)} {
		if _, isValid := Crossed("orders", bad); isValid {
			t.Errorf("%q was accepted", bad)
		}
	}
}
