package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/cluster/fitness"
	"github.com/holdfast-io/holdfast/internal/node/cluster/member"
	"github.com/holdfast-io/holdfast/internal/node/cluster/plan"
	"github.com/holdfast-io/holdfast/internal/node/cluster/preload"
	"github.com/holdfast-io/holdfast/internal/node/cluster/wire"
	"github.com/holdfast-io/holdfast/internal/node/driver"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
)

const (
	// leaveHandlers is how long a log group that moves waits for its running handlers. The next
	// owner runs the others again.
	leaveHandlers = 100 * time.Millisecond
	// appendMax is how long a log group that stops waits for the storage.
	appendMax = 2 * time.Second
	// publishWait is the part of Patience in which the owner of a log group that moves publishes its rows, while it still serves.
	publishWait = time.Second
	// lastCommitWait is the time after Patience, in which the owner stores the last outcomes and heartbeats.
	lastCommitWait = 500 * time.Millisecond
)

// openGroup acquires a log group and runs it. If it has an owner, that node yields it when this
// one has loaded it.
func (n *ClusterNode) openGroup(a member.Action) {
	began := time.Now()
	g, err := n.loadGroup(&a)
	if err != nil {
		n.notOpened(a.Group, err)
		return
	}
	n.notify(func(o Observer) { o.GroupOpened(a.Group, g.epoch, g.recovered) })
	g.busy, g.moved, g.reason = new(driver.Busy), n.now(), cmp.Or(a.Reason, plan.ForVacancy)
	g.search, g.pooled = n.ledger.search, timed{n.ledger, g.busy}
	g.scope = n.activities.NewScope(g.taskEnded, g.heartbeat)
	g.activities = g.scope
	g.unmark = n.ledger.unmarkAttempts
	g.search.inherit(g)
	g.run(func() {
		if g.activation != nil { // before stopGroup can find the group, and wait for this task
			n.activateLater(g)
		}
		n.relay.Open(a.Group, g.epoch, g.command) // before stopGroup can find the group, and close the route
		n.mu.Lock()
		defer n.mu.Unlock()
		n.member.Opened(a.Group, g.epoch)
		n.openErr = nil
		n.groups[a.Group], n.counted = g, append(n.counted, g)
	})
	n.tasks.Go(func() { n.watchGroup(a.Group, g) })
	r := g.recovery
	n.config.Logger.Info("log group opened", "group", a.Group, "epoch", uint64(g.epoch), "from", a.From.String(), "reason", string(g.reason),
		"took_ms", time.Since(began).Milliseconds(), "entities", r.Entities, "frames", r.Frames, "records", r.Records)
	n.hurryBeat()
	if g.activation == nil {
		n.runStartup(n.running, g)
		n.dropStaleHold()
	}
}

// notOpened notes that a log group was not opened.
func (n *ClusterNode) notOpened(number uint16, err error) {
	if errors.Is(err, recovery.ErrOtherApp) {
		select {
		case n.failed <- err:
		default: // another log group was first
		}
	}
	n.mu.Lock()
	fault := n.member.NotOpened(number, sinceBoot(), err) && n.running.Err() == nil
	if fault {
		n.openErr = err
	}
	n.mu.Unlock()
	if fault {
		n.config.Logger.Warn("log group was not opened: trying again", "group", number, "error", err)
	}
	if errors.Is(err, member.ErrOwnerGone) {
		n.hurryBeat() // the log group may be vacant already
	}
}

// startupPause is the time between two attempts of the startup requests of a log group.
const startupPause = time.Second

// runStartup makes the startup requests of a log group until they succeed or the group stops.
// They fail in a long outage of the database, and schedules would not begin without them.
func (n *ClusterNode) runStartup(ctx context.Context, g *group) {
	identity := g.config.Host.Identity()
	for first := true; slices.Contains(n.local(), g); first = false {
		err := n.ingress.RunStartup(ctx, identity.Owns)
		if err == nil || !retry.Sleep(ctx, startupPause) {
			return
		}
		if first {
			n.config.Logger.Error("startup request failed: trying again every second", "group", identity.Group, "error", err)
		}
	}
}

