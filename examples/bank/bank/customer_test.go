package bank

import (
	"errors"
	"testing"

	"github.com/holdfast-io/holdfast/holdfasttest"
)

func TestNameCanSignUpOnce(t *testing.T) {
	taken := Customer{Checking: "ann-checking", Savings: "ann-savings"}
	for _, c := range []struct {
		state Customer
		owner string
		want  error
	}{
		{Customer{}, "ann", nil},
		{taken, "ann", ErrTaken},
		{Customer{}, "..", ErrRecipient},
	} {
		r := holdfasttest.Take(signUp, c.state, Entry{Owner: c.owner}, holdfasttest.Key(c.owner))
		if !errors.Is(r.Err, c.want) || c.want == nil && r.State != taken {
			t.Errorf("%+v: got %+v, want %v", c, r, c.want)
		}
	}
}
