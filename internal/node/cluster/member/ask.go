package member

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/host"
)

// This file decides for how long a node waits for an owner to yield a log group (docs/design/cluster-placement.md#departing-nodes).

const (
	// YieldWait bounds the wait. An owner uses up to 2.6 s by design, and a busy one needs more. If the receiver
	// gave up just before the answer, the log group would stop in vain.
	YieldWait = 10 * time.Second
	// askEvery is the time between two requests. An owner ignores those that arrive while it still loads the log group.
	askEvery = time.Second
)

// ErrOwnerGone ends a Take whose owner may be dead or has given up the log group. It is no fault of this node.
var ErrOwnerGone = errors.New("the owner is disconnected or no longer owns the log group")

// mayAsk reports whether an owner can be asked to yield. A wait for one that may be dead would delay the failover.
func (m *Member) mayAsk(d *host.Directory, owner host.NodeID) bool {
	connected := slices.ContainsFunc(d.Nodes, func(n host.Node) bool { return n.ID == owner && n.Connected })
	heard := m.Hears == nil || m.Hears(owner)
	return connected && heard && !m.releases(d, owner)
}

// Ask reports whether the caller has to send the request of a Take to the owner now. The caller repeats the call, with
// the latest directory, until the owner has yielded. An error ends the wait, and belongs to NotOpened.
func (m *Member) Ask(now time.Duration, d *host.Directory, a *Action) (send bool, err error) {
	g, entry := &m.groups[a.Group], &d.Groups[a.Group]
	switch {
	case entry.Epoch > a.Epoch:
		return false, fmt.Errorf("take over log group %d after epoch %d: %w", a.Group, a.Epoch, host.ErrFenced)
	case entry.Owner != a.From || !m.mayAsk(d, a.From):
		return false, fmt.Errorf("take over log group %d from node %v: %w", a.Group, a.From, ErrOwnerGone)
	case g.firstAsked.exceeds(now, YieldWait):
		return false, fmt.Errorf("node %v has not yielded log group %d within %v", a.From, a.Group, YieldWait)
	case g.firstAsked != 0 && now-g.lastAsked < askEvery:
		return false, nil
	}

	g.firstAsked.set(now, true)
	g.lastAsked = now
	return true, nil
}

// Expects reports whether this node has asked for a log group that it does not run yet. A request cannot be withdrawn,
// so a node that leaves stays until it has passed such a log group on.
func (m *Member) Expects() bool {
	return slices.ContainsFunc(m.groups, func(g group) bool { return g.firstAsked != 0 })
}