// announceQueues makes the startup requests of queues wherever those are, until they succeed or the membership
// ends. They have the limits, which an owner with other code lacks.
func (n *ClusterNode) announceQueues() {
	var all sync.WaitGroup // a log group that is away delays only its own queues
	for _, r := range n.ingress.Describe().Startup {
		if r.Target.Kind != msg.QueueKind {
			continue
		}
		all.Go(func() {
			for again := true; again; {
				again = n.ingress.DoStartup(n.running, r) != nil && retry.Sleep(n.running, startupPause)
			}
		})
	}
	all.Wait()
}

func (n *ClusterNode) loadGroup(a *member.Action) (*group, error) {
	h, err := n.config.Cluster.Host(n.running, a.Group, a.Epoch)
	if err != nil {
		return nil, err
	}
	c := n.config.Config
	c.Host, c.Shared = h, true
	var preloaded preload.Cache
	defer preloaded.Close()
	c.Rows.Open = preloaded.Wrap(c.Rows.Open)
	g := newGroup(c.withDefaults())
	g.release, g.checking, g.compacting = h.Close, n.checking, n.compacting
	g.gate = n.gate
	g.conversions = n.conversions
	g.adoptTime = n.adoptTime
	g.warned = &n.warned
	self := n.config.Cluster.Self()
	g.isElsewhere = func(p msg.Partition) bool { return n.Directory().Groups[h.Identity().GroupOf(p)].Owner != self }
	g.neighbours, g.ask = &n.neighbours, n.ingress.Do
	g.observers = n.config.Observers
	g.fails = func(error) { n.closeRoute(a.Group, g) }
	var yield func(context.Context) error
	if a.Kind == member.Take {
		yield = func(ctx context.Context) error {
			if err := n.awaitWarm(ctx, a); err != nil {
				return err
			}
			err := n.askToYield(ctx, a)
			if err == nil {
				n.warm(n.running, a.Group) // the owner has published once more
			}
			return err
		}
	} else {
		n.warm(n.running, a.Group)
	}
	defer context.AfterFunc(n.running, func() { _ = h.Close() })() // ends a read that waits
	if err := n.openUnlessCutOff(g, yield); err != nil {
		return nil, errors.Join(err, h.Close())
	}
	return g, nil
}

// hurryBeat makes the next beat come at once, so that moves follow each other without a pause.
func (n *ClusterNode) hurryBeat() {
	select {
	case n.hurry <- struct{}{}:
	default:
	}
}

// askToYield asks the owner of a log group to stop it, and waits until it has, or until member.Member.Ask ends the wait.
func (n *ClusterNode) askToYield(ctx context.Context, a *member.Action) error {
	yielded := make(chan msg.Epoch, 1)
	n.mu.Lock()
	n.yields[a.Group] = yielded
	n.mu.Unlock()
	defer func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.yields, a.Group)
	}()

	tick := time.NewTicker(pollMax)
	defer tick.Stop()
	for {
		// An owner that leaves disconnects right after its last answer, which still counts.
		if err := n.requestYield(a); err != nil && len(yielded) == 0 {
			return err
		}
		select {
		case epoch := <-yielded:
			return n.checkYielded(a, epoch)
		case <-ctx.Done():
			return fmt.Errorf("node %v has not yielded log group %d: %w", a.From, a.Group, ctx.Err())
		case <-tick.C:
		}
	}
}

// requestYield sends the request of askToYield if it is due.
func (n *ClusterNode) requestYield(a *member.Action) error {
	n.mu.Lock()
	send, err := n.member.Ask(sinceBoot(), n.directory.Load(), a)
	n.mu.Unlock()
	if send {
		n.mesh.Load().Send(a.From, &wire.Frame{Kind: wire.KindYield, Group: a.Group, Epoch: a.Epoch})
	}
	return err
}

// checkYielded returns an error unless the owner has yielded the epoch that was asked for.
func (n *ClusterNode) checkYielded(a *member.Action, epoch msg.Epoch) error {
	switch {
	case epoch == a.Epoch:
		return nil
	case n.Directory().Groups[a.Group].Epoch > a.Epoch:
		return fmt.Errorf("take over log group %d after epoch %d: %w", a.Group, a.Epoch, host.ErrFenced)
	}
	return fmt.Errorf("node %v has yielded epoch %d of log group %d, want %d", a.From, epoch, a.Group, a.Epoch)
}

