package place_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/frontend/remote/place"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// checkSlots fails if a process has got more first attempts of a service than it has slots. It may have
// adopted more.
func (n *node) checkSlots(p *place.Process, a *place.Attempt) {
	if p.Hello.Slots == 0 || !a.Invocation.Target.IsService() {
		return
	}
	var count uint32
	for _, j := range n.w.jobs {
		if other := n.table.Current(p, j.token, j.number); other != nil && !other.Inherited && j.number == 1 && j.target == a.Invocation.Target {
			count++
		}
	}
	if count > p.Hello.Slots {
		n.w.fail("%s runs %d attempts of %v in %d slots", p.Hello.Session, count, a.Invocation.Target, p.Hello.Slots)
	}
}

func TestSlotsBoundBytesAndKeepTheOrder(t *testing.T) {
	table := place.New(1, place.Config{Lease: lease, AttemptsMax: attemptsMax})
	table.Open()
	p := table.Connect(&remote.Hello{Session: "p", App: "a", Services: []string{"s"}, Slots: 100})
	table.Report(p, &remote.Report{})
	wantAssigned := func(want ...uint64) {
		t.Helper()
		var got []uint64
		for _, e := range table.Effects() {
			if e.Kind == place.EffectAssign {
				got = append(got, e.Attempt.Token)
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("got the assignments %v, want %v", got, want)
		}
	}
	large := make([]byte, 32<<20)
	for n, body := range [][]byte{large, large, nil, nil, large, nil} {
		name := fmt.Sprint(n)
		table.Submit(&place.Attempt{Fingerprint: msg.FingerprintOf(name), Assignment: remote.Assignment{Token: uint64(n + 1), Attempt: 1,
			Invocation: remote.Invocation{Request: name, Flow: name, Target: remote.Target{App: "a", Type: "s"}, Body: body}}})
	}
	wantAssigned(1, 2)
	table.Complete(p, &remote.Completion{Token: 2, Attempt: 1})
	wantAssigned(3, 4, 5)
	table.Complete(p, &remote.Completion{Token: 3, Attempt: 1})
	wantAssigned()
	table.Complete(p, &remote.Completion{Token: 1, Attempt: 1})
	wantAssigned(6)
}
