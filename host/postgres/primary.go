package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// history ties a node to the commits that it has seen. A server that took the place of the
// primary may lack some of them, while the node has their effects in memory (docs/adr/0028).
type history struct {
	primary  atomic.Pointer[endpoint] // the server that new connections go to
	timeline int64                    // at the start of the node
	beat     atomic.Int64             // the last confirmed one
	broken   atomic.Pointer[error]    // why this node must not use the database any more

	systems  atomic.Pointer[systems] // never nil; changed under judging
	upgraded atomic.Pointer[branch]  // has ended this node despite its lower timeline, or although it was left; nil: none has

	witness witness
	judging sync.Mutex                         // held while a server with another timeline is searched for a loss
	loss    atomic.Pointer[answer.LostCommits] // nil: none is known
}

// stragglerWait is the time that the other servers still get when one has shown a failover. The old primary is probably gone.
const stragglerWait = 250 * time.Millisecond

// findPrimary asks all servers at once, and chooses the one with the best priority and the newest timeline among
// those that accept writes: a replaced primary may have been started again. Known is the
// timeline that this process has used so far, or 0.
func (c *Cluster) findPrimary(ctx context.Context, known int64) (origin, error) {
	ctx, cancel := context.WithTimeout(ctx, c.config.answerTimeout)
	defer cancel()
	servers := c.target.servers
	candidates, errs := make([]candidate, len(servers)), make([]error, len(servers))
	var asking sync.WaitGroup
	for n, server := range servers {
		asking.Go(func() {
			candidates[n], errs[n] = c.askServer(ctx, server, known)
			hasFailedOver := known != 0 && candidates[n].succeeds(known)
			joinsAfterUpgrade := candidates[n].priority == priorityUpgraded && c.history.beat.Load() == 0
			if hasFailedOver || joinsAfterUpgrade {
				time.AfterFunc(stragglerWait, cancel)
			}
		})
	}
	asking.Wait()

	best := slices.MaxFunc(candidates, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.priority, b.priority), cmp.Compare(a.timeline, b.timeline))
	})
	if best.server == nil {
		return origin{}, errors.Join(errs...)
	}
	c.history.primary.Store(best.server)
	return best.origin, nil
}

// candidate is a server that accepts writes. The zero value is none.
type candidate struct {
	origin
	server   *endpoint
	priority priority
}

// succeeds reports whether a candidate has a later timeline than the known one. The timeline of a system that was left does not count.
func (c candidate) succeeds(known int64) bool {
	return c.priority == priorityCurrent && c.timeline > known
}

// priority orders candidates before their timelines do, because those compare only within one system.
type priority int

const (
	priorityReplaced priority = iota // it has a lower timeline or is an older dump, and a connection will refuse it
	priorityForeign                  // it has the known timeline, but is another system
	priorityUpgraded                 // it has a lower timeline or was left, but is another system with the last commits
	priorityCurrent                  // it has the known timeline, or a later one
)

// askServer returns an error if a server accepts no writes, or this process must not return to it. Known is as in findPrimary.
func (c *Cluster) askServer(ctx context.Context, server *endpoint, known int64) (candidate, error) {
	conn, err := server.login(ctx, nil)
	if err != nil {
		return candidate{}, err
	}
	defer conn.Close(ctx)
	found, err := c.engine.origin(ctx, conn)
	if err != nil {
		return candidate{}, err
	}

	if !c.history.systems.Load().hasLeft(found.system) {
		return candidate{found, server, c.priorityOf(ctx, conn, found.branch, known)}, nil
	}
	if err := configure(ctx, conn, c.target.settings); err != nil {
		return candidate{}, err
	}
	if err := c.checkReturn(ctx, conn); err != nil {
		return candidate{}, err
	}
	return candidate{found, server, priorityUpgraded}, nil
}

func (c *Cluster) priorityOf(ctx context.Context, conn *pgx.Conn, server branch, known int64) priority {
	isOther := c.history.isOtherSystem(server)
	isRunning := c.history.beat.Load() > 0
	switch {
	case isOther && (configure(ctx, conn, c.target.settings) != nil || c.refuseOlderCopy(ctx, conn) != nil):
		return priorityReplaced
	case server.timeline == known && isOther:
		return priorityForeign
	case server.timeline >= known:
		return priorityCurrent
	case !isRunning && c.config.Lineage.upgraded.isContinuedBy(server):
		return priorityUpgraded
	case isRunning && isOther && c.checkEvidence(ctx, conn) == nil:
		return priorityUpgraded
	}
	return priorityReplaced
}

