package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
)

// activation is the hold of a log group with restored data (docs/design/cluster-database.md#restored-data-is-held). It is nil if the
// group has opened without one.
//
// Invariants:
//
//  1. No partition acts before the record of the restore is durable. So after a crash, the group is either held with
//     no effect, or active.
//  2. An activation that was requested goes on without its caller.
type activation struct {
	group *group

	wanted  context.Context // ends with the first request
	request context.CancelFunc
	done    chan struct{} // closed when the group takes changes

	running context.Context // until the group stops
	cancel  context.CancelFunc
	tasks   sync.WaitGroup
}

// holdRestored holds the partitions if their mark says so, and has not been recorded. Their new rules wait as well.
func (g *group) holdRestored(e *entry) {
	c := &g.config
	isReplica := c.Shared && !c.Host.Capabilities().Shared
	if c.MarkHolds == nil || !c.MarkHolds() || recovery.HasRestore(e.partitions, c.Program.Describe().Restored, isReplica) {
		return
	}

	a := &activation{group: g, done: make(chan struct{})}
	a.wanted, a.request = context.WithCancel(context.Background())
	a.running, a.cancel = context.WithCancel(context.Background())
	g.activation = a

	if _, logged := g.warned.LoadOrStore(errHeld, true); !logged {
		c.Logger.Warn("the data is restored, and held: it serves only reads, and nothing runs; to take over, stop the original and run holdfast activate")
	}

	e.kinds.Rules = nil
	for _, p := range e.partitions {
		p.Engine.AwaitActivation()
	}
}

// start waits in the background for a request, and then activates the group. The last step is to call startup.
func (a *activation) start(startup func(context.Context) error, fail func(error)) {
	a.tasks.Go(func() {
		select {
		case <-a.wanted.Done():
		case <-a.running.Done():
			return
		}

		err := a.activate()
		if err == nil {
			err = startup(a.running)
		}
		if err == nil {
			close(a.done)
			a.group.config.Logger.Info("the restored data is activated", "group", a.group.config.Host.Identity().Group)
		} else if a.running.Err() == nil {
			fail(err)
		}
	})
}

// activate records the restore as a start does, and then releases the partitions.
func (a *activation) activate() error {
	g := a.group

	// Replicas that were restored one by one have different marks. The present time covers all of them, and no run has
	// begun since any.
	d := g.config.Program.Describe()
	d.Restored = max(d.Restored, g.now())

	var kinds recovery.NewKinds
	var err error
	g.driver.Exclude(func() {
		kinds, err = recovery.CheckProgram(g.partitions, d, g.now())
		kinds.AddLosses(g.partitions, host.LossesOf(g.config.Host.Log()), g.now())
		g.partitions[0].Engine.PrepareActivation(kinds.Rules)
	})
	if err != nil {
		return err
	}

	if err := a.command(msg.CommandRecordRestore, kinds.First); err != nil {
		return err
	}
	g.restoredAt.Store(int64(kinds.RestoredAt))
	return a.command(msg.CommandActivate, g.config.Host.Identity().Owned()...)
}

// replyQueue is a waiter with room for all its replies.
type replyQueue chan msg.Reply

// Answer implements msg.Waiter.
func (q replyQueue) Answer(reply msg.Reply) { q <- reply }

// command sends a command to some partitions, and waits for their replies.
func (a *activation) command(kind msg.CommandKind, to ...msg.Partition) error {
	replies := make(replyQueue, len(to))
	for _, p := range to {
		a.group.driver.Command(p, msg.Command{Kind: kind, Waiter: replies})
	}

	for range to {
		select {
		case reply := <-replies:
			if reply.Err != nil {
				return reply.Err
			}
		case <-a.group.broken:
			return a.group.failure
		case <-a.running.Done():
			return a.running.Err()
		}
	}
	return nil
}

// isHeld may be called on nil.
func (a *activation) isHeld() bool {
	if a == nil {
		return false
	}
	select {
	case <-a.done:
		return false
	default:
		return true
	}
}

// await reports whether the group has become active before ctx has ended. It may be called on nil.
func (a *activation) await(ctx context.Context) bool {
	if a == nil {
		return true
	}
	select {
	case <-a.done:
		return true
	case <-ctx.Done():
		return false
	}
}

// serveHold answers the requests that concern the hold, and reports whether r is one. After the
// group has stopped, the relay repeats an activation, or the ingress fails it.
func (g *group) serveHold(r *msg.Request, w msg.Waiter) bool {
	if r.Operation != msg.OperationActivate && r.Operation != msg.OperationHeld {
		return false
	}

	a := g.activation
	if held := a.isHeld(); held && r.Operation == msg.OperationActivate {
		a.request()
		go func() {
			if a.await(a.running) {
				w.Answer(g.holdReply(true))
			}
		}()
	} else {
		w.Answer(g.holdReply(held))
	}
	return true
}

func (g *group) holdReply(held bool) msg.Reply {
	reply := msg.Reply{Found: held}
	reply.SetRestoredAt(msg.Time(g.restoredAt.Load()))
	return reply
}

// close may be called on nil, and twice.
func (a *activation) close() {
	if a != nil {
		a.cancel()
		a.tasks.Wait()
	}
}

var errHeld = errors.New(msg.ErrNotActivated.Message)

// unready returns why the node is not ready, or nil.
func (n *Node) unready() error {
	if err := n.stuck(); err != nil || !n.activation.isHeld() {
		return err
	}
	return errHeld
}

// failActivation ends the node, as a failed startup request would at its start.
func (n *Node) failActivation(err error) {
	if !n.hasFailed() {
		n.noteFailure(fmt.Errorf("activate the restored data: %w", err))
	}
}

// unready returns why the node is not ready, or nil.
func (n *ClusterNode) unready() error {
	if err := n.stuck(); err != nil || !n.IsHeld() {
		return err
	}
	return errHeld
}

// IsHeld reports whether restored data waits for its activation. A node without log groups goes by the mark.
func (n *ClusterNode) IsHeld() bool {
	groups := n.local()
	if len(groups) == 0 {
		return n.config.MarkHolds != nil && n.config.MarkHolds()
	}
	return slices.ContainsFunc(groups, func(g *group) bool { return g.activation.isHeld() })
}

// activateLater prepares the activation of a held log group. If that fails, the log has failed too, and the group
// is opened again.
func (n *ClusterNode) activateLater(g *group) {
	startup := func(ctx context.Context) error {
		n.runStartup(ctx, g)
		return ctx.Err()
	}
	g.activation.start(startup, func(err error) {
		n.config.Logger.Warn("the log group was not activated", "group", g.config.Host.Identity().Group, "error", err)
	})
}

// dropStaleHold releases a mark that a log group has recorded without an activation, as a node of release 0.9.0 does.
// Otherwise each node without log groups would count as held.
func (n *ClusterNode) dropStaleHold() {
	if n.config.MarkHolds != nil && n.config.MarkHolds() {
		_ = n.config.ReleaseMark(n.running) // the next log group tries again
	}
}

// followMark activates the held log groups once the mark has been released. So one write activates the whole cluster,
// also if its writer ends before it has asked each group.
func (n *ClusterNode) followMark() {
	if n.config.MarkHolds == nil || n.config.MarkHolds() {
		return
	}
	for _, g := range n.local() {
		if g.activation != nil {
			g.activation.request()
		}
	}
}
