//go:build integration

package holdfasttest_test

import (
	"errors"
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
