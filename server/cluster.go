package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/postgres"
	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/base/bind"
	"github.com/holdfast-io/holdfast/internal/base/readiness"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/node/cluster/member"
)

// ClusterPort is the usual port for connections between nodes.
const ClusterPort = 7071

// negated is a boolean flag that stores the opposite of its value.
type negated bool

// IsBoolFlag lets the flag stand without a value.
func (n *negated) IsBoolFlag() bool { return true }

// Type names the flag's type in the help of the command holdfast.
func (n *negated) Type() string { return "bool" }

// String implements flag.Value.
func (n *negated) String() string { return strconv.FormatBool(!bool(*n)) }

// Set implements flag.Value.
func (n *negated) Set(text string) error {
	on, err := strconv.ParseBool(text)
	if err != nil {
		return errors.New("want true or false")
	}
	*n = negated(!on)
	return nil
}

// clusterNode is a running node of a cluster.
type clusterNode struct {
	*node.ClusterNode
	cluster *atomic.Pointer[postgres.Cluster] // of the last join
}

var _ running = clusterNode{}

// Door implements running.
func (n clusterNode) Door() httpapi.Door { return n.ClusterNode.Door() }

// Stats implements running.
func (n clusterNode) Stats(ctx context.Context) node.Stats {
	stats := n.ClusterNode.Stats(ctx)
	stats.Cluster.LostCommits = n.cluster.Load().LostCommits()
	return stats
}

// clusterBackend is the backend of a node of a cluster, which has its data in PostgreSQL.
type clusterBackend struct {
	server *Server
	joined atomic.Pointer[node.ClusterNode] // nil before the node has joined
	latest atomic.Pointer[postgres.Cluster] // of the last join, for other goroutines

	released atomic.Bool // this node has ended the hold of the mark

	partitions, groups int
	files              postgres.BucketConfig
	ownProgram         io.Closer    // nil unless the node has another program than the server
	waits              func(error)  // shows the wait of the first join, for older nodes or at a copy; nil afterwards
	cluster            host.Cluster // nil: not connected
}

func (b *clusterBackend) open(ctx context.Context) (_ running, _ *storage, err error) {
	s := b.server
	if b.files, err = s.config.Files.open(); err != nil {
		return nil, nil, err
	}
	wait := &databaseWait{server: s, began: time.Now()}
	cluster, listener, err := b.joinFirst(ctx, wait)
	if err != nil {
		return nil, nil, explain("join the cluster", err)
	}
	var observers []node.Observer
	for _, f := range s.config.Frontends {
		observers = append(observers, f)
	}
	config := s.nodeConfig(b.restoredProgram(b.latest.Load().RestoredAt()), s.config.Logger)
	var warm func(context.Context, uint16, float64) error
	var bucket node.Bucket
	if b.files.Bucket != nil {
		bucket = latestBucket{&b.latest}
		config.Rows.Wait = bucket.ReadsWait
		warm = func(ctx context.Context, group uint16, part float64) error {
			return b.latest.Load().Warm(ctx, group, part)
		}
	}
	window := member.Window
	if s.config.WithoutBalance {
		window = 0
	}
	n, err := node.Join(ctx, node.ClusterConfig{
		Config:  config,
		Cluster: cluster, Listener: listener, Rejoin: b.join, ConfirmReplies: s.config.ConfirmReplies, Observers: observers, Demand: s.meter,
		Warm: warm, Bucket: bucket, BalanceWindow: window, WaitToRetry: wait.pause, ReleaseMark: b.releaseMark,
		Entered: func(n *node.ClusterNode) {
			b.joined.Store(n)
			s.gate.explain(n.Door().Ready)
		},
	})
	if err != nil {
		return nil, nil, errors.Join(explain("join the cluster", err), b.closeAll())
	}
	return clusterNode{n, &b.latest}, &storage{name: "cluster", room: n.Room, close: b.closeAll}, nil
}

func (b *clusterBackend) configure(api *httpapi.Config) {
	api.Backups = noBackups("a cluster has its data in PostgreSQL: back up the database (docs/guide/how-to/operating-cluster.md)")
	api.Cluster = func() (httpapi.Cluster, *msg.Error) {
		if n := b.joined.Load(); n != nil {
			return operatedNode{n, b.latest.Load()}, nil
		}
		return nil, refusals[phaseStarting]
	}
}

func (*clusterBackend) route(own http.Handler) http.Handler { return own }
func (*clusterBackend) explain(err error) error             { return explain("", err) }

// handOver moves the log groups away while the node still serves, for up to half of the time of a
// shutdown. Requests in progress then cannot delay the moves, and actors need not wait for them.
func (b *clusterBackend) handOver(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, b.server.config.ShutdownTimeout/2)
	defer cancel()
	_ = b.joined.Load().HandOver(ctx) // Close tries again, and returns the error
}

