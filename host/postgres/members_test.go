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

// TestBeatConnectsAgainBeforeItHasTheLock breaks a session that does not have its lock yet.
func TestBeatConnectsAgainBeforeItHasTheLock(t *testing.T) {
	p, address := newProxy(t, newURL(t))
	c := join(t, address).cluster
	beat(t, c)
	c.locked = false
	p.cut()
	if _, err := c.Beat(t.Context()); err == nil {
		t.Error("beat on a broken connection: got no error")
	}
	beat(t, c)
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
