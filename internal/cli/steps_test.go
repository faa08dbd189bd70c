package cli

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// The page of a run whose restart needs force looks like that of one whose restart does not.
func TestStepsAdviseADryRunAndOnlyForTheLatestRun(t *testing.T) {
	page := &answer.StepPage[client.PendingStep]{FailedStep: 2, RestartMax: 3, RestartFailed: 1}
	var latest, earlier strings.Builder

	printSteps(&latest, page)
	page.Earlier = true
	printSteps(&earlier, page)

	if want := "restart with --from failed --dry-run"; !strings.Contains(latest.String(), want) {
		t.Errorf("the latest run: got %q, want %q", &latest, want)
	}
	if strings.Contains(earlier.String(), "--from") {
		t.Errorf("an earlier run: got %q, want no advice", &earlier)
	}
}
