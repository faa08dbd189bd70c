package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/raft"
	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
	"github.com/holdfast-io/holdfast/internal/node/leader"
	"github.com/holdfast-io/holdfast/internal/node/pools/live"
	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/internal/store/backup/feed"
	"github.com/holdfast-io/holdfast/replica"
)

// termEndMax is the time for which a leader that shuts down waits for handlers, deliveries and
// checkpoints. No replica serves in that time, and the next leader continues all work.
const termEndMax = 500 * time.Millisecond

// replicaBackend is the backend of one of several replicas, which each have all data.
type replicaBackend struct {
	server *Server
	node   atomic.Pointer[replicaNode] // nil before the replica runs
}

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
		Dir: c.DataDir, Replicas: c.Replicas, Advertise: c.Advertise, Heartbeat: c.Heartbeat, Release: Version(),
		Partitions: c.Partitions, LockWait: c.LockWait, Logger: c.Logger, Listen: c.ListenForReplicas,
	}
}

// open does not wait for a leader.
func (b *replicaBackend) open(ctx context.Context) (running, *storage, error) {
	s := b.server
	if checkKeys(s.config.Replicas) != nil {
		s.config.Logger.Warn("--insecure: replicas without a key in --replicas are trusted at their first connection")
	}
	config := s.config.replicaConfig()
	config.KeyCheck = s.keyCheck()
	if _, err := backup.Promote(s.config.logDirectory(), s.config.LockWait); err != nil {
		return nil, nil, b.explain(err)
	}
	if _, err := s.rereadMark(); err != nil { // each term makes its own program
		return nil, nil, b.explain(err)
	}
	r, err := raft.Open(ctx, config)
	if err != nil {
		return nil, nil, b.explain(err)
	}
	s.stores.readFault = r.ReadFault
	n := &replicaNode{server: s, replica: r, door: leader.New(r, s.program.Describe(), s.clock.Now, s.config.Logger), failed: make(chan error, 1)}
	ctx, n.stop = context.WithCancel(context.WithoutCancel(ctx))
	n.leading.Go(func() { n.failed <- n.keepLeading(ctx) })
	n.leading.Go(func() { keepAskingFormats(ctx, r) })
	b.node.Store(n)
	registerReplicaMetrics(s.metrics.registry, r)
	return n, &storage{name: s.config.DataDir, room: n.room, close: n.closeReplica}, nil
}

func (b *replicaBackend) configure(api *httpapi.Config) {
	api.Backups = func() (*feed.Feed, http.Handler, *msg.Error) {
		if n := b.node.Load(); n != nil && n.term.Load() == nil {
			return nil, n.door, nil
		}
		return b.server.ownBackups()
	}
	api.Pools = func(ctx context.Context) (answer.Pools, *msg.Error) {
		if n := b.node.Load(); n != nil && n.term.Load() == nil {
			return askForPools(ctx, n.door)
		}
		return b.server.pools(ctx)
	}
	api.Replicas = func() (httpapi.Replicas, *msg.Error) {
		if n := b.node.Load(); n != nil {
			return n, nil
		}
		return nil, refusals[phaseStarting]
	}
}

// route sends the paths of the frontends, of workers and of the demand to the leader.
func (b *replicaBackend) route(own http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isSession := r.URL.Path == live.Path || slices.ContainsFunc(b.server.config.Frontends, func(f Frontend) bool { return f.Path() == r.URL.Path })
		if n := b.node.Load(); n != nil && (isSession || r.URL.Path == httpapi.DemandPath) {
			n.door.ServeHTTP(w, r)
			return
		}
		own.ServeHTTP(w, r)
	})
}

// explain never advises a restore. A replica that continued from a backup would break the promises
// that it has made to the others since.
func (*replicaBackend) explain(err error) error {
	if errors.Is(err, host.ErrCorrupt) && !errors.Is(err, msg.ErrUnknownField) {
		return fmt.Errorf("%w: %w; but never restore a replica: remove it, and add an empty one under a new ID", ErrCorrupt, err)
	}
	return explain("", err)
}

// fetchWait lets followers, which look five times a second, fetch the files that their leader has just published.
const fetchWait = 400 * time.Millisecond