// receive processes a frame of another node.
func (n *ClusterNode) receive(peer host.NodeID, f *wire.Frame) {
	switch f.Kind {
	case wire.KindYield:
		number, epoch := f.Group, f.Epoch
		n.tasks.Go(func() { n.yieldGroup(peer, number, epoch) })
	case wire.KindYielded:
		n.mu.Lock()
		defer n.mu.Unlock()
		n.member.Offered(f.Group, f.Epoch)
		if yielded := n.yields[f.Group]; yielded != nil {
			yielded <- f.Epoch
			delete(n.yields, f.Group)
		}
	case wire.KindLoad:
		n.setLoad(f)
	case wire.KindBalance:
		n.mu.Lock()
		defer n.mu.Unlock()
		n.member.SetBalance(peer, cmp.Or(f.Balance, &wire.Balance{}))
	case wire.KindTime:
		n.config.Clock.Raise(f.Sent)
	case wire.KindFiles:
		n.learnFiles(peer, f.Files)
	case wire.KindPools:
		n.config.Workers.Learn(peer, f.Pools)
	case wire.KindDemand:
		n.config.Demand.Learn(peer.String(), f.Demand)
	case wire.KindOpened:
		n.relay.Receive(peer, f)
		n.mu.Lock()
		defer n.mu.Unlock()
		n.member.Served(f.Group, f.Epoch)
		n.hurryBeat() // the next move may be one to this node
	default:
		n.relay.Receive(peer, f)
	}
}

// yieldGroup stops a log group for another node, or for any node if the id is zero.
func (n *ClusterNode) yieldGroup(to host.NodeID, number uint16, epoch msg.Epoch) {
	n.yielding.Add(1)
	defer n.yielding.Add(-1)
	began := time.Now()
	n.mu.Lock()
	// A node may not know yet that it is cut off, and asks those that it still reaches.
	agreed := n.member.Verdict[to] != fitness.CutOff && n.member.Yield(number, epoch)
	g := n.groups[number]
	n.mu.Unlock()
	if !agreed {
		return
	}
	var commitWait time.Duration
	switch {
	case g == nil:
	case to != host.NodeID{}:
		g.prepareMove(n.running)
		commitWait = lastCommitWait
	default: // this node is cut off, so requests already wait for the next owner
		g.publish(publishWait)
	}
	if !n.stopGroup(number, commitWait) {
		return // the node stops, and closes its log groups itself
	}
	n.mu.Lock()
	n.member.Yielded(number, sinceBoot())
	n.mu.Unlock()
	n.mesh.Load().Send(to, &wire.Frame{Kind: wire.KindYielded, Group: number, Epoch: epoch})
	n.config.Logger.Info("log group yielded", "group", number, "to", to.String(), "took_ms", time.Since(began).Milliseconds())
}

// closeGroup stops a log group that another node owns.
func (n *ClusterNode) closeGroup(number uint16) {
	n.stopGroup(number, 0)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.member.Closed(number)
}

// closeRoute lets the requests for a log group wait for its next owner, unless this is a later
// opening of the group. Otherwise they would get the error of the log.
func (n *ClusterNode) closeRoute(number uint16, g *group) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.groups[number] == g {
		n.relay.Close(number)
	}
}

// watchGroup stops a log group if its log fails. Another node may own it, or it is opened
// again.
func (n *ClusterNode) watchGroup(number uint16, g *group) {
	select {
	case <-g.broken:
	case <-g.stopped:
		return
	case <-n.running.Done():
		return
	}
	n.mu.Lock()
	current := n.groups[number] == g
	n.mu.Unlock()
	if !current {
		return // it is being stopped
	}
	n.config.Logger.Warn("log group failed: stopping it here", "group", number, "error", g.failure)
	if n.stopGroup(number, 0) {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.member.Failed(number, sinceBoot())
	}
}

