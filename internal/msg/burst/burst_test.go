package burst

import (
	"cmp"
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
