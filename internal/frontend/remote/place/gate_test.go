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

// In these clusters, two culprits end their processes without a Goodbye while the suspects of the other
// node wait for their turns.
func TestSuspectsThatWaitAtADeadProcessStaySuspects(t *testing.T) {
	for _, seed := range []uint64{832, 1373} {
		if wrong := newWorld(seed).run(); wrong != "" {
			t.Errorf("seed %d: %s", seed, wrong)
		}
	}
}
