//go:build integration

package consoletest

import (
	"context"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

func TestPageOfAFeedShowsThePiecesOfAStream(t *testing.T) {
	t.Parallel()
	tokens := holdfast.NewStream[string]("tokens")
	reply, say := holdfast.NewWorkflow[string, string]("reply"), holdfast.NewActivity[string, string]("say")
	s := serve(t, func(c *server.Config) {
		c.App = holdfast.NewApp("chat", tokens.Options(holdfast.FeedOptions{}),
			reply.Handle(func(ctx *holdfast.WorkflowContext, text string) (string, error) { return say.Call(ctx, text) }),
			say.Handle(func(ctx context.Context, text string) (string, error) {
				out := tokens.Open(ctx, "ada")
				_ = out.Write(text) // Close returns each error
				return holdfast.AttemptFrom(ctx).ID, out.Close()
			}))
	})
	part := must(reply.Call(s.client, "a", "greetings"+hostile))
	s.open("/ui/feeds/tokens").follow("ada").has("3 kept").has(part).has("greetings").press("Erase…", "").confirm("typed=ada")
	s.open("/ui/feeds/tokens").has("No key matches")
}
