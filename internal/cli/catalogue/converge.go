package catalogue

import (
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/crdt"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/detector"
	"github.com/holdfast-io/holdfast/replica/gossip"
	"github.com/holdfast-io/holdfast/replica/lab"
)

func newAccrual(c *replica.Context, period time.Duration, changed func(detector.Change)) *detector.Detector {
	return detector.NewAccrual(c, period, 8, changed)
}

func detectorLab(build func(*replica.Context, time.Duration, func(detector.Change)) *detector.Detector) *lab.Lab[string, detector.Change] {
	system := replica.NewSystem(func(c *replica.Context, deliver func(detector.Change)) *detector.Detector {
		return build(c, period, deliver)
	}, func(*detector.Detector, string) {})
	x := newLab(system, func(h replica.History[detector.Change]) error {
		for _, i := range settled(h) {
			trusted := slices.Repeat([]bool{true}, len(h.Up))
			for _, change := range sinceStart(h, i) {
				trusted[change.Node-1] = !change.Suspected
			}
			if !slices.Equal(trusted, h.Up) {
				return fmt.Errorf("n%d believes these nodes are up: %v, want %v", i+1, trusted, h.Up)
			}
		}
		return nil
	})
	x.Calm = 80 * period // 65 on a slow clock
	return x
}

func electionLab() *lab.Lab[string, replica.ID] {
	system := replica.NewSystem(func(c *replica.Context, deliver func(replica.ID)) *detector.Election {
		return detector.NewElection(c, period, deliver)
	}, func(*detector.Election, string) {})
	return newLab(system, func(h replica.History[replica.ID]) error {
		nodes := settled(h)
		for _, i := range nodes {
			if leader := last(h.Delivered[i]); leader == 0 || !h.Up[leader-1] || leader != last(h.Delivered[nodes[0]]) {
				return fmt.Errorf("n%d follows %v, which is down or not the leader of all", i+1, leader)
			}
		}
		return nil
	})
}

// set adds each text to a gossiped set, and delivers the elements.
type set struct {
	self   crdt.Replica
	gossip *gossip.Gossip[crdt.ORSet, *crdt.ORSet]
}

func newSet(c *replica.Context, deliver func([]string)) set {
	g := gossip.New(c, period, func(value *crdt.ORSet) { deliver(value.Elements()) })
	deliver(g.Value().Elements())
	return set{crdt.Replica(c.Self().String()), g}
}

func (s set) add(text string) {
	s.gossip.Update(func(value *crdt.ORSet) *crdt.ORSet { return value.Add(s.self, text) })
}

func gossipLab() *lab.Lab[string, []string] {
	x := newLab(replica.NewSystem(newSet, set.add), func(h replica.History[[]string]) error {
		for _, i := range settled(h) {
			for _, text := range slices.Concat(h.Delivered[i]...) {
				for _, j := range settled(h) {
					if !slices.Contains(last(h.Delivered[j]), text) {
						return fmt.Errorf("n%d lacks %s, which n%d has had", j+1, text, i+1)
					}
				}
			}
		}
		return nil
	})
	x.Ask(1, "hello")
	x.Prepare = askOften
	return x
}
