package scenarios

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

func TestStreamDropsALostExecutionWhenItsRepeatDoesNotOpenIt(t *testing.T) {
	var (
		tokens = holdfast.NewStream[string]("tokens")
		chat   = holdfast.NewWorkflow[string, string]("chat")
		reply  = holdfast.NewActivity[string, string]("reply")
		begun  atomic.Bool
	)
	app := holdfast.NewApp("shop", tokens.Options(holdfast.FeedOptions{}),
		chat.Handle(func(ctx *holdfast.WorkflowContext, key string) (string, error) { return reply.Call(ctx, key) }),
		reply.Handle(func(ctx context.Context, key string) (string, error) {
			if begun.Swap(true) {
				return "cached", nil
			}
			err := tokens.Open(ctx, key).Write("half")
			<-ctx.Done()
			return "", errors.Join(err, ctx.Err())
		}))
	inSite(t, app, func(s *site) {
		s.want(`POST /v1/workflows/chat/a?delay=1s "a"`, "^20")
		time.Sleep(2 * time.Second)
		s.crash()
		time.Sleep(time.Minute)
		s.want("GET /v1/workflows/chat/a", `"cached"`)
		s.want("GET /v1/feeds/tokens/a", `"half".*"begin":true`)
	})
}
