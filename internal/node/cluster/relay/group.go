package relay

import (
	"sync"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/cluster/wire"
)

// route is an opening of a log group, at this node or at another one.
type route struct {
	epoch   msg.Epoch
	command func(msg.Partition, msg.Command) // nil: the group is at node
	node    host.NodeID
}

// group is the relay's part for one log group.
type group struct {
	relay    *Relay
	number   uint16
	sessions *client.Sessions // identities for requests that have none

	mu      sync.Mutex
	route   *route           // nil: not known
	least   msg.Epoch        // openings with a lower epoch are over
	lost    msg.Time         // when the last route was lost
	calls   map[caller]*call // each caller waits, so they bound it; those of other nodes while the route is local
	sent    map[uint64]*call // those of them that are at another node, by number
	count   uint64           // of all calls
	holding bool             // some calls have a held reply
}

func newGroup(r *Relay, number uint16) *group {
	return &group{
		relay: r, number: number, sessions: client.NewSessionsFrom(r.config.Random),
		calls: map[caller]*call{}, sent: map[uint64]*call{},
	}
}

// current returns the route, or nil.
func (g *group) current() *route {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.route
}

// local returns the route if it leads to this node, and otherwise nil.
func (g *group) local() *route {
	if t := g.current(); t != nil && t.command != nil {
		return t
	}
	return nil
}

// open follows a new route, unless a later opening is known. See the package's comment for
// the order.
func (g *group) open(next *route) {
	g.mu.Lock()
	if next.epoch < g.least || g.route != nil && g.route.epoch >= next.epoch {
		g.mu.Unlock()
		return
	}
	last := g.replace(next)
	g.least = next.epoch
	g.mu.Unlock()
	g.announceClosed(last)
	if next.command != nil {
		g.relay.broadcast(wire.Frame{Kind: wire.KindOpened, Group: g.number, Epoch: next.epoch})
	}
	for _, other := range g.relay.groups {
		if other != g && !invariant.Mutated(invariant.SkipResend) {
			other.resend(g)
		}
	}
	g.repeat(next)
}

// close forgets the route if it is the opening with the epoch, or an earlier one.
func (g *group) close(epoch msg.Epoch) {
	var last *route
	g.mu.Lock()
	g.least = max(g.least, epoch+1)
	if g.route != nil && g.route.epoch < g.least {
		last = g.replace(nil)
	}
	g.mu.Unlock()
	g.announceClosed(last)
}

// replace changes the route and returns the last one. The caller holds the lock.
func (g *group) replace(next *route) (last *route) {
	last, g.route = g.route, next
	g.lost = g.relay.config.Now()
	g.takeCalls(func(k *call) bool { return k.from() != host.NodeID{} }) // their nodes send them to the next owner
	return last
}

// announceClosed tells the other nodes that an opening of this node is over. It may have ended
// because another node has a later one, and not all nodes are connected to that one.
func (g *group) announceClosed(last *route) {
	if last != nil && last.command != nil {
		g.relay.broadcast(wire.Frame{Kind: wire.KindClosed, Group: g.number, Epoch: last.epoch})
	}
}

// disconnect forgets a route through a node, and the requests that it has sent.
func (g *group) disconnect(peer host.NodeID) {
	g.mu.Lock()
	if g.route != nil && g.route.node == peer && !invariant.Mutated(invariant.KeepRoute) {
		g.replace(nil) // the same opening may be announced again on the next connection
	}
	gone := g.takeCalls(func(k *call) bool { return k.from() == peer })
	g.mu.Unlock()
	for _, k := range gone {
		k.route.command(k.partition, k.leaving())
	}
}

// resend asks the partitions of g, if it is at this node, to send again their messages to the
// partitions of another group.
func (g *group) resend(to *group) {
	t := g.local()
	if t == nil {
		return
	}
	for p := range g.partitions {
		for q := range to.partitions {
			t.command(p, msg.Command{Kind: msg.CommandResend, Partition: q})
		}
	}
}

// partitions yields the partitions of the group.
func (g *group) partitions(yield func(msg.Partition) bool) {
	for p := int(g.number); p < g.relay.config.Partitions; p += g.relay.config.Groups {
		if !yield(msg.Partition(p)) {
			return
		}
	}
}
