//go:build integration

package holdfasttest_test

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
)

func TestRestartFromTheBeginningRepeatsAChargeOnlyByForce(t *testing.T) {
	runSaga(t, func(ctx *holdfast.WorkflowContext, _ int) (string, error) {
		_ = note("charge")(ctx)
		return "", errFirst
	}, func(s saga) {
		if err := restarted.Restart(s.c, "r"); !errors.Is(err, holdfast.ErrConflict) || !strings.Contains(err.Error(), "has succeeded, and would run again") {
			s.w.Fatalf("got %v, want a refusal", err)
		}
		s.wantNotes("charge")
		s.restart(holdfast.RestartOptions{Force: true})
		s.wantNotes("charge charge")
	})
}

func TestChildWithAGeneratedIDIsRepairedThroughItsParent(t *testing.T) {
	runSaga(t, func(ctx *holdfast.WorkflowContext, depth int) (string, error) {
		if depth > 0 {
			return "", errFirst.Withf("child %s", ctx.ID())
		}
		return restarted.Call(ctx, "", 1)
	}, func(s saga) {
		_, failure := restarted.Result(s.c, "r")
		id := regexp.MustCompile(`[0-9a-f]{32}`).FindString(fmt.Sprint(failure))
		for range 2 {
			if err := restarted.Restart(s.c, id); !errors.Is(err, holdfast.ErrConflict) || !strings.Contains(err.Error(), "repaired through restarted/r") {
				s.w.Fatalf("child %q: got %v, want a refusal that names the parent", id, err)
			}
			s.restart(forced)
		}
	})
}
