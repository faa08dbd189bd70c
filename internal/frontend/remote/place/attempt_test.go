package place_test

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/frontend/remote/place"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// The instance that was reported may have been stale, and the current one be in a process that has not reported yet.
func TestRetryWaitsForReportsIfItsActorsProcessEndsWhileItsCallsSettle(t *testing.T) {
	table := place.New(1, place.Config{Lease: lease, AttemptsMax: attemptsMax})
	claim, actor := remote.Claim{Epoch: 2}, remote.Target{App: "a", Type: "T", ID: "1"}
	table.JoinCluster(1)
	table.OpenGroup(claim)
	connect := func(session string, actors ...remote.Target) *place.Process {
		p := table.Connect(&remote.Hello{Session: session, App: "a", Types: []string{"T"}})
		table.Report(p, &remote.Report{Claim: claim, Actors: actors})
		return p
	}
	home := connect("home", actor)
	connect("other")
	retry := &place.Attempt{Assignment: remote.Assignment{Token: 1, Attempt: 2, Invocation: remote.Invocation{Target: actor}}}
	if table.Submit(retry); retry.Wait != place.WaitCalls {
		t.Fatalf("got %q, want %q", retry.Wait, place.WaitCalls)
	}

	table.Goodbye(home)
	table.Settled(retry)
	if retry.Wait != place.WaitReports {
		t.Errorf("got %q, want %q", retry.Wait, place.WaitReports)
	}
}
