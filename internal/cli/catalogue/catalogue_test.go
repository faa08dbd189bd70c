package catalogue

// Each lab runs with its faults. Then weaker components and broken assumptions show that its
// check can fail, and scripted worlds reach the bounds.

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/broadcast"
	"github.com/holdfast-io/holdfast/replica/byzantine"
	"github.com/holdfast-io/holdfast/replica/detector"
	"github.com/holdfast-io/holdfast/replica/lab"
	"github.com/holdfast-io/holdfast/replica/link"
	"github.com/holdfast-io/holdfast/replica/sim"
)

var _ = fulltest.Spacious()

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestEachComponentKeepsItsGuarantees(t *testing.T) {
	for _, e := range Entries() {
		t.Run(e.Name, func(t *testing.T) { must(t, e.Lab.Search(fulltest.Count(8, 80))) })
	}
}

func TestRoundsAgreeWithAsManyFaultsAsAllowed(t *testing.T) {
	four := withFour(floodLab(2))
	four.Ask(4, "d")
	for _, x := range []Lab{four, kingLab(4, 1), kingLab(4, 2), kingLab(7, 1, 3)} {
		must(t, x.Search(fulltest.Count(100, 1000)))
	}
}

func TestKingDecidesTheValueOfAllHonestNodes(t *testing.T) {
	s := kingLab(4, 1).Scenario
	lie := s.Prepare
	s.Prepare = func(w *sim.World[string, string]) {
		lie(w)
		for id := range replica.ID(4) {
			w.Ask(id+1, "heads")
		}
		w.OnDeliver = func(id replica.ID, value string) {
			if value != "heads" {
				w.Fail(fmt.Errorf("%v decides %q, want heads", id, value))
			}
		}
	}
	must(t, s.Search(100))
}

// losing makes a lab lose all messages of n1, also after the storm.
func losing[Out any](x *lab.Lab[string, Out]) Lab {
	x.Prepare = func(w *sim.World[string, Out]) {
		askOften(w)
		w.Drop = func(from replica.ID, _ replica.Message) bool { return from == 1 }
	}
	return x
}

func TestPlantedBugsAreFound(t *testing.T) {
	notUniform, slow := linkLab(), floodLab(2)
	notUniform.Faults.Stops, slow.Delay = 1, 3*roundLength
	for _, c := range []struct {
		name string
		lab  Lab
		want string
	}{
		{"links as a uniform broadcast", notUniform, "0 times"},
		{"uniform as FIFO", broadcastLab(broadcast.NewUniform[string], fifo), "before"},
		{"FIFO as causal", broadcastLab(broadcast.NewFIFO[string], causal), "before"},
		{"causal as total", broadcastLab(broadcast.NewCausal[string], total), "before"},
		{"too few rounds", floodLab(0), "both"},
		{"rounds shorter than the delay", slow, "both"},
		{"two liars among four kings", kingLab(4, 1, 3), "both"},
		{"a client of pbft that accepts f replies", objectLab(objects{missing: 1}), "Text:1 lie"},
		{"a client of trusted that accepts f replies", objectLab(objects{trusted: true, missing: 1}), "Text:1 lie"},
		{"a mute detector", losing(detectorLab(detector.NewHeartbeat)), "believes"},
		{"a mute leader", losing(electionLab()), "follows"},
		{"mute gossip", losing(gossipLab()), "lacks"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if err := c.lab.Search(1000); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want an error with %q", err, c.want)
			}
		})
	}
}

func TestLateMessageOfARoundIsReported(t *testing.T) {
	for delay, want := range map[time.Duration]bool{roundLength / 2: false, 3 * roundLength: true} {
		w := sim.New(floodLab(1).System, sim.Config{Delay: delay})
		for id := range replica.ID(3) {
			w.Ask(id+1, "a")
		}
		must(t, w.Run(time.Second))
		if got := w.History().Accusations; len(got) > 0 != want {
			t.Errorf("delay %v: got the accusations %v, want some: %v", delay, got, want)
		}
	}
}

