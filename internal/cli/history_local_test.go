package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func TestHistoryAndStepsShowTheTimeOfALocalStep(t *testing.T) {
	began := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	outcome := &answer.Outcome{Time: began.Add(4 * time.Second), Result: []byte("9")}
	var got strings.Builder
	err := writeHistory(&got, "order", []answer.Entry{
		{Time: began, Steps: []answer.Step{{Number: 1, Kind: "local", Name: "price", Outcome: outcome}}},
		{Time: outcome.Time},
	})
	if want := "\n2026-03-01T12:00:00.000Z\n  > #1 local price = 9 (took 4s)\n"; err != nil || got.String() != want {
		t.Errorf("got the history %q and %v, want %q", got.String(), err, want)
	}

	steps := []answer.StepDetail[client.PendingStep]{{Number: 1, Kind: "local", StartedAt: began, Outcome: outcome}}
	if row := stepRows(&answer.StepPage[client.PendingStep]{Steps: steps})[0].text; !strings.HasSuffix(row, "9 (took 4s)") {
		t.Errorf("got the row %q, want the result and the time", row)
	}
}
