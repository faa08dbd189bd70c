package server

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/node/pools/live"
)

// This file has the order in which a server stops (docs/adr/0205).
//
// Invariants:
//
//  1. A server serves while it waits for attempts.
//  2. All phases share one deadline, and reserve the time for saving once.
//  3. A stop uses no retry, and stores the last heartbeat.

// leaderCloseMax bounds the wait of a leader for its last requests, during which it holds the runs of all.
const leaderCloseMax = 3 * node.Patience

// shutdown stops everything but the HTTP interface.
func (s *Server) shutdown(n running, data *storage, failed bool) error {
	logger := s.config.Logger
	began := time.Now()
	n.Work().Unmark()
	logger.Info("shutting down")

	ctx, cancel := context.WithTimeout(context.Background(), s.config.ShutdownTimeout)
	defer cancel()
	work, endWork := node.WorkContext(ctx)
	defer endWork()
	workEnd, _ := work.Deadline()
	// Requests are accepted for as long as attempts run, so the last ones need a part of the time that is left.
	end, _ := ctx.Deadline()
	requests, endRequests := context.WithDeadline(ctx, workEnd.Add(end.Sub(workEnd)/2))
	defer endRequests()

	endNotice := s.announceWait(work, n)
	s.backend.handOver(ctx)
	if !failed {
		s.finishUnrepeatable(work, n)
		s.finishHeld(work, n, workEnd.Sub(began))
		s.finishInitialisers(requests, n)
	}

	for _, f := range s.config.Frontends {
		f.Close()
	}
	if s.hasSuccessor() && !n.Work().IsEmpty() {
		requests, endRequests = context.WithTimeout(requests, leaderCloseMax)
		defer endRequests()
	}
	isAnswering := func(ctx context.Context) bool { return n.Work().IsAnswering(ctx) || isAnsweredElsewhere(ctx, n) }
	if inside := s.gate.close(requests, isAnswering); inside > 0 {
		logger.Info("closing with open requests", "requests", inside)
	}
	endNotice()

	s.metrics.node.unwatch()
	err := explain("stop", n.Close(node.WithWorkEnd(ctx, workEnd)))
	s.awaitFollowers(ctx)
	err = errors.Join(err, explain("close the data", data.close()))
	s.gate.stop()
	logger.Info("stopped", "took_ms", time.Since(began).Milliseconds())
	return err
}

// hasSuccessor reports whether another server takes over as soon as this one has stopped. A node of a cluster has
// already moved the log groups that others can take.
func (s *Server) hasSuccessor() bool { return s.config.Replicas != "" }

// finishUnrepeatable is the first phase. It begins no attempt that runs at most once, and waits for the begun ones.
// All other work continues, since they may need it.
func (s *Server) finishUnrepeatable(ctx context.Context, n running) {
	var workers *live.Hub // a successor adopts their attempts
	if !s.hasSuccessor() {
		workers = s.hub.Load()
	}
	hold := s.gate.hold
	hold.HoldUnrepeatable()
	workers.BeginStop()
	s.awaitOpening(ctx, n)

	// Initialisers are not held yet. A wait for their later attempts might never end.
	first := map[*msg.TaskRun]bool{}
	for _, r := range n.Work().Attempts(hold.IsUnrepeatable) {
		first[r] = true
	}
	isFirst := func(r *msg.TaskRun) bool { return first[r] }
	begun := func() int { return len(n.Work().Attempts(isFirst)) + workers.Unrepeatable() }

	if count := begun(); count > 0 {
		s.config.Logger.Info("waiting for activities with AtMostOnce or one attempt", "attempts", count)
	}
	if left := node.AwaitNone(ctx, n.Failed(), begun); left > 0 {
		s.gate.overdue.Store(true)
		s.config.Logger.Warn("activities with AtMostOnce or one attempt have not finished: their outcomes may become unknown; allow more time with --shutdown-timeout",
			"attempts", left)
	}
}

// awaitOpening waits for a new leader whose recovered work already runs, because Work does not show that yet.
func (s *Server) awaitOpening(ctx context.Context, n running) {
	node.AwaitNone(ctx, n.Failed(), func() int {
		if !s.opening.Load() {
			return 0
		}
		return s.gate.hold.Running()
	})
	n.Work().Unmark()
}

// finishHeld is the second phase. It begins no attempt and no turn of a workflow, and waits for the running ones.
// Wait is the time for all phases.
func (s *Server) finishHeld(ctx context.Context, n running, wait time.Duration) {
	if s.hasSuccessor() {
		wait = min(wait, node.Patience)
	}
	held, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	hold := s.gate.hold
	hold.Stop(wait)
	s.gate.cancelRunWaits()
	s.gate.cancelOwnWaits()
	if left := node.AwaitNone(held, n.Failed(), func() int { return len(n.Work().Attempts(hold.CoversAttempt)) }); left > 0 {
		s.config.Logger.Warn("activities have not finished in time: they are cancelled", "attempts", left)
	}
	n.Work().Settle(held)
}

// finishInitialisers ends the second phase with the attempts of new entities that run at most once. They are held last,
// because all other work may need those entities.
func (s *Server) finishInitialisers(ctx context.Context, n running) {
	hold := s.gate.hold
	hold.HoldInitialisers()
	node.AwaitNone(ctx, n.Failed(), func() int { return len(n.Work().Attempts(hold.IsUnrepeatable)) })
}
