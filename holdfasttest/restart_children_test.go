//go:build integration

package holdfasttest_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
)

// The verdicts and the starts of the grandchildren take different ways, through crashes and delays.
func TestNoStartOvertakesTheVerdictOfARestart(t *testing.T) {
	const batch, order, payment, rounds = 0, 1, 2, 12
	runSaga(t, func(ctx *holdfast.WorkflowContext, role int) (string, error) {
		switch role {
		case batch:
			return restarted.Call(ctx, "", order)
		case payment:
			return "", note("charge")(ctx)
		}
		ctx.OnFailure(note("refund"))
		var payments []*holdfast.Future[string]
		for n := range 3 {
			payments = append(payments, restarted.Start(ctx, fmt.Sprint("pay-", n), payment))
		}
		_, err := holdfast.All(ctx, payments...)
		return "", errors.Join(err, failWith(ctx, ""))
	}, func(s saga) {
		for range rounds - 1 {
			s.restart(forced)
		}
		s.wantNotes(strings.TrimSpace(strings.Repeat("charge charge charge refund ", rounds)))
	})
}

func TestAnswerAboutCompletedChildrenIsHonoured(t *testing.T) {
	runSaga(t, func(ctx *holdfast.WorkflowContext, depth int) (string, error) {
		if depth > 0 {
			return "", note("charge")(ctx)
		}
		ctx.Cleanup(note("tidy"))
		return restarted.Call(ctx, "pay", 1)
	}, func(s saga) {
		if err := restarted.RestartWith(s.c, "r", holdfast.RestartOptions{CompletedChildren: "all"}); !errors.Is(err, holdfast.ErrInvalidArgument) {
			s.w.Fatalf("got %v, want the refusal of an unknown answer", err)
		}
		s.restart(holdfast.RestartOptions{CompletedChildren: holdfast.RepeatCompleted})
		s.restart(holdfast.RestartOptions{CompletedChildren: holdfast.KeepCompleted})
		s.wantNotes("charge tidy charge tidy tidy")
	})
}
