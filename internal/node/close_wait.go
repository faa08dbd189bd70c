package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file lets a stop or a move wait for the work of log groups while they still serve
// (docs/design/shutdown.md#the-three-phases-of-a-stop).

// Patience is the time that running attempts get while another server waits to take over.
const Patience = 2 * time.Second

// Work is the work of the log groups that a node runs at one moment. It is an interface, so that the types of package server do not
// lead to the engine (docs/design/code-structure.md#public-types-hide-the-engine). The methods of groupWork have the contracts.
type Work interface {
	Attempts(chosen func(*msg.TaskRun) bool) []*msg.TaskRun
	IsEmpty() bool
	Unmark()
	PublishLast(context.Context) bool
	Settle(context.Context)
	IsAnswering(context.Context) bool
}

// NoWork is the work of a server that runs no log group.
var NoWork Work = groupWork{}

type groupWork struct{ groups []*group }

// Work returns the work of the node.
func (n *Node) Work() Work { return groupWork{[]*group{n.group}} }

// Work returns the work of the log groups that the node still owns.
func (n *ClusterNode) Work() Work { return groupWork{n.local()} }

// Forwarded returns the targets of the requests that wait for another node.
func (n *ClusterNode) Forwarded() map[msg.Ref]bool { return n.relay.Forwarded() }

// Attempts returns the chosen attempts that run in this process, and whose outcomes can be stored.
func (w groupWork) Attempts(chosen func(*msg.TaskRun) bool) (runs []*msg.TaskRun) {
	for _, g := range w.groups {
		if !g.hasFailed() {
			runs = append(runs, g.scope.Running(chosen)...)
		}
	}
	return runs
}

// IsEmpty reports whether the node runs no log group.
func (w groupWork) IsEmpty() bool { return len(w.groups) == 0 }

// Unmark removes the marks of the node's attempts, now and later. A stop waits for attempts, and it is not their fault if a
// supervisor kills the process meanwhile.
func (w groupWork) Unmark() {
	for _, g := range w.groups {
		g.unmark()
	}
}

// PublishLast publishes the rows while the node still serves, in place of Close. It reports whether it has.
func (w groupWork) PublishLast(ctx context.Context) (published bool) {
	for _, g := range w.groups {
		g.publishedLast.Store(true)
		published = g.flush(ctx) == nil
	}
	return published
}

// Settle waits until no held run has a turn, and the outcomes so far are durable, or until ctx ends. The hold of
// the process must have begun.
func (w groupWork) Settle(ctx context.Context) {
	var all sync.WaitGroup
	for _, g := range w.groups {
		g.gate.Stop() // the turns that it holds back end at once
		all.Go(func() { g.settle(ctx) })
	}
	all.Wait()
}

// IsAnswering reports whether a handler runs for a call, or for an input before one. It holds the runs, as Settle does.
func (w groupWork) IsAnswering(ctx context.Context) bool {
	return slices.ContainsFunc(w.groups, func(g *group) bool { return g.askPartitions(ctx).isAnswering })
}

// settle holds the runs of the group for good, and is then like Work.Settle.
func (g *group) settle(ctx context.Context) {
	waitUntil(ctx, func() bool { return !g.askPartitions(ctx).hasTurn })
	if g.workers != nil {
		// The last turns may have asked for attempts that run at most once, which reach their workers after one more
		// record. The next owner would wait a lease for each one that it cannot find.
		g.askPartitions(ctx)
	}
}

// remainder describes the handlers that still run.
type remainder struct {
	hasTurn     bool // of a held run
	isAnswering bool // for a call, or for an input before one
}

// settling gets the replies to msg.CommandSettle. It has room for all.
type settling chan remainder

// Answer implements msg.Waiter.
func (s settling) Answer(reply msg.Reply) {
	s <- remainder{hasTurn: reply.Found, isAnswering: reply.Status == msg.StatusPending}
}

// askPartitions waits until the records of all earlier commands are durable, and returns the work that was left then.
func (g *group) askPartitions(ctx context.Context) (all remainder) {
	owned := g.config.Host.Identity().Owned()
	replies := make(settling, len(owned))
	for _, p := range owned {
		g.driver.Command(p, msg.Command{Kind: msg.CommandSettle, Waiter: replies})
	}
	for range owned {
		select {
		case one := <-replies:
			all.hasTurn = all.hasTurn || one.hasTurn
			all.isAnswering = all.isAnswering || one.isAnswering
		case <-g.broken:
			return remainder{}
		case <-g.stopped:
			return remainder{}
		case <-ctx.Done():
			return remainder{}
		}
	}
	return all
}

// announceHold tells the partitions that the process holds their runs.
func (g *group) announceHold(drain bool) {
	g.unmark() // A drain waits for attempts, too.
	for _, p := range g.config.Host.Identity().Owned() {
		g.driver.Command(p, msg.Command{Kind: msg.CommandHold, Drain: drain})
	}
}

// holdAttempts begins no further attempt of a group that will move, and returns the time until which the running
// ones may finish. Later calls return the same time.
func (g *group) holdAttempts() time.Time {
	g.holding.Do(func() {
		g.heldUntil = time.Now().Add(Patience)
		g.scope.Hold(g.config.Hold.CoversAttempt, Patience)
	})
	return g.heldUntil
}

// prepareMove lets the running work of a group finish within Patience: its attempts, its turns, and then the attempts of
// new entities. Each kind is held only when those that may need it have ended.
func (g *group) prepareMove(ctx context.Context) {
	hold := g.config.Hold
	ctx, cancel := context.WithTimeout(ctx, Patience+leaveHandlers)
	defer cancel()
	end := g.holdAttempts()
	g.awaitCovered(ctx, end.Add(-publishWait)) // the later it publishes, the less the next owner replays
	g.publish(publishWait)
	g.awaitCovered(ctx, end)
	g.settle(ctx)
	g.scope.Hold(hold.IsOfApplication, Patience)
	g.awaitAttempts(ctx, func(r *msg.TaskRun) bool { return hold.IsOfApplication(r) && !hold.CoversAttempt(r) })
}

func (g *group) awaitCovered(ctx context.Context, end time.Time) {
	ctx, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	g.awaitAttempts(ctx, g.config.Hold.CoversAttempt)
}

func (g *group) awaitAttempts(ctx context.Context, chosen func(*msg.TaskRun) bool) {
	waitUntil(ctx, func() bool { return g.hasFailed() || len(g.scope.Running(chosen)) == 0 })
}