// connect opens a session with the primary. If that fails, it searches the primary for the next
// attempt.
func (c *Cluster) connect(ctx context.Context) (*session, error) {
	s, err := c.dial(ctx)
	if err == nil {
		if err = c.checkHistory(ctx, s.Conn); err == nil {
			return s, nil
		}
		s.hangUp()
	}
	if errors.Is(err, errShared) { // each further attempt would leave the settings to other clients
		return nil, c.die(err)
	}
	if c.history.err() == nil && len(c.target.servers) > 1 {
		_, _ = c.findPrimary(ctx, c.history.timeline) // err has the reason
	}
	return nil, err
}

// checkHistory returns an error if this node must not use a new connection. It is host.ErrDead
// if the server may have lost commits.
func (c *Cluster) checkHistory(ctx context.Context, conn *pgx.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, c.config.answerTimeout)
	defer cancel()
	h := &c.history
	server, err := c.engine.origin(ctx, conn)
	used := *h.systems.Load()
	switch {
	case err != nil:
		return err
	case used.hasLeft(server.system):
		return c.followBack(ctx, conn, server.branch, used)
	case server.timeline < h.timeline:
		return c.followUpgrade(ctx, conn, server.branch)
	}

	isOther := h.isOtherSystem(server.branch)
	if isOther {
		if err := c.refuseOlderCopy(ctx, conn); err != nil {
			return cmp.Or(h.err(), err)
		}
	}
	switch {
	case server.timeline > h.timeline:
		return c.leaveTimeline(ctx, conn, server.branch)
	case isOther && c.checkEvidence(ctx, conn) == nil:
		return cmp.Or(h.err(), h.moveTo(server.system, used))
	case isOther:
		return h.err() // a right switch can leave doubt too
	}

	loss, err := c.findLoss(ctx, conn, false) // a copy of the files has the same timeline
	if err != nil {
		return err
	}
	if loss != nil {
		c.noteLoss(ctx, conn, loss)
		return c.breakHistory("it has lost commits")
	}
	return h.err()
}

// leaveTimeline ends this node after a failover or an upgrade. It first searches for a loss, while the node's row is still there.
func (c *Cluster) leaveTimeline(ctx context.Context, conn *pgx.Conn, next branch) error {
	h := &c.history
	h.judging.Lock()
	defer h.judging.Unlock()
	if err := h.err(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.config.answerTimeout) // there is no second search
	defer cancel()
	loss, err := c.findLoss(ctx, conn, true)
	if err != nil {
		c.config.Logger.WarnContext(ctx, "cannot tell whether the database has lost commits", "error", err)
	}
	c.noteLoss(ctx, conn, loss)
	c.closeSockets()
	if next.timeline < h.timeline || h.systems.Load().hasLeft(next.system) {
		h.systems.Store(new(h.systems.Load().movedTo(next.system)))
		h.upgraded.Store(&next)
		return c.breakHistory("it is another database system, as after a major upgrade")
	}
	return c.breakHistory(fmt.Sprintf("its timeline has changed from %d to %d", h.timeline, next.timeline))
}

// closeSockets comes before a node ends, because the node then opens a connection to remove itself.
func (c *Cluster) closeSockets() {
	for _, server := range c.target.servers {
		server.sockets.closeAll()
	}
}

func replacedError(timeline, known int64) error {
	return fmt.Errorf("the server has timeline %d, want %d: it is a replaced primary; if it was restored on purpose, restart all nodes", timeline, known)
}

// breakHistory ends this node.
func (c *Cluster) breakHistory(reason string) error {
	err := fmt.Errorf("%w: a copy has replaced the database: %s", host.ErrDead, reason)
	if c.history.broken.CompareAndSwap(nil, &err) {
		c.config.Logger.Warn("a copy has replaced the database: all nodes load their log groups again", "reason", reason)
	}
	return err
}

// die ends this node for another reason than a copy.
func (c *Cluster) die(reason error) error {
	err := fmt.Errorf("%w: %w", host.ErrDead, reason)
	if c.history.broken.CompareAndSwap(nil, &err) {
		c.config.Logger.Error("this node cannot go on with its sessions", "reason", reason)
	}
	return err
}

func (h *history) err() error {
	if err := h.broken.Load(); err != nil {
		return *err
	}
	return nil
}

// sendToCopy runs statements at the server that has ended this node.
func (c *Cluster) sendToCopy(ctx context.Context, batch *pgx.Batch) error {
	ctx, cancel := context.WithTimeout(ctx, c.config.answerTimeout)
	defer cancel()
	s, err := c.dial(ctx)
	if err != nil {
		return err
	}
	defer s.Close(ctx)
	return s.SendBatch(ctx, batch).Close()
}
