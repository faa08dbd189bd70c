package member_test

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/node/cluster/member"
	"github.com/holdfast-io/holdfast/internal/node/cluster/watch"
)

func TestNodeStandsInOnlyAfterTheBetterOnesHadTheirTime(t *testing.T) {
	chosen, self, owner := host.NodeID{1}, host.NodeID{2}, host.NodeID{3}
	const never = time.Minute
	for name, c := range map[string]struct {
		self    host.Node
		owner   host.Node // without an id, the log group is vacant
		offered bool
		want    time.Duration
	}{
		"vacant":                  {self: host.Node{Rank: 2}, want: member.Overdue},
		"vacant, older version":   {self: host.Node{Rank: 1}, want: member.LastResort},
		"vacant, drained":         {self: host.Node{Rank: 2, Drained: true}, want: member.LastResort},
		"vacant, leaving":         {self: host.Node{Rank: 2, Leaving: true}, want: never},
		"served":                  {self: host.Node{Rank: 2}, owner: host.Node{ID: owner}, want: never},
		"offered":                 {self: host.Node{Rank: 2}, owner: host.Node{ID: owner}, offered: true, want: member.Overdue},
		"owner leaves":            {self: host.Node{Rank: 2}, owner: host.Node{ID: owner, Leaving: true}, want: member.Overdue},
		"owner is drained":        {self: host.Node{Rank: 2}, owner: host.Node{ID: owner, Drained: true}, want: member.Overdue},
		"newer owner that leaves": {self: host.Node{Rank: 1}, owner: host.Node{ID: owner, Leaving: true}, want: never},
	} {
		c.self.ID, c.owner.Rank, c.owner.Connected = self, 2, true
		d := &host.Directory{Nodes: []host.Node{{ID: chosen, Rank: 2}, c.self}, Groups: []host.Ownership{{Epoch: 7, Owner: c.owner.ID, Rank: 2}}}
		if c.owner.ID == owner {
			d.Nodes = append(d.Nodes, c.owner)
		}
		m := member.New(self, 1)
		if c.offered {
			m.Offered(0, 7)
		}
		var got time.Duration
		for ; got < never && len(m.Observe(time.Hour+got, d)) == 0; got += watch.BeatEvery {
			for i := range d.Nodes {
				d.Nodes[i].Beat++
			}
		}
		if got < c.want || got > c.want+watch.BeatEvery {
			t.Errorf("%s: the node acts after %v, want %v", name, got, c.want)
		}
	}
}
