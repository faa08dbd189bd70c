package attempt_test

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/attempt"
)

func TestLocalStepRetriesAPanicWithTheSameID(t *testing.T) {
	runner := attempt.Runner{Logger: func(context.Context) *slog.Logger { return slog.New(slog.DiscardHandler) }}
	step := attempt.Local(msg.Ref{Kind: "w", Key: "1"}, msg.TaskName{Run: 1, Step: 2}, msg.TaskToken{Nonce: 3, Step: 2})
	options := &attempt.Options{Timeout: time.Hour, Retry: &msg.Retry{First: time.Nanosecond}}
	var seen []string
	result, err := runner.Inline(t.Context(), "step", step, text("in"), options, func(ctx context.Context, input msg.Payload) attempt.Verdict {
		seen = append(seen, attempt.Of(ctx).ID())
		if len(seen) == 1 {
			panic("once")
		}
		return attempt.Verdict{Output: input}
	})
	last, retries := result.Last, result.Retries
	if err != nil || string(last.Output.Body) != "in" || retries == nil || retries.Err.Code != msg.CodePanic {
		t.Errorf("got %+v after %+v and the error %v, want the input after a panic", last, retries, err)
	}
	if want := []string{step.ID(), step.ID()}; !slices.Equal(seen, want) {
		t.Errorf("got the ids %q, want %q", seen, want)
	}
}
