package server

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"strconv"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/postgres"
	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/base/bind"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/store/spill"
)

// ClusterPort is the usual port for connections between nodes.
const ClusterPort = 7071

// clusterNode is a running node of a cluster.
type clusterNode struct{ *node.ClusterNode }

var _ running = clusterNode{}

// clusterMember is the part of a clusterNode that a Server keeps. It hides the types of the engine
// from importers, which would compile its generic code again (docs/adr/0042).
type clusterMember struct {
	httpapi.Cluster
	handOver func(context.Context) error
}

// join joins the cluster and starts a node.
func (s *Server) join(ctx context.Context) (running, *storage, error) {
	m := &membership{server: s, partitions: s.config.Partitions, groups: s.config.Groups}
	cluster, listener, err := m.openFirst(ctx)
	if err != nil {
		return nil, nil, explain("join the cluster", err)
	}
	n, err := node.Join(ctx, node.ClusterConfig{
		Config: node.Config{
			Program: withClient{s.wrap(s.program), s.conn}, Logger: s.config.Logger,
			Limits:    engine.Limits{Retention: s.config.Retention, RetentionMin: s.config.RetentionMin},
			Executors: s.config.Executors, BodyBytesMax: int(s.config.BodyBytesMax), Memory: s.memory,
		},
		Files:   spill.New(os.TempDir(), s.config.FinishedBytesMax, s.config.Logger),
		Cluster: cluster, Listener: listener, Rejoin: m.open, ConfirmReplies: s.config.ConfirmReplies,
		Observers: observers(s.config.Frontends),
		Entered: func(n *node.ClusterNode) {
			s.joined.Store(&clusterMember{n, n.HandOver})
			s.gate.explain(n.Door().Ready)
		},
	})
	if err != nil {
		return nil, nil, errors.Join(explain("join the cluster", err), m.close())
	}
	return clusterNode{n}, &storage{name: "cluster", room: n.Room, close: m.close}, nil
}

// handOver moves the log groups of a cluster's node away while it still serves, for up to half of
// the time of a shutdown. Requests in progress then cannot delay the moves, and actors need not
// wait for them.
func (s *Server) handOver(ctx context.Context) {
	if n := s.joined.Load(); n != nil {
		ctx, cancel := context.WithTimeout(ctx, s.config.ShutdownTimeout/2)
		defer cancel()
		_ = n.handOver(ctx) // Close tries again, and returns the error
	}
}

// operated returns httpapi.Config.Cluster.
func (s *Server) operated() func() (httpapi.Cluster, *msg.Error) {
	if s.config.Cluster == "" {
		return nil
	}
	return func() (httpapi.Cluster, *msg.Error) {
		if n := s.joined.Load(); n != nil {
			return n, nil
		}
		return nil, refusals[phaseStarting]
	}
}

// membership is the connection of a server to the database of its cluster.
type membership struct {
	server             *Server
	partitions, groups int
	lineage            postgres.Lineage
	cluster            host.Cluster // nil: not connected
}

// open joins the cluster as a new node, in place of the last one.
func (m *membership) open(ctx context.Context) (host.Cluster, net.Listener, error) {
	_ = m.close() // the other nodes find out by themselves
	s := m.server
	listener, err := s.listenForNodes(ctx)
	if err != nil {
		return nil, nil, err
	}
	address := cmp.Or(s.config.Advertise, listener.Addr().String())
	cluster, err := postgres.Open(ctx, postgres.Config{
		URL: s.config.Cluster, Partitions: m.partitions, Groups: m.groups,
		Address: address, NodeURL: s.nodeURL(address), Version: s.program.Describe().CodeVersion, Logger: s.config.Logger,
		App: s.program.Describe().App, Kinds: s.program.Describe().Kinds, Lineage: m.lineage, KeyCheck: s.keyCheck(),
	})
	if err != nil {
		return nil, nil, errors.Join(err, listener.Close())
	}
	m.lineage = cluster.Lineage()
	m.cluster, m.partitions, m.groups = cluster, cluster.Identity().Partitions, cluster.Identity().Groups
	s.config.Logger.Info("joined the cluster", "node", cluster.Self().String(), "address", address, "listen", listener.Addr().String(),
		"partitions", m.partitions, "groups", m.groups)
	return watchedCluster{cluster, &s.metrics.node.checkpoint}, listener, nil
}

// watchedCluster opens each log group as a watchedHost.
type watchedCluster struct {
	host.Cluster
	published *atomic.Int64
}

// Host implements host.Cluster.
func (c watchedCluster) Host(ctx context.Context, group uint16, last msg.Epoch) (host.Host, error) {
	h, err := c.Cluster.Host(ctx, group, last)
	return watchedHost{h, c.published}, err
}

func (m *membership) close() (err error) {
	if m.cluster != nil {
		err, m.cluster = m.cluster.Close(), nil
	}
	return err
}

// Door implements running.
func (n clusterNode) Door() httpapi.Door { return n.ClusterNode.Door() }

// nodeURL returns the URL of this node for clients. A server that listens on all interfaces
// has the host under which other nodes know it.
func (s *Server) nodeURL(advertised string) string {
	if s.config.Listen == ListenOff {
		return ""
	}
	name, port, _ := net.SplitHostPort(s.Addr()) // the address of a listener
	if net.ParseIP(name).IsUnspecified() {
		name, _, _ = net.SplitHostPort(advertised)
	}
	if s.config.Access.config().HasTLS() {
		return "https://" + net.JoinHostPort(name, port)
	}
	return "http://" + net.JoinHostPort(name, port)
}

// listenForNodes opens the port for other nodes. It prefers ClusterPort.
func (s *Server) listenForNodes(ctx context.Context) (net.Listener, error) {
	if s.config.Advertise != "" {
		return bind.Advertised(ctx, new(net.ListenConfig).Listen, s.config.Advertise)
	}
	ip, err := postgres.LocalIP(ctx, s.config.Cluster)
	if err != nil {
		return nil, err
	}
	l, err := listen(ctx, net.JoinHostPort(ip, strconv.Itoa(ClusterPort)))
	if err != nil {
		l, err = listen(ctx, net.JoinHostPort(ip, "0"))
	}
	return l, err
}
