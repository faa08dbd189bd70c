package holdfasttest_test

import (
	"errors"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

func TestTakeUndoesAnErrorWithKeep(t *testing.T) {
	r := holdfasttest.Take(func(ctx *holdfast.EventContext[int], n int) error {
		ctx.State += n
		return holdfast.Keep(holdfast.ErrConflict)
	}, 5, 2)
	if r.State != 5 || !errors.Is(r.Err, holdfast.ErrConflict) {
		t.Errorf("got %d and %v, want 5 and a conflict", r.State, r.Err)
	}
}

func TestAnErrorComesWithoutAResult(t *testing.T) {
	r := holdfasttest.Turn(func(ctx *holdfast.UpdateContext[int], n int) (int, error) {
		ctx.State += n
		return n, holdfast.Keep(holdfast.ErrConflict)
	}, 5, 2)
	if r.State != 7 || r.Out != 0 {
		t.Errorf("Turn: got the state %d and the result %d, want 7 and 0", r.State, r.Out)
	}
	out, _ := holdfasttest.Read(func(_ *holdfast.ReadContext[int], n int) (int, error) { return n, holdfast.ErrConflict }, 5, 2)
	if out != 0 {
		t.Errorf("Read: got %d, want 0", out)
	}
}
