package clusters

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"

	"snippets/check"
)

// applied sends changes to the sizes 1, 2, … after some pauses, each twice. It returns the sizes that the
// cluster has been asked for. The cluster refuses the size 2, and each pass has a slow cleanup.
func applied(t *testing.T, function func(*holdfast.WorkflowContext, holdfast.Void) (holdfast.Void, error), pauses ...time.Duration) (sizes []int) {
	app := holdfast.NewApp("clusters", Reconcile.Handle(func(ctx *holdfast.WorkflowContext, none holdfast.Void) (holdfast.Void, error) {
		ctx.Cleanup(func(ctx *holdfast.WorkflowContext) error { return ctx.Sleep(5 * time.Second) })
		return function(ctx, none)
	}), Apply.Handle(func(_ context.Context, change Change) (holdfast.Void, error) {
		if sizes = append(sizes, change.Nodes); change.Nodes == 2 {
			return holdfast.None, holdfast.ErrInvalidArgument
		}
		return holdfast.None, nil
	}))
	holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		for n, pause := range pauses {
			w.Sleep(c, pause)
			for range 2 {
				check.NoError(t, resize(c, Change{Cluster: "east", Nodes: n + 1}, strconv.Itoa(n)))
			}
		}
		_, err := Reconcile.Result(c, "east")
		check.NoError(t, err)
	})
	return sizes
}

func TestEachChangeIsAppliedOnceDespiteAFailure(t *testing.T) {
	if got := applied(t, reconcile, 0, time.Second, 0, 0, time.Minute); !slices.Equal(got, []int{1, 2, 3, 4, 5}) {
		t.Errorf("got the sizes %v, want 1 to 5", got)
	}
}

func TestOnlyTheLastChangeOfABurstIsApplied(t *testing.T) {
	const second = time.Second
	if got := applied(t, debounced, 0, 9*second, 12*second, second, time.Minute); !slices.Equal(got, []int{2, 4, 5}) {
		t.Errorf("got the sizes %v, want 2, 4 and 5", got)
	}
}