// stopGroup stops a log group as fast as possible, and reports whether it ran. Work that was not
// durable after commitWait happens again at the next owner.
func (n *ClusterNode) stopGroup(number uint16, commitWait time.Duration) bool {
	n.mu.Lock()
	g := n.groups[number]
	delete(n.groups, number)
	n.mu.Unlock()
	if g == nil {
		return false
	}
	n.notify(func(o Observer) { o.GroupStopped(number, g.epoch) })
	n.relay.Close(number)
	late := time.AfterFunc(appendMax, func() { _ = g.config.Host.Close() }) // ends an append that waits
	defer late.Stop()
	g.abandon(commitWait)
	_ = g.release()
	last := g.stats(context.Background())
	n.mu.Lock()
	defer n.mu.Unlock()
	n.past.add(last)
	n.counted = slices.DeleteFunc(n.counted, func(other *group) bool { return other == g })
	return true
}

// abandon stops the group without waiting for activities and requests. It writes the records
// of handlers that have returned, so that these do not run again.
func (g *group) abandon(commitWait time.Duration) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	g.workers.Close()
	_ = g.activities.Close(ctx)
	ctx, cancel = context.WithTimeout(context.Background(), leaveHandlers)
	defer cancel()
	_ = g.executors.Close(ctx)
	if commitWait > 0 {
		ctx, cancel = context.WithTimeout(context.Background(), commitWait)
		defer cancel()
		g.askPartitions(ctx)
	}
	g.stop()
	if !g.hasFailed() && !g.buffer.IsJoint() {
		_ = g.writeBuffer() // the next owner runs their handlers again
	}
}

// HandOver begins the end of the node: it waits until other nodes have its log groups, there
// are no others, or ctx ends. The node still admits requests. Close calls it, too.
func (n *ClusterNode) HandOver(ctx context.Context) error {
	n.stopRejoining()
	n.leaving.Store(true)
	if n.failIfGone() {
		return nil
	}
	err := n.announceLeave(ctx)
	n.mu.Lock()
	n.alone = false // until the next beat
	n.mu.Unlock()
	n.hurryBeat()
	if deadline, ok := ctx.Deadline(); ok {
		owned := n.local()
		defer time.AfterFunc(time.Until(deadline)*2/3, func() { n.holdAllAttempts(owned) }).Stop()
	}
	waitUntil(ctx, func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		handedOver := len(n.groups) == 0 && n.yielding.Load() == 0 && !n.member.Expects()
		return handedOver || n.alone || n.dead.Load()
	})
	return err
}

// announceLeave marks the node as leaving in the database. It does so once: a second statement would fail if the
// shutdown has used all its time, although nothing is wrong.
func (n *ClusterNode) announceLeave(ctx context.Context) (err error) {
	if n.announced.Load() {
		return nil
	}
	waitUntil(ctx, func() bool { // the database may be restarting
		err = n.config.Cluster.Leave(ctx)
		return err == nil || n.dead.Load()
	})
	n.announced.Store(err == nil)
	return err
}

// holdAllAttempts lets the remaining log groups wait for their attempts together, when the time is too short for one
// after the other.
// If none of those that the node owned has moved, they will probably stay, and need all phases of its stop.
func (n *ClusterNode) holdAllAttempts(owned []*group) {
	// Counting would not do, because log groups that the node had asked for may have arrived since.
	rest := n.local()
	hasMoved := func(g *group) bool { return !slices.Contains(rest, g) }
	if !slices.ContainsFunc(owned, hasMoved) {
		return
	}
	for _, g := range rest {
		g.holdAttempts()
	}
}

// leaveCluster gives the log groups of this node to others, and stops the rest in order.
func (n *ClusterNode) leaveCluster(ctx context.Context) error {
	work, cancel := WorkContext(ctx)
	defer cancel()
	err := n.HandOver(work)
	n.gate.Stop() // the log groups would seem idle beside held calls
	if n.dead.Load() {
		return nil // other nodes have the log groups
	}
	n.mu.Lock()
	rest := n.groups
	n.groups = map[uint16]*group{} // no other node gets them
	n.mu.Unlock()
	results := make(chan error, len(rest))
	for _, g := range rest {
		go func() {
			defer context.AfterFunc(ctx, func() { _ = g.config.Host.Close() })() // ends an append that waits
			results <- errors.Join(g.close(ctx, work), g.release())
		}()
	}
	for range rest {
		err = errors.Join(err, <-results)
	}
	return err
}

// local returns the log groups at this node.
func (n *ClusterNode) local() (list []*group) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, g := range n.groups {
		list = append(list, g)
	}
	return list
}
