package hosttest

import (
	"errors"

	"github.com/holdfast-io/holdfast/host"
)

func (m *member) mediator() host.Mediator {
	mediator, ok := m.Cluster.(host.Mediator)
	if !ok {
		m.Skip("the storage is no host.Mediator")
	}
	return mediator
}

func reportsTravel(c *cluster) {
	a, b := c.node("a"), c.node("b")
	for _, text := range []string{"one report", "the next"} {
		a.mediator().SetReport(text)
		a.beat()
		want := map[host.NodeID]string{a.Self(): text}
		for _, node := range b.beat().Nodes {
			if node.Report != want[node.ID] {
				c.Errorf("node %s: got report %q, want %q", node.Address, node.Report, want[node.ID])
			}
		}
	}
}

func ownerFrees(c *cluster) {
	a, b := c.node("a").own(0), c.node("b")
	err := errors.Join(a.mediator().Free(c.Context(), 0, a.epoch-1), b.mediator().Free(c.Context(), 0, a.epoch))
	if got := b.beat().Groups[0]; err != nil || got.Owner != a.Self() {
		c.Fatalf("got %+v and %v, want no effect of an old epoch or of another node", got, err)
	}
	err = a.mediator().Free(c.Context(), 0, a.epoch)
	if got := b.beat().Groups[0]; err != nil || got != (host.Ownership{Epoch: a.epoch}) {
		c.Fatalf("got %+v and %v, want a vacant group without a crash", got, err)
	}
	b.own(0).append("1")
}