// handOver publishes the state of a leader while it still serves, so that its successor has little to replay.
func (b *replicaBackend) handOver(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, b.server.config.ShutdownTimeout/10)
	defer cancel()
	if b.node.Load().Work().PublishLast(ctx) {
		retry.Sleep(ctx, fetchWait)
	}
}

// keepLeading serves one term after the other, until ctx ends or something fails.
func (n *replicaNode) keepLeading(ctx context.Context) error {
	for ctx.Err() == nil {
		h, err := n.awaitLead(ctx)
		if err != nil {
			return err
		}
		n.leading.Go(func() { interruptLateTerm(ctx, h) })
		err = n.serveTerm(ctx, h)
		deposed := h.Context().Err() != nil
		_ = h.Close() // never fails
		if errors.Is(err, host.ErrOlderNode) {
			continue // a member was added after awaitFormat, which now waits for it
		}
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
	p := config.newProgram()
	if closer, ok := p.(io.Closer); ok {
		defer closer.Close()
	}
	if err := n.awaitFormat(ctx, h); err != nil {
		return err
	}
	fed, serveFeed, endFeed := n.server.openFeed(h)
	defer endFeed()
	c := n.server.nodeConfig(p, config.Logger)
	defer func() { n.server.hub.Swap(nil).Close() }()
	c.Shared = true
	n.server.opening.Store(true)
	defer n.server.opening.Store(false)
	started, err := n.server.startNode(ctx, fed, c)
	if err != nil {
		return err
	}
	serveFeed()
	t := &leader.Term{Host: h, Ingress: started.Door().(*ingress.Ingress), Frontends: routed(n.server.withWorkers(n.server.withDemand(ctx, n.server.serveForwarded)), config.Frontends)}
	n.server.meter.Restart()
	n.server.openFrontends(config.Frontends, t, config.Logger)
	n.term.Store(&term{started, h})
	n.server.opening.Store(false)
	n.door.Open(t)
	n.leading.Go(func() { n.reportDamage(ctx, t) })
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
	if hold := n.server.gate.hold; hold.HasBegun() && len(started.Work().Attempts(hold.CoversAttempt)) > 0 {
		ending = node.WithWorkEnd(ending, time.Now()) // they have had their time
	}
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

// Work implements running. A follower has none.
func (n *replicaNode) Work() node.Work {
	if t := n.term.Load(); t != nil {
		return t.node.Work()
	}
	return node.NoWork
}

// Forwarded implements running.
func (n *replicaNode) Forwarded() map[msg.Ref]bool { return n.door.Forwarded() }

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

// changeMax is how long a change of the members waits for a majority.
const changeMax = 10 * time.Second

// Status implements httpapi.Replicas.
func (n *replicaNode) Status(ctx context.Context) (answer.Replicas, *msg.Error) {
	s, err := n.replica.Status(ctx)
	status := answer.Replicas{Replica: int(s.Self), Leader: int(s.Leader), Term: s.Term, Problem: s.Problem}
	for _, m := range s.Members {
		status.Members = append(status.Members, answer.Replica{
			ID: int(m.ID), Address: m.Address, Role: string(m.Role), Frame: uint64(m.Frame), Release: m.Release, Problem: m.Problem,
		})
	}
	if waits := n.door.Ready(); status.Problem == "" && waits != nil {
		status.Problem = waits.Error()
	}
	return status, operatorError(err)
}

// Add implements httpapi.Replicas.
func (n *replicaNode) Add(ctx context.Context, id uint32, address string) *msg.Error {
	if err := checkKeys(address); err != nil && !n.server.config.Access.Insecure {
		return msg.Invalid("%v", err)
	}
	ctx, cancel := context.WithTimeout(ctx, changeMax)
	defer cancel()

	// A new replica gets the data without its mark, and would not hold it as a leader.
	if err := n.server.restore.refuseChange(ctx); err != nil {
		return err
	}
	return operatorError(n.replica.Add(ctx, replica.ID(id), address))
}

// Remove implements httpapi.Replicas.
func (n *replicaNode) Remove(ctx context.Context, id uint32) *msg.Error {
	ctx, cancel := context.WithTimeout(ctx, changeMax)
	defer cancel()
	return operatorError(n.replica.Remove(ctx, replica.ID(id)))
}

func operatorError(err error) *msg.Error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrInvalidChange):
		return msg.Invalid("%v", err)
	}
	return msg.Errorf(msg.CodeUnavailable, "%v", err)
}
