package sidecar_test

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/frontend/kar/frontend"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/node/nodetest"
	"github.com/holdfast-io/holdfast/internal/node/session"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/topic"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

const clusterGroups = 4

// cluster is a rig whose server is several nodes on storage in memory. Processes get the address
// of the oldest node.
type cluster struct {
	*rig
	config frontend.Config
	store  *memory.Cluster
	urls   sync.Map // by host.NodeID
	names  atomic.Int32
	barred string // session that cannot reach new nodes
	host   string // in the addresses that new nodes announce; empty: that of their wires
	nodes  []*member
}

// member is a node with its frontend. Processes reach it through a wire.
type member struct {
	*node.ClusterNode
	storage  atomic.Pointer[storage]
	frontend *frontend.Frontend
	wire     *wire
}

// storage is the storage of a node that may be cut off from it.
type storage struct {
	*memory.Member
	urls *sync.Map
	cut  atomic.Bool
}

var errCut = errors.New("the node is cut off")

func (s *storage) Beat(ctx context.Context) (host.Directory, error) {
	if s.cut.Load() {
		return host.Directory{}, errCut
	}
	d, err := s.Member.Beat(ctx)
	for n := range d.Nodes {
		url, _ := s.urls.Load(d.Nodes[n].ID)
		d.Nodes[n].URL = url.(string)
	}
	return d, err
}

func (s *storage) Leave(ctx context.Context) error {
	if s.cut.Load() {
		return errCut
	}
	return s.Member.Leave(ctx)
}

func newCluster(t *testing.T, nodes int, config frontend.Config) *cluster {
	t.Parallel() // the tests mostly wait for leases
	c := &cluster{rig: &rig{t: t, log: &livetest.Buffer{}}, config: config, store: memory.NewCluster(memory.ClusterConfig{
		Config: memory.Config{Identity: host.Identity{Partitions: 8, Groups: clusterGroups}},
		Now:    func() msg.Time { return msg.TimeOf(time.Now()) },
	})}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("log:\n%s", c.log)
		}
	})
	for range nodes {
		c.addNode()
	}
	return c
}

// addNode starts a node and waits until it has its share of the log groups.
func (c *cluster) addNode() *member {
	m := &member{frontend: frontend.New(c.config)}
	actors := m.frontend.Program()
	poller := session.NewPoller(discard)
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if session.IsPoll(r) {
			poller.Serve(w, r, "", m.frontend)
			return
		}
		m.frontend.ServeHTTP(w, r)
	}))
	c.t.Cleanup(web.Close)
	c.t.Cleanup(poller.Close)
	m.wire = newWire(c.t, web.Listener.Addr().String())
	m.wire.bar(c.barred)
	logger := slog.New(slog.NewTextHandler(c.log, nil)).With("self", m.wire.address())
	enter := func(context.Context) (host.Cluster, net.Listener, error) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, nil, err
		}
		id := host.NodeID{byte(c.names.Add(1))}
		c.urls.Store(id, "http://"+c.announced(m))
		m.storage.Store(&storage{Member: c.store.Join(id, l.Addr().String()), urls: &c.urls})
		return m.storage.Load(), l, nil
	}
	first, l, err := enter(c.t.Context())
	if err == nil {
		m.ClusterNode, err = node.Join(c.t.Context(), node.ClusterConfig{
			Config:  node.Config{Program: program.Join(actors, topic.New(topic.Config{})), Logger: logger, Rows: nodetest.Rows(c.t)},
			Cluster: first, Listener: l, Rejoin: enter, Observers: []node.Observer{m.frontend},
		})
	}
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { // before its rows are closed
		if slices.Contains(c.nodes, m) {
			c.crash(m)
		}
	})
	m.frontend.Open(m.Door(), logger)
	c.nodes = append(c.nodes, m)
	c.waitShares()
	return m
}

// announced returns the address under which processes know a node.
func (c *cluster) announced(m *member) string {
	name, port, _ := net.SplitHostPort(m.wire.address())
	return net.JoinHostPort(cmp.Or(c.host, name), port)
}

// waitShares waits until the nodes have all log groups, in equal shares.
func (c *cluster) waitShares() {
	c.address = c.nodes[0].wire.address()
	livetest.Eventually(c.t, "the nodes have equal shares", func() bool {
		var counts []int
		sum := 0
		for n, m := range c.nodes {
			counts = append(counts, len(m.Groups()))
			sum += counts[n]
		}
		return sum == clusterGroups && slices.Max(counts) <= slices.Min(counts)+1
	})
}

func (c *cluster) remove(m *member) {
	c.nodes = slices.DeleteFunc(c.nodes, func(other *member) bool { return other == m })
}

// stopNode stops a node in order.
func (c *cluster) stopNode(m *member) {
	c.remove(m)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	m.frontend.Close()
	if err := errors.Join(m.Close(ctx), m.storage.Load().Close()); err != nil {
		c.t.Error(err)
	}
}

// cutOff makes the others declare a node dead. It keeps its sessions and claims its log groups.
func (c *cluster) cutOff(m *member) {
	c.remove(m)
	m.storage.Load().cut.Store(true)
	m.storage.Load().Disconnect()
}

// restore lets a node that was cut off learn that it is dead, and join again.
func (c *cluster) restore(m *member) {
	m.storage.Load().cut.Store(false)
	c.nodes = append(c.nodes, m)
}

// crash ends a node without a word to the other nodes and the processes.
func (c *cluster) crash(m *member) {
	m.wire.cut()
	c.cutOff(m)
	m.frontend.Close()
	gone, cancel := context.WithCancel(context.Background())
	cancel()
	_ = m.Close(gone)
}
