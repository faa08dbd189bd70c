//go:build integration

package consoletest

import (
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

func TestRestartAsksAboutACompletedChild(t *testing.T) {
	t.Parallel()
	tidy := holdfast.NewWorkflow[int, int]("tidy")
	s := serve(t, withErrands(1), func(c *server.Config) {
		c.App = holdfast.NewApp("shop", c.App, tidy.Handle(func(ctx *holdfast.WorkflowContext, depth int) (int, error) {
			if depth > 0 {
				return 0, nil
			}
			ctx.Cleanup(func(ctx *holdfast.WorkflowContext) error {
				_, err := store.Call(ctx, "tidy", parcel{})
				return err
			})
			_, _ = tidy.Call(ctx, "child", 1)
			return 0, errMail
		}))
	})
	must(tidy.Submit(s.client, "parent", 0))
	const parent = "/ui/workflows/tidy/parent"
	s.until(parent, "It failed").press("Run again", "").
		has("tidy/child: undecided, because a cleanup may have undone it").has("refuse the restart").confirm("completed_children=repeat")
	s.until("/ui/workflows/tidy/child", "Run2nd")
	s.open(parent).has("with the answer to repeat completed children")
}
