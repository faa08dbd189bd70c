package postgres

import (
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

	witness witness
	judging sync.Mutex                         // held while a server with a later timeline is searched for a loss
	loss    atomic.Pointer[answer.LostCommits] // nil: none is known
}

// stragglerWait is the time that the other servers still get when one has shown a failover. The old primary is probably gone.
const stragglerWait = 250 * time.Millisecond

// findPrimary asks all servers at once, and chooses the one with the newest timeline among
// those that accept writes: a replaced primary may have been started again. Known is the
// timeline that this process has used so far, or 0.
func (c *Cluster) findPrimary(ctx context.Context, known int64) (timeline int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.config.answerTimeout)
	defer cancel()
	servers := c.target.servers
	timelines, errs := make([]int64, len(servers)), make([]error, len(servers))
	var asking sync.WaitGroup
	for n, server := range servers {
		asking.Go(func() {
			timelines[n], errs[n] = c.askTimeline(ctx, server)
			if known != 0 && timelines[n] > known {
				time.AfterFunc(stragglerWait, cancel)
			}
		})
	}
	asking.Wait()
	if timeline = slices.Max(timelines); timeline == 0 {
		return 0, errors.Join(errs...)
	}
	c.history.primary.Store(servers[slices.Index(timelines, timeline)])
	return timeline, nil
}

// askTimeline returns the timeline of a server that accepts writes.
func (c *Cluster) askTimeline(ctx context.Context, server *endpoint) (int64, error) {
	conn, err := server.login(ctx, nil)
	if err != nil {
		return 0, err
	}
	defer conn.Close(ctx)
	return c.engine.timeline(ctx, conn)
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
	switch timeline, err := c.engine.timeline(ctx, conn); {
	case err != nil:
		return err
	case timeline < h.timeline:
		return replacedError(timeline, h.timeline)
	case timeline > h.timeline:
		return c.leaveTimeline(ctx, conn, timeline)
	}
	loss, err := c.findLoss(ctx, conn, false) // a copy of the files or a dump has the same timeline
	if err != nil {
		return err
	}
	if loss != nil {
		c.noteLoss(loss)
		return c.breakHistory("it has lost commits")
	}
	return h.err()
}

// leaveTimeline ends this node after a failover. It first searches for a loss, while the node's row is still there.
func (c *Cluster) leaveTimeline(ctx context.Context, conn *pgx.Conn, timeline int64) error {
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
	c.noteLoss(loss)
	for _, server := range c.target.servers {
		server.sockets.closeAll() // before the node ends, because it then opens a connection to remove itself
	}
	return c.breakHistory(fmt.Sprintf("its timeline has changed from %d to %d", h.timeline, timeline))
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
