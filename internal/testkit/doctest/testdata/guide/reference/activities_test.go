package snippet

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

func TestRestartedBatchEntersEachItemOnce(t *testing.T) {
	refusals := map[string]error{"b": holdfast.RetryAfter(holdfast.NewError("busy", holdfast.Exhausted), time.Millisecond), "c": holdfast.ErrDenied}
	enter := Enter.Handle(func(ctx *holdfast.UpdateContext[[]string], item string) (int, error) {
		if err := refusals[item]; err != nil {
			delete(refusals, item)
			return 0, err
		}
		ctx.State = append(ctx.State, item)
		return len(ctx.State), nil
	})
	batch := holdfast.NewWorkflow[[]string, holdfast.Void]("batch")
	holdfasttest.Once(t, holdfast.NewApp("books", enter, batch.Handle(enterAll)), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		items := []string{"a", "b", "c"}
		if _, err := batch.Call(c, "7", items); !errors.Is(err, holdfast.ErrDenied) {
			t.Fatalf("got %v, want %v", err, holdfast.ErrDenied)
		}

		check.NoError(t, batch.RestartFrom(c, "7", holdfast.FailedStep))
		_, err := batch.Result(c, "7")
		if got, _, _ := Ledgers.Inspect(c, "main"); err != nil || !slices.Equal(got, items) {
			t.Errorf("got %v and %v, want %v", got, err, items)
		}
	})
}
