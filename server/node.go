package server

import (
	"context"
	"log/slog"
	"net/http"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/program"
)

// backend is the mode of a server: single, a node of a cluster, or a replica. Run calls open once,
// and explain and handOver only after it has succeeded.
type backend interface {
	// open opens the data and starts a node.
	open(ctx context.Context) (running, *storage, error)
	// configure sets the operations of the HTTP interface that depend on the mode.
	configure(api *httpapi.Config)
	// route returns a handler that passes to own all requests that no other server must get.
	route(own http.Handler) http.Handler
	// explain returns the error of Run for that of a failed node.
	explain(err error) error
	// handOver gives work to other servers. It is the first step of a shutdown.
	handOver(ctx context.Context)
}

// newBackend chooses the mode of a server.
func newBackend(s *Server) backend {
	switch {
	case s.config.Cluster != "":
		return &clusterBackend{server: s, partitions: s.config.Partitions, groups: s.config.Groups}
	case s.config.Replicas != "":
		return &replicaBackend{server: s}
	}
	return &singleBackend{server: s, start: s.startNode}
}

// storage is where a running node has its data.
type storage struct {
	name  string       // for the log
	room  func() error // returns an error if there is no room for new work
	close func() error
}

// running is a started node, or a fake in tests.
type running interface {
	Door() httpapi.Door
	// Failed returns a channel that gets the error of a node that cannot continue.
	Failed() <-chan error
	// Work returns the work that a stop waits for.
	Work() node.Work
	// Forwarded returns the targets of the requests that wait for another server.
	Forwarded() map[msg.Ref]bool
	// Close waits for handlers until ctx ends, publishes the rows and stops the
	// node.
	Close(ctx context.Context) error
	Stats(ctx context.Context) node.Stats
}

// liveNode is a node that has all partitions.
type liveNode struct{ *node.Node }

var _ running = liveNode{}

// Door implements running.
func (n liveNode) Door() httpapi.Door { return n.Node.Door() }

// Forwarded implements running.
func (liveNode) Forwarded() map[msg.Ref]bool { return nil }

// nodeConfig returns the part of a node's configuration that all backends share. Workers connect to
// that node from now on.
func (s *Server) nodeConfig(p program.Program, logger *slog.Logger) node.Config {
	cache := program.WorkflowCacheOf(p)
	if cache != nil {
		cache.BoundWorkflows(s.stores.runsBytes)
		cache.WatchMemory(s.memory)
		s.workflows.Store(&cache)
	}
	return node.Config{
		Program: excusing{withClient{renamed{s.wrap(p), s.config.RenamedFrom}, s.gate.newConn()}, s.gate}, Logger: logger, Memory: s.memory, Rows: s.stores.rows, Workers: s.newHub(logger),
		Limits: engine.Limits{
			Retention: s.config.Retention, SignalRetention: s.config.SignalRetention,
			NeverShed: s.config.NoOverloadControl,
		},
		Executors: s.config.Executors, BodyBytesMax: int(s.config.BodyBytesMax), CompactAfter: s.config.CompactAfter,
		KeepsOldFiles: s.config.Files.Address != "", KeepFormat: s.config.KeepFormat, RebuildView: s.rebuildView,
		Hold: s.gate.hold, Clock: s.clock, Scheduler: schedulerUnless(s.config.NoOverloadControl),
		CrashPauseEnd: processBegan.Add(s.crashPause), Workflows: cache, MarkHolds: s.markHolds(),
	}
}

// startNode recovers the data and starts a node.
func (s *Server) startNode(ctx context.Context, h host.Host, c node.Config) (running, error) {
	c.Host = watchedHost{h, &s.metrics.node.checkpoint}
	n, err := node.Start(ctx, c)
	if err != nil {
		return nil, err
	}
	r := n.Recovery()
	c.Logger.Info("recovered", "took_ms", r.Took.Milliseconds(), "entities", r.Entities,
		"checkpoints", r.Checkpoints, "frames", r.Frames, "records", r.Records, "interrupted", r.Interrupted)
	return liveNode{n}, nil
}

// noProgram is the program of a server without an application.
type noProgram struct {
	restored msg.Time // the data of frontends and services is held like any other
}

var _ program.Program = noProgram{}

// Describe implements program.Program.
func (p noProgram) Describe() program.Description {
	return program.Description{App: "none", CodeVersion: Version(), Restored: p.restored}
}

// Turn implements program.Program. The fault parks the entities of other programs, whose
// inputs wait.
func (noProgram) Turn(_ context.Context, t *msg.Turn) *msg.Outcome {
	return &msg.Outcome{Run: t.Run, Fault: "this server has no application that serves " + t.Message.Target.Kind}
}

// Perform implements program.Program.
func (noProgram) Perform(_ context.Context, t *msg.TaskRun, _ func(msg.Payload)) *msg.TaskOutcome {
	return program.NotServed(t, "no application")
}

// watchedHost records the time of the last publication.
type watchedHost struct {
	host.Host
	published *atomic.Int64 // nanoseconds since 1970; 0 before the first
}