func TestOrderedLinkIsBoundedAndWorksAfterRestarts(t *testing.T) {
	var accepted []int
	w := sim.New(replica.NewSystem(func(c *replica.Context, deliver func(int)) *link.Ordered[int] {
		return link.NewOrdered(c, func(_ replica.ID, n int) { deliver(n) })
	}, func(o *link.Ordered[int], n int) {
		if o.Send(2, n) {
			accepted = append(accepted, n)
		}
	}), sim.Config{Faults: replica.Faults{Loss: 0.1}, Storm: time.Hour})
	for round, id := range []replica.ID{3, 2, 1} {
		w.Crash(id)
		w.Start(id)
		for n := range link.Window + 10 {
			w.Ask(1, round*10_000+n)
		}
		must(t, w.Run(10*time.Second))
	}
	if got := w.History().Delivered[1]; len(got) != 3*link.Window || !slices.Equal(got, accepted) {
		t.Errorf("got %d of %d accepted messages, want %d in order", len(got), len(accepted), 3*link.Window)
	}
}

func TestDetectorsLearnToTolerateAnUnsteadyNetwork(t *testing.T) {
	for _, x := range []*lab.Lab[string, detector.Change]{detectorLab(detector.NewHeartbeat), detectorLab(newAccrual)} {
		// detect returns the time to a suspicion, if each second begins with a gap.
		detect := func(gap time.Duration) time.Duration {
			w := sim.New(x.System, sim.Config{Nodes: 2})
			w.Drop = func(replica.ID, replica.Message) bool { return w.Now()%time.Second < gap }
			must(t, w.Run(10*time.Second))
			changes := len(w.History().Delivered[0])
			if must(t, w.Run(10*time.Second)); len(w.History().Delivered[0]) != changes || gap == 0 && changes > 0 {
				t.Errorf("gap %v: wrong suspicions go on: %v", gap, w.History().Delivered[0])
			}
			w.Crash(2)
			must(t, w.RunUntil(65*period, func() bool { return w.Root(1).(*detector.Detector).Suspects(2) }))
			return w.Now() - 20*time.Second
		}
		if steady, unsteady := detect(0), detect(6*period); steady > 4*period || unsteady <= steady {
			t.Errorf("detection takes %v, and %v with gaps; want 4 periods at most, and longer with gaps", steady, unsteady)
		}
	}
}

func TestRestartedLeaderDoesNotTakeTheLeadBack(t *testing.T) {
	w := sim.New(electionLab().System, sim.Config{})
	w.After(time.Second, func() { w.Crash(1) })
	w.After(2*time.Second, func() { w.Start(1) })
	must(t, w.Run(3*time.Second))
	if got := w.History().Delivered[2]; !slices.Equal(got, []replica.ID{1, 2}) {
		t.Errorf("got the leaders %v, want n1 and n2", got)
	}
}

func TestBroadcastsStayBoundedAndReportANodeThatIsBehind(t *testing.T) {
	for name, x := range map[string]*lab.Lab[string, event]{
		"causal": broadcastLab(broadcast.NewCausal[string]), "total": broadcastLab(broadcast.NewTotal[string]), "bracha": broadcastLab(byzantine.NewAll[string]),
	} {
		t.Run(name, func(t *testing.T) {
			w, sent := sim.New(x.System, sim.Config{Nodes: 4, Delay: 100 * time.Microsecond, Sync: 10 * time.Microsecond}), 0
			for _, missed := range []int{200, broadcast.Window + 10} {
				w.Crash(4)
				for range missed {
					w.Ask(1, "m")
					must(t, w.RunUntil(time.Minute, func() bool { return len(sinceStart(w.History(), 1)) > sent }))
					sent++
				}
				w.Crash(2)
				w.Start(2)
				w.Start(4)
				must(t, w.Run(2*time.Second))
				behind := w.Root(4).(*witness).sender.(interface{ Behind() bool }).Behind()
				if second, fourth := len(sinceStart(w.History(), 1)), len(sinceStart(w.History(), 3)); second != sent || fourth != 200 || behind != (missed > 200) {
					t.Errorf("n2 has %d of %d; n4 has missed %d, has %d, and is behind: %v", second, sent, missed, fourth, behind)
				}
			}
		})
	}
}

func TestGossipPassesThroughOtherNodesAndThenSendsOnlyDigests(t *testing.T) {
	w, messages := sim.New(gossipLab().System, sim.Config{}), 0
	w.Drop = func(from replica.ID, m replica.Message) bool { messages++; return from+m.To == 1+3 }
	for range 100 {
		w.Ask(1, "a")
	}
	w.Ask(3, "b")
	must(t, w.Run(time.Second))
	messages = 0
	must(t, w.Run(10*period))
	if got := last(w.History().Delivered[2]); !slices.Equal(got, []string{"a", "b"}) || messages != 30 {
		t.Errorf("got %v and %d messages, want a, b and 30 digests", got, messages)
	}
}
