package member_test

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/cluster/member"
)

func TestLogGroupIsSeizedOnlyFromAnOwnerThatKeepsFailingInSilence(t *testing.T) {
	self, owner := host.NodeID{1}, host.NodeID{2}
	for name, c := range map[string]struct {
		after func(*member.Member, *host.Directory) // each new epoch
		want  msg.Epoch                             // 0: never
	}{
		"it fails":           {func(*member.Member, *host.Directory) {}, 3},
		"it loads for long":  {func(_ *member.Member, d *host.Directory) { d.Groups[0].Epoch = 1 }, 0},
		"it runs each epoch": {func(m *member.Member, d *host.Directory) { m.Served(0, d.Groups[0].Epoch) }, 0},
		"it offers":          {func(m *member.Member, d *host.Directory) { m.Offered(0, d.Groups[0].Epoch-1) }, 0},
		"it is not heard":    {func(m *member.Member, _ *host.Directory) { m.Hears = func(host.NodeID) bool { return false } }, 0},
		"the database fails": {func(m *member.Member, _ *host.Directory) { m.Miss() }, 0},
		"this node leaves":   {func(_ *member.Member, d *host.Directory) { d.Nodes[0].Leaving = true }, 0},
	} {
		d := &host.Directory{Nodes: []host.Node{{ID: self}, {ID: owner, Connected: true}}, Groups: []host.Ownership{{Owner: owner}}}
		m := member.New(self, 1)
		m.Hears = func(id host.NodeID) bool { return id == owner }
		var got msg.Epoch
		for now := time.Second; now < time.Minute; now += time.Second {
			d.Nodes[1].Beat++
			d.Groups[0].Epoch++
			c.after(m, d)
			for _, a := range m.Observe(now, d) {
				if a.Kind == member.Seize {
					got = a.Epoch
				}
			}
		}
		if got != c.want {
			t.Errorf("%s: seized after epoch %d, want %d", name, got, c.want)
		}
	}
}
