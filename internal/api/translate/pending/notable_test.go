package pending

import (
	"testing"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestNotableStepsAreFoundBeyondThePage(t *testing.T) {
	type states = map[msg.StepNumber]msg.Pending
	runs := func(attempt uint32, began, changed msg.Time) msg.Pending {
		return msg.Pending{Obstacle: msg.ObstacleRuns, Attempt: attempt, Began: began, Beat: &msg.Beat{Changed: changed}}
	}
	retries := func(attempt uint32) msg.Pending { return msg.Pending{Obstacle: msg.ObstacleRetry, Attempt: attempt} }
	number := func(s *client.PendingStep) uint64 {
		if s == nil {
			return 0
		}
		return s.Step
	}
	journal := []msg.Entry{{Steps: make([]msg.Step, 2500)}}
	for n := range journal[0].Steps {
		journal[0].Steps[n].Kind = msg.StepActivity
	}
	journal[0].Steps[2499] = msg.Step{Kind: msg.StepChild, Name: "order/2 run"}
	for name, c := range map[string]struct {
		states            states
		failing, quietest uint64
		timed             bool
	}{
		"the oldest detail is the quietest":           {states{1: runs(1, 1, 90), 2400: runs(1, 5, 20)}, 0, 2400, true},
		"an attempt may hang before its first detail": {states{1: runs(1, 1, 90), 777: {Obstacle: msg.ObstacleRuns, Began: 5}}, 0, 777, true},
		"an attempt that has just begun is not quiet": {states{1: runs(1, 90, 0), 777: runs(1, 5, 20)}, 0, 777, true},
		"a waiting attempt is not quiet":              {states{1: {Obstacle: msg.ObstacleQueue}, 777: runs(1, 5, 20)}, 0, 777, true},
		"most failures come first":                    {states{1: retries(2), 777: retries(9), 900: retries(3)}, 777, 2500, false},
		"an activity that advances again comes last":  {states{1: runs(30, 5, 20), 777: retries(2)}, 777, 1, true},
		"an activity with an outcome is not failing":  {states{777: {Obstacle: msg.ObstacleTold, Attempt: 3}}, 0, 2500, false},
		"a node of 0.6.0 reports no times":            {states{300: {Obstacle: msg.ObstacleRuns}, 777: retries(2)}, 777, 300, false},
	} {
		server := &fakeServer{states: c.states}
		got := Of(t.Context(), server, msg.Ref{Kind: "order", Key: "1"}, running, journal, Page{Limit: 100, Notable: true}).Notable
		if number(got.Failing) != c.failing || number(got.Quietest) != c.quietest || got.QuietSince.IsZero() == c.timed {
			t.Errorf("%s: got steps %d and %d since %v, want %d and %d", name, number(got.Failing), number(got.Quietest), got.QuietSince, c.failing, c.quietest)
		}
		if server.asked > 7 {
			t.Errorf("%s: got %d requests, want at most one for the page, three for the search and three for its results", name, server.asked)
		}
	}
}
