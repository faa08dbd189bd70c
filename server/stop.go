package server

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/node/pools/live"
)

// This file has the order in which a server stops (docs/design/shutdown.md#the-three-phases-of-a-stop). It also decides which
// forwarded calls will be answered, and logs why a stop takes long.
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

// Forwarded calls. The next two functions tell those that will be answered from those that may wait for hours. They ask the owners
// for the details of the entities.

// isAnsweredElsewhere reports whether another server works on a call that this one has forwarded. A wait for a run
// does not count, because a run has no details, and neither does an owner that is silent for quietMax.
func isAnsweredElsewhere(ctx context.Context, n running) bool {
	ctx, cancel := context.WithTimeout(ctx, quietMax)
	defer cancel()
	for target := range n.Forwarded() {
		reply := n.Door().Do(ctx, &msg.Request{Operation: msg.OperationDetails, Target: target, Bare: true})
		if reply.Details != nil && advancesCalls(reply.Details.Queue) {
			return true
		}
	}
	return false
}

// advancesCalls reports whether an entity with these inputs works on a request from outside, or will get to all of
// them. The calls of a lock's holder have a sender, and do not help the callers behind the lock.
func advancesCalls(inputs []msg.Queued) bool {
	if len(inputs) > 0 && inputs[0].Obstacle == msg.ObstacleRuns && inputs[0].Sender.Kind == "" {
		return true
	}
	return !slices.ContainsFunc(inputs, func(in msg.Queued) bool {
		return in.Obstacle == msg.ObstacleLock || in.Obstacle == msg.ObstacleEvent || in.Obstacle == msg.ObstacleDeferred || in.Obstacle == msg.ObstacleParked
	})
}

// noticeAfter is the time after which a shutdown says why it takes longer. Most have ended by then, and a person who
// has pressed Ctrl-C begins to wonder.
const noticeAfter = 1500 * time.Millisecond

// announceWait logs one line after noticeAfter, unless end is called before. The context has the deadline of the work.
func (s *Server) announceWait(work context.Context, n running) (end func()) {
	ctx, cancel := context.WithCancel(work)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if retry.Sleep(ctx, noticeAfter) {
			deadline, _ := work.Deadline()
			s.logWait(n, time.Until(deadline))
		}
	}()

	return func() {
		cancel()
		<-ended
	}
}

// logWait says what a shutdown waits for, and for how long.
func (s *Server) logWait(n running, left time.Duration) {
	hold := s.gate.hold
	attempts := len(n.Work().Attempts(hold.IsOfApplication))
	if !s.hasSuccessor() {
		attempts += s.hub.Load().Unrepeatable()
	} else if attempts > 0 && len(n.Work().Attempts(hold.IsUnrepeatable)) == 0 {
		// A leader soon leaves repeatable attempts to its successor.
		left = min(left, node.Patience)
	}

	text := "the shutdown waits for activities"
	if attempts == 0 {
		text = "the shutdown waits for handlers, local activities or other servers"
	}
	if s.config.signals {
		text += "; a second signal ends the process at once"
	}
	s.config.Logger.Info(text, "attempts", attempts, "timeout_ms", left.Milliseconds())
}
