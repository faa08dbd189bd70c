package server

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/host/raft"
	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/archive"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/internal/store/spill"
)

// running is a started node, or a fake in tests.
type running interface {
	Door() httpapi.Door
	// Failed returns a channel that gets the error of a node that cannot continue.
	Failed() <-chan error
	// Close waits for handlers until ctx ends, writes a last checkpoint and stops the
	// node.
	Close(ctx context.Context) error
	Stats(ctx context.Context) node.Stats
}

// liveNode is a node with the files of its finished workflows.
type liveNode struct {
	*node.Node
	finished io.Closer
}

var _ running = liveNode{}

// Door implements running.
func (n liveNode) Door() httpapi.Door { return n.Node.Door() }

// Close implements running.
func (n liveNode) Close(ctx context.Context) error {
	return errors.Join(n.Node.Close(ctx), n.finished.Close())
}

// storage is where a running node has its data.
type storage struct {
	name  string       // for the log
	room  func() error // returns an error if there is no room for new work
	close func() error
}

// open opens the data and starts a node.
func (s *Server) open(ctx context.Context) (running, *storage, error) {
	if s.config.Cluster != "" {
		return s.join(ctx)
	}
	if s.config.Replicas != "" {
		return s.replicate(ctx)
	}
	data, err := s.openHost(ctx)
	if err != nil {
		return nil, nil, explain("", err)
	}
	fed, endFeed := s.openFeed(data)
	n, err := s.start(ctx, watchedHost{fed, &s.metrics.node.checkpoint})
	if err != nil {
		endFeed()
		return nil, nil, errors.Join(explain("start", err), closeHost(data))
	}
	return n, &storage{name: s.config.DataDir, room: data.Log().Room, close: func() error {
		endFeed()
		return data.Close()
	}}, nil
}

// openHost returns the host of the configuration, or opens the data directory.
func (s *Server) openHost(ctx context.Context) (host.Host, error) {
	if s.config.Host != nil {
		return s.config.Host, nil
	}
	if detached, err := raft.Detach(ctx, s.config.DataDir); err != nil {
		return nil, err
	} else if detached {
		s.config.Logger.Warn("the data was the copy of a replica, which cannot start again", "data", s.config.DataDir)
	}
	if promoted, err := backup.Promote(s.config.DataDir, s.config.LockWait); err != nil {
		return nil, err
	} else if promoted {
		s.config.Logger.Warn("the data was a follower, which cannot follow again; the first server must not run any more", "data", s.config.DataDir)
	}
	identity, err := s.identity()
	if err != nil {
		return nil, err
	}
	h, err := embedded.Open(embedded.Config{Dir: s.config.DataDir, Identity: identity, LockWait: s.config.LockWait, AcceptLoss: s.config.AcceptLoss})
	if err != nil {
		return nil, err
	}
	s.reportOpened(h)
	return h, nil
}

// identity returns the number of partitions: that of the configuration, of the existing data
// directory, or the default.
func (s *Server) identity() (host.Identity, error) {
	if s.config.Partitions != 0 {
		return host.Identity{Partitions: s.config.Partitions}, nil
	}
	identity, found, err := embedded.IdentityOf(s.config.DataDir)
	if err == nil && !found {
		identity.Partitions = PartitionsDefault
	}
	return identity, err
}

// incomplete is the reason why the end of a log may be missing without a trace.
const incomplete = "because the machine was restarted, or the directory is a copy"

// reportOpened logs how the last process has left the data directory.
func (s *Server) reportOpened(h *embedded.Host) {
	logger, r := s.config.Logger, h.Recovered()
	if accepted := s.config.AcceptLoss; accepted != r.Lost {
		logger.Info("--accept-loss has no effect: the log has not lost these frames", "frames", accepted.String())
	}
	switch {
	case r.New:
		logger.Info("data directory created", "data", s.config.DataDir, "partitions", h.Identity().Partitions)
	case r.Lost != (host.Loss{}):
		logger.Warn("started without the lost frames in --accept-loss; their acknowledged requests are lost",
			"frames", r.Lost.String(), "file", r.CutFile, "offset", r.CutOffset, "reason", r.CutReason)
	case r.CutFile != "" && r.Complete:
		logger.Info("unfinished write removed from the log; it had no acknowledged requests",
			"file", r.CutFile, "offset", r.CutOffset, "reason", r.CutReason)
	case r.CutFile != "":
		logger.Warn("damaged end removed from the log; a page of acknowledged requests may be lost, "+incomplete,
			"file", r.CutFile, "offset", r.CutOffset, "reason", r.CutReason)
	case !r.Sealed && r.Complete:
		logger.Info("the last process ended without a shutdown; all acknowledged requests are in the log")
	case !r.Sealed:
		logger.Info("the last process ended without a shutdown; acknowledged requests may be lost, " + incomplete)
	}
}

// startNode recovers the data and starts a node.
func (s *Server) startNode(ctx context.Context, h host.Host) (running, error) {
	files := spill.New(s.config.DataDir, s.config.FinishedBytesMax, s.config.Logger)
	var finished archive.Store // nil with a Host, which has no directory for the files
	if s.config.Host == nil {
		finished = files
	}
	n, err := node.Start(ctx, node.Config{
		Archive:      finished,
		Host:         h,
		Memory:       s.memory,
		Shared:       s.config.Replicas != "",
		Program:      withClient{s.wrap(s.program), s.conn},
		Logger:       s.config.Logger,
		Limits:       engine.Limits{Retention: s.config.Retention, RetentionMin: s.config.RetentionMin},
		Executors:    s.config.Executors,
		BodyBytesMax: int(s.config.BodyBytesMax),
	})
	if err != nil {
		return nil, errors.Join(err, files.Close())
	}
	r := n.Recovery()
	s.config.Logger.Info("recovered", "took_ms", r.Took.Milliseconds(), "entities", r.Entities,
		"checkpoints", r.Checkpoints, "frames", r.Frames, "records", r.Records, "interrupted", r.Interrupted)
	return liveNode{n, files}, nil
}

// noProgram is the program of a server without an application.
type noProgram struct{}

var _ program.Program = noProgram{}

// Describe implements program.Program.
func (noProgram) Describe() program.Description {
	return program.Description{App: "none", CodeVersion: Version()}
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

// watchedHost records the time of the last published checkpoint.
type watchedHost struct {
	host.Host
	published *atomic.Int64 // nanoseconds since 1970; 0 before the first checkpoint
}

// Snapshots implements host.Host.
func (h watchedHost) Snapshots() host.Snapshots {
	return watchedSnapshots{h.Host.Snapshots(), h.published}
}

type watchedSnapshots struct {
	host.Snapshots
	published *atomic.Int64
}

// Publish implements host.Snapshots.
func (s watchedSnapshots) Publish(list []host.Published) error {
	err := s.Snapshots.Publish(list)
	if err == nil {
		s.published.Store(time.Now().UnixNano())
	}
	return err
}
