package member_test

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/cluster/member"
	"github.com/holdfast-io/holdfast/internal/node/cluster/watch"
	"github.com/holdfast-io/holdfast/internal/node/cluster/wire"
	"github.com/holdfast-io/holdfast/internal/testkit/seedtest"
)

// Goal: after nodes crash, pause, leave and join, each log group soon has one owner that
// runs it, and no two nodes run a group while both may answer for it. Method: random
// histories of nodes that share storage in memory.

const (
	groups = 5
	tick   = 50 * time.Millisecond
)

// node is a process of the cluster.
type node struct {
	id      host.NodeID
	decides *member.Member
	storage *memory.Member
	pause   time.Duration // end of a pause
	beat    time.Duration // start of the last successful beat
	runs    map[uint16]msg.Epoch
}

type cluster struct {
	*seedtest.T
	store *memory.Cluster
	now   time.Duration
	names byte
	nodes []*node
}

func newCluster(t *seedtest.T) *cluster {
	c := &cluster{T: t, now: time.Hour}
	c.store = memory.NewCluster(memory.ClusterConfig{
		Config: memory.Config{Identity: host.Identity{Partitions: groups, Groups: groups}}, Now: func() msg.Time { return msg.Time(c.now) },
	})
	return c
}

func (c *cluster) join() {
	c.names++
	id := host.NodeID{c.names}
	c.nodes = append(c.nodes, &node{id: id, decides: member.New(id, groups), storage: c.store.Join(id, ""), runs: map[uint16]msg.Epoch{}})
}

// remove ends the process of a node.
func (c *cluster) remove(n *node) {
	for i := range c.nodes {
		if c.nodes[i] == n {
			c.nodes = append(c.nodes[:i:i], c.nodes[i+1:]...)
			return
		}
	}
}

// disturb does something to a random node.
func (c *cluster) disturb() {
	if len(c.nodes) < 2 {
		c.join()
		return
	}
	n := seedtest.Of(c.T, c.nodes...)
	switch seedtest.Of(c.T, "join", "crash", "pause", "leave", "close") {
	case "join":
		c.join()
	case "crash":
		n.storage.Disconnect()
		c.remove(n)
	case "pause":
		n.pause = c.now + time.Duration(seedtest.In(c.T, 0, 10_000))*time.Millisecond
	case "leave":
		_ = n.storage.Leave(c.Context())
	case "close":
		_ = n.storage.Close()
		c.remove(n)
	}
}

func (c *cluster) run(during time.Duration) {
	for end := c.now + during; c.now < end; c.now += tick {
		for _, n := range append([]*node(nil), c.nodes...) {
			if n.pause <= c.now && c.now-n.beat >= watch.BeatEvery {
				c.step(n)
			}
		}
		c.checkOwners()
	}
}

func (c *cluster) step(n *node) {
	d, err := n.storage.Beat(c.Context())
	if err != nil {
		c.remove(n) // it counts as dead, and its process ends
		return
	}
	n.beat = c.now
	for _, a := range n.decides.Observe(c.now, &d) {
		switch a.Kind {
		case member.Bury:
			_, _ = n.storage.Bury(c.Context(), a.Node.ID, a.Node.Beat)
		case member.Open:
			c.open(n, a.Group, a.Epoch)
		case member.Take:
			if c.yield(a.From, a.Group, d.Groups[a.Group].Epoch) && seedtest.In(c.T, 0, 9) > 0 {
				c.open(n, a.Group, a.Epoch)
			} else {
				n.decides.Failed(a.Group, c.now)
			}
		case member.Close:
			delete(n.runs, a.Group)
			n.decides.Closed(a.Group)
		}
	}
}

func (c *cluster) open(n *node, group uint16, last msg.Epoch) {
	var epoch msg.Epoch
	h, err := n.storage.Host(c.Context(), group, last)
	if err == nil {
		epoch, _, err = h.Log().Acquire(c.Context())
	}
	if err != nil {
		n.decides.Failed(group, c.now)
		return
	}
	n.runs[group] = epoch
	n.decides.Opened(group, epoch)
}

// yield makes a node stop a log group for another one.
func (c *cluster) yield(from host.NodeID, group uint16, epoch msg.Epoch) bool {
	for _, n := range c.nodes {
		if n.id == from && n.pause <= c.now && n.decides.Yield(group, epoch) {
			delete(n.runs, group)
			n.decides.Yielded(group, c.now)
			return true
		}
	}
	return false
}

func (c *cluster) checkOwners() {
	answering := map[uint16]host.NodeID{}
	for _, n := range c.nodes {
		for group := range n.runs {
			if c.now-n.beat > watch.Lease {
				continue
			}
			if other, twice := answering[group]; twice {
				c.Fatalf("nodes %v and %v both answer for group %d", other, n.id, group)
			}
			answering[group] = n.id
		}
	}
}

func TestEachGroupSoonHasOneOwner(t *testing.T) {
	seedtest.Check(t, func(t *seedtest.T) {
		c := newCluster(t)
		c.join()
		for range seedtest.In(t, 1, 15) {
			c.disturb()
			c.run(time.Duration(seedtest.In(t, 0, 4000)) * time.Millisecond)
		}
		c.join() // the others may all be leaving
		c.run(time.Minute)
		for group := range uint16(groups) {
			owners := 0
			for _, n := range c.nodes {
				if _, runs := n.runs[group]; runs {
					owners++
				}
			}
			if owners != 1 {
				t.Fatalf("group %d has %d owners a minute after the last event", group, owners)
			}
		}
	})
}

func TestGroupsWithoutActivitiesMoveFirst(t *testing.T) {
	a, b := host.NodeID{1}, host.NodeID{2}
	m := member.New(b, 3)
	m.SetLoad(0, 1, wire.Load{Activities: 1})
	m.SetLoad(2, 1, wire.Load{Activities: 1})
	got := m.Observe(1, &host.Directory{Nodes: []host.Node{{ID: a, Connected: true}, {ID: b}}, Groups: []host.Ownership{{Owner: a}, {Owner: a}, {Owner: a}}})
	if len(got) != 1 || got[0].Kind != member.Take || got[0].Group != 1 {
		t.Errorf("got %+v, want to take log group 1", got)
	}
}

func TestOwnerWithoutASessionIsNotAskedToYield(t *testing.T) {
	a, b := host.NodeID{1}, host.NodeID{2}
	d := &host.Directory{Nodes: []host.Node{{ID: a}, {ID: b, Connected: true}}, Groups: []host.Ownership{{Owner: a}, {Owner: a}}}
	if got := member.New(b, 2).Observe(1, d); len(got) != 0 {
		t.Errorf("got %+v, want no action", got)
	}
}
