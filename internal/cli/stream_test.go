//go:build integration

package cli

import (
	"context"
	"testing"

	"github.com/holdfast-io/holdfast"
)

func TestCommandsOfFeedsShowAndEraseAStream(t *testing.T) {
	t.Parallel()
	tokens := holdfast.NewStream[string]("tokens")
	answer, ask := holdfast.NewWorkflow[string, int]("answer"), holdfast.NewActivity[string, int]("ask")
	c, restart := serveFeed(t)
	restart(tokens.Options(holdfast.FeedOptions{}),
		answer.Handle(func(ctx *holdfast.WorkflowContext, key string) (int, error) { return ask.Call(ctx, key) }),
		ask.Handle(func(ctx context.Context, key string) (int, error) {
			out := tokens.Open(ctx, key)
			_ = out.Write("hello") // Close returns each error
			return 0, out.Close()
		}))
	if _, err := answer.Call(holdfast.Dial(c.address).With(t.Context()), "a", "ada"); err != nil {
		t.Fatal(err)
	}
	c.expect("feed list tokens", `\nada +3 `)
	c.expect(`feed append tokens ada {}`, "feed tokens is a stream")
	c.awaitMetrics(`\nholdfast_feed_appends_total\{[^}]*tokens[^}]*\} 3\n`)
	c.expect("erase feed-tokens ada --yes", "erased feed-tokens/ada")
	c.expect("feed list tokens", "no such keys")
}
