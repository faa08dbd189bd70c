package activity_test

import (
	"context"
	"errors"
	"testing"

	"github.com/holdfast-io/holdfast/internal/node/activity"
	"github.com/holdfast-io/holdfast/internal/program"
)

func TestContextThatIsFirstUsedAfterItsAttemptHasEnded(t *testing.T) {
	inTime(t, func(t *testing.T) {
		kept := make(chan context.Context, 1)
		r := newRig(t, activity.Config{}, map[string]function{"keep": func(c *call) error { kept <- c.Context; return nil }})
		r.submit(permitted(1, "keep", nil))
		r.want("0s begin 1", "0s use 1: ended true, began true 0s ago", "0s done 1")
		ctx := <-kept
		<-ctx.Done()
		if !errors.Is(context.Cause(ctx), context.Canceled) || program.CallWatcherOf(ctx) == nil {
			t.Errorf("got cause %v and watcher %v, want a cancelled context with its values", context.Cause(ctx), program.CallWatcherOf(ctx))
		}
		if err := r.Close(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
