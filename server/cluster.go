package server

import (
	"context"
	"errors"
	"net"
	"strconv"

	"github.com/holdfast-io/holdfast/host/postgres"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/httpapi"
	"github.com/holdfast-io/holdfast/internal/node"
)

// ClusterPort is the usual port for connections between nodes.
const ClusterPort = 7071

// clusterNode is a running node of a cluster.
type clusterNode struct{ *node.ClusterNode }

var _ running = clusterNode{}

// join joins the cluster and starts a node.
func (s *Server) join(ctx context.Context) (running, *storage, error) {
	listener, err := s.listenForNodes(ctx)
	if err != nil {
		return nil, nil, explain("join the cluster", err)
	}
	address := s.config.Advertise
	if address == "" {
		address = listener.Addr().String()
	}
	cluster, err := postgres.Open(ctx, postgres.Config{
		URL: s.config.Cluster, Partitions: s.config.Partitions, Groups: s.config.Groups,
		Address: address, NodeURL: s.nodeURL(address), Version: s.program.Describe().CodeVersion, Logger: s.config.Logger,
	})
	if err != nil {
		return nil, nil, explain("join the cluster", errors.Join(err, listener.Close()))
	}
	s.config.Logger.Info("joined the cluster", "node", cluster.Self().String(), "address", address,
		"partitions", cluster.Identity().Partitions, "groups", cluster.Identity().Groups)
	n, err := node.Join(ctx, node.ClusterConfig{
		Config: node.Config{
			Program: withClient{s.program, s.conn}, Logger: s.config.Logger,
			Limits:    engine.Limits{Retention: s.config.Retention, RetentionMin: s.config.RetentionMin},
			Executors: s.config.Executors, BodyBytesMax: int(s.config.BodyBytesMax),
		},
		Cluster: cluster, Listener: listener,
	})
	if err != nil {
		return nil, nil, errors.Join(explain("join the cluster", err), cluster.Close())
	}
	return clusterNode{n}, &storage{name: "cluster", room: n.Room, close: cluster.Close}, nil
}

// Door implements running.
func (n clusterNode) Door() httpapi.Door { return n.ClusterNode.Door() }

// nodeURL returns the URL of this node for clients. A server that listens on all interfaces
// has the host under which other nodes know it.
func (s *Server) nodeURL(advertised string) string {
	name, port, _ := net.SplitHostPort(s.Addr()) // the address of a listener
	if net.ParseIP(name).IsUnspecified() {
		name, _, _ = net.SplitHostPort(advertised)
	}
	return "http://" + net.JoinHostPort(name, port)
}

// listenForNodes opens the port for other nodes. It prefers ClusterPort.
func (s *Server) listenForNodes(ctx context.Context) (net.Listener, error) {
	if s.config.Advertise != "" {
		_, port, err := net.SplitHostPort(s.config.Advertise)
		if err != nil {
			return nil, err
		}
		return listen(ctx, ":"+port)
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
