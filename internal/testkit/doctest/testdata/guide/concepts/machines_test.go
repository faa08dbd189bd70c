package broker

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

func apply(ctx *holdfast.UpdateContext[int64], change Change) error {
	if ctx.Key() == "closed" || ctx.State+change.Amount < 0 {
		change.Denied.Send(ctx, ctx.Key())
		return nil
	}
	ctx.State += change.Amount
	change.Done.Send(ctx, ctx.Key())
	return nil
}

func TestBadOrderMovesNothingAndBlocksNoOther(t *testing.T) {
	app := holdfast.NewApp("broker", part, Apply.Handle(holdfast.NoResult(apply)),
		Accounts.Options(holdfast.EntityOptions[int64]{Initial: func(string) int64 { return 100 }}))
	for _, bad := range []Order{{"ann", "closed", 30}, {"ann", "", 30}, {"", "bob", 30}, {"ann", "bob", -30}, {"ann", "bob", 500}} {
		holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
			check.NoError(t, Begin.Submit(c, "b1", bad))
			check.NoError(t, Begin.Submit(c, "b1", Order{"ann", "bob", 1}))
			w.Sleep(c, time.Hour)

			ann, _, _ := Accounts.Inspect(c, "ann")
			bob, _, _ := Accounts.Inspect(c, "bob")
			if ann != 99 || bob != 101 {
				t.Errorf("after %v, Ann has %d and Bob %d; want 99 and 101", bad, ann, bob)
			}
		})
	}
}

func TestDeniedRefundIsRepeated(t *testing.T) {
	frozen := true
	applyUnlessFrozen := func(ctx *holdfast.UpdateContext[int64], change Change) error {
		if frozen && change.Amount > 0 {
			change.Denied.Send(ctx, ctx.Key())
			return nil
		}
		return apply(ctx, change)
	}
	app := holdfast.NewApp("broker", part, Apply.Handle(holdfast.NoResult(applyUnlessFrozen)),
		Accounts.Options(holdfast.EntityOptions[int64]{Initial: func(string) int64 { return 100 }}))
	holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		check.NoError(t, Begin.Submit(c, "b1", Order{"ann", "bob", 30}))
		check.NoError(t, Begin.Submit(c, "b1", Order{"ann", "bob", 1}))
		w.Sleep(c, time.Hour)
		frozen = false
		w.Sleep(c, time.Hour)

		ann, _, _ := Accounts.Inspect(c, "ann")
		bob, _, _ := Accounts.Inspect(c, "bob")
		if ann != 99 || bob != 101 {
			t.Errorf("Ann has %d and Bob %d; want 99 and 101", ann, bob)
		}
	})
}
