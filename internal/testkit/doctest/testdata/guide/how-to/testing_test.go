package shop

import (
	"errors"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

func TestCancellingClientFindsAHalfDoneTransfer(t *testing.T) {
	move := holdfast.NewWorkflow[int, int]("move")
	app := holdfast.NewApp("shop", Put.Handle(put), move.Handle(func(ctx *holdfast.WorkflowContext, n int) (int, error) {
		if _, err := Put.Call(ctx, "alice", -n); err != nil {
			return 0, err
		}
		return Put.Call(ctx, "bob", n)
	}))

	found := false
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		cancelSoon(w, move, "1", 10*time.Millisecond)
		w.Do(func(c *holdfast.ClientContext) {
			_, err := move.Call(c, "1", 5)
			w.Sleep(c, time.Second)
			alice, _, _ := Carts.Inspect(c, "alice")
			bob, _, _ := Carts.Inspect(c, "bob")
			found = found || errors.Is(err, holdfast.ErrCancelled) && alice+bob != 0
		})
	}, holdfasttest.Seeds(100))
	if !found {
		t.Error("no world has cancelled the run between its steps")
	}
}
