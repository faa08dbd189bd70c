//go:build integration

package cli

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func TestOverviewNamesFeedsAsTheGuideDoes(t *testing.T) {
	var out strings.Builder
	printOverview(&out, &answer.Overview{
		Waiting: 9, WaitingInternal: 7, OldestWaiting: &answer.OldestInput{Kind: `\feed-events`, Key: "big", Handler: "append"},
		Troubles:         []answer.Trouble{{Type: answer.TroubleDeadLetter, Kind: `\feed-events`}},
		EndpointsFailing: map[string]int{"events": 4}, EndpointsPaused: map[string]int{"events": 2},
	})
	for _, want := range []string{"append at feed-events/big", "internal\t7,", "failing: 4; see holdfast feed list events --state failing", "paused: 2;"} {
		if got := out.String(); !strings.Contains(got, want) || strings.Contains(got, `\`) {
			t.Errorf("got %s, want %q and no backslash", got, want)
		}
	}
}

func TestOverviewNamesTheSuspectsOfACrashPause(t *testing.T) {
	var out strings.Builder
	printOverview(&out, &answer.Overview{CrashPause: &answer.CrashPause{
		Attempts: 7, Suspects: []answer.Suspect{{Kind: "report", Key: "may", Activity: "render"}}, SuspectsOmitted: 2,
	}})
	for _, want := range []string{"crash pause\t", ": 7; terminate", "suspect\tactivity render of report/may\n", "more suspects\t2,"} {
		if got := out.String(); !strings.Contains(got, want) {
			t.Errorf("got %s, want %q", got, want)
		}
	}
}
