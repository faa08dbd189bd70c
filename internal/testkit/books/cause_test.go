//go:build integration

package books

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func TestCauseSelectsTheRunsThatItCounts(t *testing.T) {
	refusal := func(text string) error { return holdfast.ErrInvalidArgument.Withf("%s", text) }
	pay := holdfast.NewActivity[string, void]("pay")
	order := holdfast.NewWorkflow[string, void]("order")
	app := holdfast.NewApp("books",
		pay.Handle(func(_ context.Context, text string) (void, error) { return holdfast.None, refusal(text) }),
		order.Handle(func(ctx *holdfast.WorkflowContext, text string) (void, error) {
			if ctx.ID() == "0" {
				return holdfast.None, refusal(text)
			}
			return pay.Call(ctx, text)
		}))
	inSite(t, app, func(s *site) {
		for n, text := range []string{"declined", "declined", "declined", "expired"} {
			s.want(fmt.Sprintf("POST /v1/workflows/order/%d?wait=0 %q", n, text), "^20")
		}
		time.Sleep(time.Minute)
		counts := map[string]int{}
		for _, trouble := range get[answer.Overview](s, "/v1/overview").Troubles {
			counts[trouble.Cause] = trouble.Count
			for _, text := range trouble.Texts {
				counts[text.Cause] = text.Count
			}
		}
		if len(counts) != 4 {
			s.Errorf("got the causes %v, want one for the code, one for the activity, and one for each of its texts", counts)
		}
		for cause, want := range counts {
			if got := s.total("/v1/workflows?cause=" + cause); got != want {
				s.Errorf("cause %s selects %d runs, and counts %d", cause, got, want)
			}
		}
	})
}
