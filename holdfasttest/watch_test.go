//go:build integration

package holdfasttest_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Each note has its time, so a state that a crash has taken back is no prefix of a later one.
func TestWatcherSeesOnlyDurableStatesInOrderAndTheLastOne(t *testing.T) {
	const notes = 12
	app := holdfast.NewApp("watch",
		noteDown.Handle(func(ctx *holdfast.UpdateContext[[]string], _ string) (int, error) {
			ctx.State = append(ctx.State, fmt.Sprint(ctx.Now()))
			return 0, nil
		}),
		readNotes.Handle(func(ctx *holdfast.ReadContext[[]string], _ holdfast.Void) ([]string, error) { return ctx.State, nil }),
		restarted.Handle(func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
			for range notes {
				noteDown.Send(ctx, "a", "")
				_ = ctx.Sleep(20 * time.Millisecond)
			}
			return "", nil
		}))
	world := func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) { _, _ = restarted.Submit(w.UntilAnswered(c), "r", 0) })
		w.Do(func(c *holdfast.ClientContext) {
			var last []string
			for seen, err := range notebooks.Watch(w.UntilAnswered(c), "a") {
				if err != nil || last != nil && (len(seen.State) <= len(last) || !slices.Equal(seen.State[:len(last)], last)) {
					w.Fatalf("got %v, %v after %v", seen, err, last)
				}
				if last = seen.State; len(last) == notes {
					return
				}
			}
		})
		w.Do(func(c *holdfast.ClientContext) {
			for seen, err := range restarted.Watch(w.UntilAnswered(c), "r") {
				if err != nil {
					w.Fatalf("watch the run: %v", err)
				}
				if seen.State.Status == "completed" {
					return
				}
			}
		})
	}
	holdfasttest.Run(t, app, world, holdfasttest.AllFaults(), holdfasttest.Seeds(fulltest.Count(10, 100)))
	holdfasttest.Run(t, app, world, holdfasttest.AllFaults(), holdfasttest.Nodes(3), holdfasttest.Seeds(fulltest.Count(3, 30)))
}
