//go:build integration

package live

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Protocols such as Bracha's broadcast send each message once.
func TestPeerThatReturnsGetsItsMessages(t *testing.T) {
	c := &cluster{t: t}
	second := c.config(2, 1)
	n1, n2 := c.start(c.config(1, 2)), c.start(second)
	n1.wantOutage(2, "<nil>")
	c.ports.Delete(address(2))
	must(0, n2.Close())
	n1.wantOutage(2, "no such host")
	n1.send(2, "old")
	n1.loop.peers()[2].noteOutage(errDialing, true) // as after a long outage
	second.Log = c.config(2).Log
	c.start(second).want("n1: old")
}

func TestPeerThatReturnsGetsNoOldMessagesWithDropStale(t *testing.T) {
	c := &cluster{t: t}
	first, second := c.config(1, 2), c.config(2, 1)
	first.DropStale = true
	n1, n2 := c.start(first), c.start(second)
	n1.wantOutage(2, "<nil>")
	c.ports.Delete(address(2))
	must(0, n2.Close())
	n1.wantOutage(2, "no such host")
	n1.send(2, "old")
	livetest.Eventually(t, "the loss", func() bool { return n1.Statistics().Lost > 0 })
	second.Log = c.config(2).Log
	n2 = c.start(second)
	n1.wantOutage(2, "<nil>")
	n1.send(2, "new")
	n2.want("n1: new")
}
