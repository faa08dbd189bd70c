package byzantine

// The explorer tries all schedules of the end of an epoch. n1 to n3 have counters, and n4 replaces the
// liar n3. The motion is approved, and n1 gets it while it has an entry of its own. No heartbeat passes
// at n1 and n2, so there is no view change. The newcomer asks for the state once.

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/explore"
)

var (
	epochOfThree  = firstEpoch([]replica.ID{1, 2, 3})
	thirdByFourth = Replacement{3, NewMember(4, "", SimulatedKeys(4))}
	errForged     = errors.New("a node applies a forged entry")
)

// explored keeps the applied entries in a field, where the explorer sees them.
type explored struct {
	log   *Log
	state string
}

func exploredSystem(plant func(*Log)) replica.System[string, string] {
	return replica.NewSystem(func(c *replica.Context, deliver func(string)) *explored {
		x := &explored{}
		set := func(state string) {
			x.state = state
			deliver(state)
		}
		keys := SimulatedKeys(c.Self())
		x.log = NewTrusted(c, NewStoredCounter(c.In("counter"), keys), Config{
			Keys: keys, Epoch: &epochOfThree,
			Apply:    func(_ uint64, data []byte) { set(x.state + string(data) + " ") },
			Snapshot: func() []byte { return []byte(x.state) },
			Restore:  func(state []byte) { set(string(state)) },
			OnEpoch:  func(Epoch) { set(x.state + "| ") },
		})
		x.log.ticker.Stop()
		plant(x.log)
		return x
	}, func(x *explored, text string) {
		switch text {
		case "motion":
			x.log.tell(1, message{Requests: []request{motionOf(approval{0, thirdByFourth}, 1, 2)}})
		case "join":
			x.log.tell(1, message{Status: &status{}})
		default:
			x.log.Propose([]byte(text))
		}
	})
}

// newLeavingLiar returns a function that sends one of the lies to one of the nodes.
func newLeavingLiar(c *replica.Context, _ func(string)) func() {
	link := replica.NewLink(c, func(replica.ID, message) {})
	return func() {
		lies := []message{
			{Epoch: 1, Requests: []request{requestOf(3, "forged")}},
			sealOf(epochOfThree, thirdByFourth, forgedImage, 3),
		}
		link.Send([]replica.ID{1, 2, 4}[c.Choose(3)], lies[c.Choose(len(lies))])
	}
}

// exploreReplacement also reports whether the newcomer applies the entry in some schedule.
func exploreReplacement(plant func(*Log), faults replica.Faults) (result explore.Result, joins bool, err error) {
	m := explore.Model[string, string]{System: exploredSystem(plant), Nodes: 4, Faults: faults}
	m.Check = func(h replica.History[string]) error {
		joins = joins || slices.Contains(h.Delivered[3], "| entry ")
		longest := ""
		for _, state := range slices.Concat(h.Delivered...) {
			switch {
			case strings.Contains(state, "forged"):
				return errForged
			case strings.HasPrefix(state, longest):
				longest = state
			case !strings.HasPrefix(longest, state):
				return fmt.Errorf("%w: %q and %q", errDiffer, state, longest)
			}
		}
		if i := slices.IndexFunc(h.Accusations, func(a replica.Accusation) bool { return a.Accused != 3 }); i >= 0 {
			return fmt.Errorf("an honest node is accused: %+v", h.Accusations[i])
		}
		return nil
	}
	m.Replace(3, replica.NewSystem(newLeavingLiar, func(lie func(), _ string) { lie() }))
	m.Ask(1, "motion")
	m.Ask(1, "entry")
	m.Ask(3, "lie")
	m.Ask(4, "join")
	result, err = m.Run()
	return result, joins, err
}

func TestReplacementIsSafeInAllSchedules(t *testing.T) {
	fulltest.Slow(t, "explores all schedules")
	result, joins, err := exploreReplacement(func(*Log) {}, replica.Faults{Crashes: 1})
	if err != nil || !result.Complete() || !joins {
		t.Fatalf("got %v, and the newcomer joins: %t\n%v", err, joins, result)
	}
	t.Log(result)
}

func TestExplorerFindsPlantedBugsOfReplacements(t *testing.T) {
	fulltest.Slow(t, "explores all schedules")
	for name, plant := range map[string]func(*Log){
		"a newcomer trusts one signature": func(l *Log) {
			if l.self == 4 {
				l.quorum = 1
			}
		},
		"the removed key still counts": func(l *Log) {
			l.config.OnEpoch = func(e Epoch) {
				e.Members[2] = Member{ID: 3}
				l.setEpoch(e)
			}
		},
	} {
		if result, _, err := exploreReplacement(plant, replica.Faults{}); !errors.Is(err, errForged) {
			t.Errorf("%s: got %v, want %v\n%v", name, err, errForged, result)
		}
	}
}
