package server

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast/host/raft"
	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
	"github.com/holdfast-io/holdfast/internal/node/leader"
)

// termEndMax is the time for which a leader that shuts down waits for handlers, activities and
// checkpoints. No replica serves in that time, and the next leader continues all work.
const termEndMax = 500 * time.Millisecond

// replicaNode is a running replica. It starts a node whenever it leads.
type replicaNode struct {
	server  *Server
	replica *raft.Replica
	door    *leader.Door
	term    atomic.Pointer[term] // nil: it does not serve
	failed  chan error
	stop    context.CancelFunc
	leading sync.WaitGroup
}

var _ running = (*replicaNode)(nil)

// term is the node of a leader.
type term struct {
	node running
	host *raft.Host
}

func (c Config) replicaConfig() raft.Config {
	return raft.Config{
		Dir: c.DataDir, Replicas: c.Replicas, Advertise: c.Advertise, Heartbeat: c.Heartbeat,
		Partitions: c.Partitions, LockWait: c.LockWait, Logger: c.Logger, Listen: c.ListenForReplicas,
	}
}

// replicate starts a replica. It does not wait for a leader.
func (s *Server) replicate(ctx context.Context) (running, *storage, error) {
	if checkKeys(s.config.Replicas) != nil {
		s.config.Logger.Warn("--insecure: replicas without a key in --replicas are trusted at their first connection")
	}
	config := s.config.replicaConfig()
	config.KeyCheck = s.keyCheck()
	r, err := raft.Open(ctx, config)
	if err != nil {
		return nil, nil, explainReplica(err)
	}
	n := &replicaNode{server: s, replica: r, door: leader.New(r, s.program.Describe(), s.config.Logger), failed: make(chan error, 1)}
	ctx, n.stop = context.WithCancel(context.WithoutCancel(ctx))
	n.leading.Go(func() { n.failed <- n.keepLeading(ctx) })
	s.replica.Store(n)
	s.metrics.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "holdfast_replica_leader", Help: "ID of the replica that leads; 0 if this one knows none.",
	}, func() float64 {
		id, _ := r.Leader()
		return float64(id)
	}))
	return n, &storage{name: s.config.DataDir, room: n.room, close: n.closeReplica}, nil
}

// keepLeading serves one term after the other, until ctx ends or something fails.
func (n *replicaNode) keepLeading(ctx context.Context) error {
	for ctx.Err() == nil {
		h, err := n.replica.Lead(ctx)
		if err != nil {
			return err
		}
		err = n.serveTerm(ctx, h)
		deposed := h.Context().Err() != nil
		_ = h.Close() // never fails
		if !deposed {
			return err
		}
		n.server.config.Logger.Info("stopped leading")
	}
	return nil
}

// serveTerm runs a node until ctx or the term ends. The node gets a new program and new frontends,
// as after a restart: those of an earlier term may know of records that were never committed.
func (n *replicaNode) serveTerm(ctx context.Context, h *raft.Host) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(h.Context(), cancel)()
	config := n.server.config
	config.Logger, config.Frontends = slog.New(termHandler{config.Logger.Handler(), h}), slices.Clone(config.Frontends)
	for i, f := range config.Frontends {
		config.Frontends[i] = f.Renew()
	}
	s := &Server{wrap: n.server.wrap, config: config, program: config.newProgram(), conn: n.server.conn, memory: n.server.memory}
	if closer, ok := s.program.(io.Closer); ok {
		defer closer.Close()
	}
	fed, endFeed := n.server.openFeed(h)
	defer endFeed()
	started, err := s.startNode(ctx, watchedHost{fed, &n.server.metrics.node.checkpoint})
	if err != nil {
		return err
	}
	t := &leader.Term{Host: h, Ingress: started.Door().(*ingress.Ingress), Frontends: routed(http.HandlerFunc(n.server.serveForwarded), config.Frontends)}
	openFrontends(config.Frontends, t, config.Logger)
	n.term.Store(&term{started, h})
	n.door.Open(t)
	config.Logger.Info("leading")
	select {
	case <-ctx.Done():
	case err = <-started.Failed():
	}
	n.door.Open(nil)
	n.term.Store(nil)
	for _, f := range config.Frontends {
		f.Close()
	}
	ending, end := context.WithTimeout(h.Context(), min(termEndMax, config.ShutdownTimeout))
	defer end()
	if unfinished := started.Close(ending); unfinished != nil && !errors.Is(unfinished, err) {
		config.Logger.Info("the next leader continues unfinished work", "reason", unfinished)
	}
	return err
}

// termHandler drops the log of a node after its term, when all its writes fail.
type termHandler struct {
	slog.Handler
	host *raft.Host
}

// Enabled implements slog.Handler.
func (h termHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.host.Context().Err() == nil && h.Handler.Enabled(ctx, level)
}

// Door implements running.
func (n *replicaNode) Door() httpapi.Door { return n.door }

// Failed implements running.
func (n *replicaNode) Failed() <-chan error { return n.failed }

// Stats implements running. A follower has none.
func (n *replicaNode) Stats(ctx context.Context) node.Stats {
	if t := n.term.Load(); t != nil {
		return t.node.Stats(ctx)
	}
	return node.Stats{}
}

func (n *replicaNode) room() error {
	if t := n.term.Load(); t != nil {
		return t.host.Log().Room()
	}
	return nil
}

// Close implements running.
func (n *replicaNode) Close(context.Context) error {
	n.stop()
	n.leading.Wait()
	return nil
}

func (n *replicaNode) closeReplica() error {
	defer n.door.Close()
	return n.replica.Close()
}

// operatedReplicas returns httpapi.Config.Replicas.
func (s *Server) operatedReplicas() func() (httpapi.Replicas, *msg.Error) {
	if s.config.Replicas == "" {
		return nil
	}
	return func() (httpapi.Replicas, *msg.Error) {
		if n := s.replica.Load(); n != nil {
			return n, nil
		}
		return nil, refusals[phaseStarting]
	}
}

// routeFrontends is like routed. On a replica, the paths of the frontends go to the leader's.
func (s *Server) routeFrontends(h http.Handler) http.Handler {
	own := routed(h, s.config.Frontends)
	if s.config.Replicas == "" {
		return own
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if n := s.replica.Load(); n != nil && slices.ContainsFunc(s.config.Frontends, func(f Frontend) bool { return f.Path() == r.URL.Path }) {
			n.door.ServeHTTP(w, r)
			return
		}
		own.ServeHTTP(w, r)
	})
}
