package postgres

import (
	"context"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// This file finds a promoted standby while a beat still waits for a silent primary (docs/design/cluster-database.md#a-silent-primary).

const (
	// searchAfter is the time of a beat after which the search begins. The node's lease has ended by then.
	searchAfter = time.Second
	// searchPause is the time between two logins at one standby.
	searchPause = 500 * time.Millisecond
)

// searchSuccessor asks the other servers for a later timeline, from searchAfter until stop is called.
func (c *Cluster) searchSuccessor(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var searching sync.WaitGroup
	for _, server := range c.target.servers {
		if server != c.history.primary.Load() {
			searching.Go(func() { c.awaitPromotion(ctx, server) })
		}
	}
	return func() {
		cancel()
		searching.Wait()
	}
}

// awaitPromotion ends this node when a server has a later timeline.
func (c *Cluster) awaitPromotion(ctx context.Context, server *endpoint) {
	for pause := searchAfter; c.history.err() == nil && retry.Sleep(ctx, pause); pause = searchPause {
		if found, err := c.askServer(ctx, server, 0); err == nil && found.succeeds(c.history.timeline) {
			c.history.primary.Store(server)
			s, _ := c.connect(ctx) // it searches for lost commits, and leaves its result in c.history
			s.hangUp()
		}
	}
}
