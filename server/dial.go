package server

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/clientwire"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
)

// publicDoor is the Door of callers over the network.
type publicDoor interface {
	httpapi.Door
	httpapi.CallDoor
	httpapi.ListenDoor
	translate.Clocked
}

// newUpgrader returns the Upgrader of the server's own port.
func (s *Server) newUpgrader(api *httpapi.Handler, door publicDoor) *httpapi.Upgrader {
	c := httpapi.UpgraderConfig{
		Handler: api, Door: door, Logger: s.config.Logger,
		Guarded: api.Port(api).Behind(s.guard),
	}
	if cluster, ok := s.backend.(*clusterBackend); ok {
		c.Owners = cluster.owners
	}
	u := httpapi.NewUpgrader(c)
	s.metrics.upgrader.Store(u)
	return u
}

// owners is httpapi.UpgraderConfig.Owners. The node has joined, because the gate has opened.
func (b *clusterBackend) owners() (node string, owners clientwire.Owners) {
	n := b.joined.Load()
	self, partitions := n.Identity()
	return self.String(), clientwire.Owners{Partitions: partitions, Groups: directOwners(n.Directory(), self)}
}

// directOwners returns the owner of each log group, if the clients of a node may call it. An owner with
// another version would refuse a new handler for good; a forwarded request is repeated until it has it.
func directOwners(directory host.Directory, self host.NodeID) (groups []clientwire.Node) {
	own := slices.IndexFunc(directory.Nodes, func(n host.Node) bool { return n.ID == self })
	others := map[host.NodeID]clientwire.Node{}
	for _, other := range directory.Nodes {
		if own >= 0 && other.ID != self && other.URL != "" && other.Version == directory.Nodes[own].Version {
			others[other.ID] = clientwire.Node{ID: other.ID.String(), URL: other.URL}
		}
	}
	for _, g := range directory.Groups {
		groups = append(groups, others[g.Owner])
	}
	return groups
}

// Open implements httpapi.CallDoor.
func (g *gate) Open() (broken <-chan struct{}, open bool) {
	if phase(g.phase.Load()) != phaseOpen {
		return nil, false
	}
	if g.ingress != nil {
		broken = g.ingress.Broken()
	}
	return broken, true
}

// Begin implements httpapi.CallDoor. It counts the request as Do does.
func (g *gate) Begin(c *ingress.Call) bool {
	g.inside.Add(1)
	if phase(g.phase.Load()) == phaseOpen && g.ingress != nil && g.ingress.Begin(c) {
		return true
	}
	g.endRequest()
	return false
}

// End implements httpapi.CallDoor.
func (g *gate) End(_ context.Context, c *ingress.Call, reply *msg.Reply, took time.Duration) {
	defer g.endRequest()
	g.ingress.End(c, reply.Err != ingress.ErrLeft)
	g.advise(reply)
	g.observe(c.Operation, reply.Err, took)
}
