package postgres

import (
	"testing"

	"github.com/holdfast-io/holdfast/host"
)

func beat(t *testing.T, c *Cluster) host.Directory {
	t.Helper()
	d, err := c.Beat(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func TestNodeWithoutSessionIsNotConnected(t *testing.T) {
	database := newURLInEachRun(t)
	p, address := newProxy(t, database)
	a, b := join(t, database).cluster, join(t, address).cluster
	beat(t, b)
	p.cut()
	for connected := true; connected; {
		connected = false
		for _, node := range beat(t, a).Nodes {
			connected = connected || node.ID == b.Self() && node.Connected
		}
	}
}

func TestClosedLogGroupKeepsNoConnection(t *testing.T) {
	w := join(t, newURLInEachRun(t))
	if err := w.acquire(); err != nil {
		t.Fatal(err)
	}
	g := w.log.(*group)
	connection := g.cluster.writers.idle[0]
	if g.Close(); !connection.IsClosed() {
		t.Error("the connection of the writer is open after Close")
	}
}
