package place_test

import (
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast/internal/frontend/remote/place"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// waitAfterTwoDeaths ends two processes with one attempt each, and returns why the retry of the second
// waits at a third process, before that of the first has arrived.
func waitAfterTwoDeaths() place.Wait {
	t := place.New(1, place.Config{Lease: lease, AttemptsMax: attemptsMax})
	var a *place.Attempt
	for n, token := range []uint64{1, 2, 2} {
		p := t.Connect(&remote.Hello{Session: fmt.Sprint(n), App: "a", Services: []string{"s"}})
		t.Report(p, &remote.Report{})
		a = &place.Attempt{Fingerprint: msg.Fingerprint{byte(token)}, Assignment: remote.Assignment{Token: token, Attempt: 1,
			Invocation: remote.Invocation{Target: remote.Target{App: "a", Type: "s"}}}}
		if n == 1 { // the process has reported the attempt, so no gate delays it
			t.Report(p, &remote.Report{Live: []remote.Attempt{{Token: token, Attempt: 1}}})
			a.Inherited = true
		}
		t.Submit(a)
		if t.Effects(); n < 2 {
			t.Goodbye(p)
		}
	}
	return a.Wait
}

func TestSuspectOfAnEarlierDeathStaysOne(t *testing.T) {
	if got := waitAfterTwoDeaths(); got != place.WaitSuspects {
		t.Errorf("got %q, want that the gate waits for the first suspect", got)
	}
}

func TestSuspectIsTriedAloneAfterTheEndOfAProcessAtWhichItHasOnlyWaited(t *testing.T) {
	table := place.New(1, place.Config{Lease: lease, AttemptsMax: attemptsMax})
	connect := func(session string) *place.Process {
		p := table.Connect(&remote.Hello{Session: session, App: "a", Services: []string{"s"}})
		table.Report(p, &remote.Report{})
		table.Effects()
		return p
	}
	submit := func(token uint64) *place.Attempt {
		a := &place.Attempt{Fingerprint: msg.Fingerprint{byte(token)}, Assignment: remote.Assignment{Token: token, Attempt: 1,
			Invocation: remote.Invocation{Target: remote.Target{App: "a", Type: "s"}, Flow: fmt.Sprint(token)}}}
		table.Submit(a)
		table.Effects()
		return a
	}

	// A process ends with two attempts, whose retries take turns at the next one.
	first := connect("first")
	submit(1)
	submit(2)
	table.Goodbye(first)
	second := connect("second")
	tried, suspect := submit(1), submit(2)
	if tried.Wait != "" || suspect.Wait != place.WaitSuspects {
		t.Fatalf("got %q and %q, want that the second retry waits for the first", tried.Wait, suspect.Wait)
	}

	// The second process ends without a new suspect.
	table.Dismiss(second)
	table.Goodbye(second)
	connect("third")
	if other := submit(3); suspect.Wait != "" || other.Wait != place.WaitSuspects {
		t.Errorf("got %q for the suspect and %q for other work, want that only the suspect runs", suspect.Wait, other.Wait)
	}
}

// In these clusters, two culprits end their processes without a Goodbye while the suspects of the other
// node wait for their turns.
func TestSuspectsThatWaitAtADeadProcessStaySuspects(t *testing.T) {
	for _, seed := range []uint64{832, 1373} {
		if wrong := newWorld(seed).run(); wrong != "" {
			t.Errorf("seed %d: %s", seed, wrong)
		}
	}
}