// join joins the cluster as a new node, in place of the last one.
func (b *clusterBackend) join(ctx context.Context) (host.Cluster, net.Listener, error) {
	_ = b.close() // the other nodes find out by themselves
	s := b.server
	listener, err := s.listenForNodes(ctx)
	if err != nil {
		return nil, nil, err
	}
	var lineage postgres.Lineage
	if last := b.latest.Load(); last != nil {
		lineage = last.Lineage()
	}
	address := cmp.Or(s.config.Advertise, listener.Addr().String())
	cluster, err := postgres.Open(ctx, postgres.Config{
		URL: s.config.Cluster, Partitions: b.partitions, Groups: b.groups,
		Address: address, NodeURL: s.nodeURL(address), Version: s.program.Describe().CodeVersion, Logger: s.config.Logger,
		App: s.program.Describe().App, RenamedFrom: s.config.RenamedFrom, Kinds: s.program.Describe().Kinds, Lineage: lineage, KeyCheck: s.keyCheck(),
		Reader: msg.FormatServedMin, Waits: b.waits, Files: b.files, Release: Version(),
	})
	if err != nil {
		return nil, nil, errors.Join(err, listener.Close())
	}
	b.latest.Store(cluster)
	b.cluster, b.partitions, b.groups = cluster, cluster.Identity().Partitions, cluster.Identity().Groups
	s.config.Logger.Info("joined the cluster", "node", cluster.Self().String(), "address", address, "listen", listener.Addr().String(),
		"partitions", b.partitions, "groups", b.groups)
	return watchedCluster{cluster, &s.metrics.node.checkpoint}, listener, nil
}

// watchedCluster opens each log group as a watchedHost.
type watchedCluster struct {
	host.Mediator
	published *atomic.Int64
}

// Host implements host.Cluster.
func (c watchedCluster) Host(ctx context.Context, group uint16, last msg.Epoch) (host.Host, error) {
	h, err := c.Mediator.Host(ctx, group, last)
	return watchedHost{h, c.published}, err
}

func (b *clusterBackend) close() (err error) {
	if b.cluster != nil {
		err, b.cluster = b.cluster.Close(), nil
	}
	return err
}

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

// DatabaseWaitDefault is the default of Config.DatabaseWait.
const DatabaseWaitDefault = time.Minute

const (
	// databasePause is the time between two attempts to reach the database at the start.
	databasePause = 250 * time.Millisecond
	// databaseLogEvery is the time between two lines in the log about them.
	databaseLogEvery = 10 * time.Second
)

// joinFirst is join for the start of the node, which may come before that of the database.
func (b *clusterBackend) joinFirst(ctx context.Context, wait *databaseWait) (host.Cluster, net.Listener, error) {
	s := b.server
	s.gate.explain(func() error { return errors.New("the node is connecting to the database") })
	b.waits = s.joinWait(func(reason error) {
		wait.began = time.Now() // the database answers
		s.gate.explain(func() error { return reason })
	})
	defer func() { b.waits = nil }()
	for {
		cluster, listener, err := b.join(ctx)
		if err == nil {
			return cluster, listener, nil
		}
		if final := wait.pause(ctx, err); final != nil {
			return nil, nil, final
		}
	}
}

// databaseWait applies Config.DatabaseWait to all steps of a start, up to the first beat.
type databaseWait struct {
	server        *Server
	began, logged time.Time
}

// pause takes the error of an attempt, and waits until the next one is due. It returns an error if none should follow.
func (w *databaseWait) pause(ctx context.Context, err error) error {
	s := w.server
	limit := cmp.Or(s.config.DatabaseWait, DatabaseWaitDefault)
	switch {
	case limit < 0 || !isAway(err):
		return err
	case time.Since(w.began) > limit:
		return fmt.Errorf("no database within %v (--database-wait): %w", limit, err)
	case time.Since(w.logged) > databaseLogEvery && ctx.Err() == nil:
		w.logged = time.Now()
		s.config.Logger.Warn("waiting for the database: start it, or check --cluster", "limit_ms", limit.Milliseconds(), "error", err)
	}
	s.gate.explain(func() error { return readiness.WithCause("the node waits for the database", err) })
	if !retry.Sleep(ctx, databasePause) {
		return ctx.Err()
	}
	return nil
}

// cannotConnectNow is the code of a PostgreSQL that is starting or stopping.
const cannotConnectNow = "57P03"

// isAway reports whether an error means that the database does not run or cannot be reached. Other
// answers of the database need a person.
func isAway(err error) bool {
	var answer interface{ SQLState() string }
	if errors.As(err, &answer) {
		return answer.SQLState() == cannotConnectNow
	}
	if failed, ok := errors.AsType[*net.OpError](err); ok {
		return failed.Op == "dial" || failed.Op == "read"
	}
	_, unknown := errors.AsType[*net.DNSError](err)
	return unknown || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}
