package postgres

import (
	"context"
	"errors"
	"slices"
	"sync"
)

// writers are the idle sessions for Acquire and Append, at most one for each open log group.
// The last one is used first, because its server process has warm caches.
type writers struct {
	mu     sync.Mutex
	idle   []*session
	groups int
}

// addGroup counts a log group, and keeps a session in reserve for it.
func (w *writers) addGroup(s *session) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.groups++
	w.idle = slices.Insert(w.idle, 0, s)
}

func (w *writers) removeGroup() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.groups--
	w.keep(w.groups)
}

// take returns nil if no session is idle.
func (w *writers) take() (s *session) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if last := len(w.idle) - 1; last >= 0 {
		s, w.idle = w.idle[last], w.idle[:last]
	}
	return s
}

func (w *writers) put(s *session) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.idle = append(w.idle, s)
	w.keep(w.groups)
}

func (w *writers) closeIdle() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.keep(0)
}

// keep closes all but the last n sessions. The caller holds the lock.
func (w *writers) keep(n int) {
	for ; len(w.idle) > n; w.idle = w.idle[1:] {
		w.idle[0].hangUp()
	}
}

// write runs statements on a writer. It returns nil only if their commits were confirmed.
func (c *Cluster) write(ctx context.Context, run func(context.Context, *session) error) (err error) {
	s := c.writers.take()
	if s == nil {
		if s, err = c.connect(ctx); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, c.config.answerTimeout)
	defer cancel()
	switch err = errors.Join(run(ctx, s), s.confirmed()); {
	case err != nil && isTransient(err):
		s.hangUp()
		c.writers.closeIdle() // each would take another attempt to find its server gone
	case !s.IsClosed():
		c.writers.put(s)
	}
	return err
}
