package postgres

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/schedulerlag"
)

// writers are the sessions for Acquire and Append, at most one for each open log group. The last
// one is used first, because its server process has warm caches.
type writers struct {
	slots      chan struct{} // has an element for each session in use; its capacity bounds the sessions
	generation atomic.Int64  // counts the calls of reset

	mu       sync.Mutex
	idle     []*session
	busy     int // sessions
	withheld int // slots for which the database had no connection
	groups   int
}

func (w *writers) addGroup() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.groups++
}

func (w *writers) removeGroup() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.groups--
	w.keep(w.groups)
}

// take returns nil if no session is idle. The caller has a slot.
func (w *writers) take() (s *session) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if last := len(w.idle) - 1; last >= 0 {
		s, w.idle = w.idle[last], w.idle[:last]
		w.busy++
	}
	return s
}

// add counts a new session as busy.
func (w *writers) add() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.busy++
}

// put returns a busy session, which may be closed, and frees its slot.
func (w *writers) put(s *session) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if s.generation != w.generation.Load() {
		s.hangUp()
	}
	if w.busy--; !s.IsClosed() {
		w.idle = append(w.idle, s)
		w.keep(w.groups)
	}
	<-w.slots
}

// withholdTime is the time after which a node asks again for a connection that it can do without.
const withholdTime = 30 * time.Second

// withhold keeps the slot of the caller from use for a while, and reports true, if the node can
// go on with the sessions that it has.
func (w *writers) withhold() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.busy+len(w.idle) == 0 || w.withheld+1 == cap(w.slots) {
		return false
	}
	w.withheld++
	time.AfterFunc(withholdTime, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.withheld--
		<-w.slots
	})
	return true
}

func (w *writers) closeIdle() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.keep(0)
}

// reset closes the idle sessions now, and the busy ones when they are returned.
func (w *writers) reset() {
	w.generation.Add(1)
	w.closeIdle()
}

// keep closes all but the last n sessions. The caller holds the lock.
func (w *writers) keep(n int) {
	for ; len(w.idle) > n; w.idle = w.idle[1:] {
		w.idle[0].hangUp()
	}
}

// borrow returns a session for writers.put. Each repeat has withheld one more slot.
func (c *Cluster) borrow(ctx context.Context) (*session, error) {
	for {
		select {
		case c.writers.slots <- struct{}{}:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if s := c.writers.take(); s != nil {
			return s, nil
		}
		generation := c.writers.generation.Load()
		s, err := c.connect(ctx)
		if err == nil {
			s.generation = generation
			c.writers.add()
			return s, nil
		}
		if ctx.Err() != nil || errors.Is(err, host.ErrDead) || !c.writers.withhold() {
			<-c.writers.slots
			return nil, fmt.Errorf("%w: %w", errNoWriter, err)
		}
		c.config.Logger.Warn("the database gave no further connection: log groups share the open ones", "error", err)
	}
}

var errNoWriter = errors.New("open a connection for commits")

// writerWaitDefault is as long as the others wait for a silent node.
const writerWaitDefault = 5 * time.Second

// starvation notices that the attempts of a request get no writer although the beat has its
// session. The other nodes would wait for ever then, and one of them may have a writer.
type starvation struct {
	since time.Time
	beat  int64 // at the last attempt
}

// lasts takes the error of each attempt, and reports whether the log group should stop.
func (s *starvation) lasts(c *Cluster, err error) bool {
	beat := c.history.beat.Load()
	isBusy := schedulerlag.Predicted() > c.config.writerWait // the login may have timed out in this process
	if s.since.IsZero() || isBusy || beat == s.beat || !errors.Is(err, errNoWriter) {
		s.since = time.Now()
	}
	s.beat = beat
	return time.Since(s.since) > c.config.writerWait
}

// write runs statements on a writer. It returns nil only if their commits were confirmed.
func (c *Cluster) write(ctx context.Context, run func(context.Context, *session) error) error {
	s, err := c.borrow(ctx)
	if err != nil {
		return err
	}
	defer c.writers.put(s)
	ctx, cancel := schedulerlag.WithTimeout(ctx, c.config.answerTimeout)
	defer cancel()
	if err = errors.Join(run(ctx, s), s.confirmed()); err != nil && isTransient(err) {
		s.hangUp()
		c.writers.closeIdle() // each would take another attempt to find its server gone
	}
	if _, isAnswer := errors.AsType[*pgconn.PgError](err); isAnswer && c.differsFromBeat(s.PgConn()) {
		s.hangUp()
	}
	if errors.Is(err, errShared) {
		return c.die(err)
	}
	return err
}
