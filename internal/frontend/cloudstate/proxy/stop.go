package proxy

import (
	"context"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// This file lets commands finish when the proxy or its user function stops in order
// (docs/design/sidecar.md#a-backlog-waits-in-the-sidecar).

const (
	// finishedEvery is how often a stop looks for commands in progress.
	finishedEvery = 5 * time.Millisecond
	// reconnectMax bounds the wait for the connection that follows a change of the offers. Without one, the server would
	// not learn that the proxy was dismissed.
	reconnectMax = time.Second
)

// Dismiss notes that the proxy was asked to end. From now on, no command is blamed for its end or for that of the
// user function. The proxy serves on.
func (p *Proxy) Dismiss() { p.worker.Dismiss() }

// Drain dismisses the proxy, and waits for the queued commands that the user function has, until ctx ends. Other proxies
// get the rest. Call it after the last call has returned, because a call may wait for queued commands.
func (p *Proxy) Drain(ctx context.Context) {
	p.Dismiss()
	p.draining.Store(true)
	if f := p.latest.Load(); f.window != nil {
		f.window.Close()
	}

	// A change of the offers costs a new connection, which a proxy without queued commands can spare. With Spread
	// it cannot: it soon has the fewest entities, so the server would keep moving others to it.
	if p.attempts.Load() == 0 && !p.config.Spread {
		return
	}

	p.offer(nil)
	for p.attempts.Load() > 0 && retry.Sleep(ctx, finishedEvery) {
	}
	for until := time.Now().Add(reconnectMax); p.worker.Ready() != nil && time.Now().Before(until); {
		time.Sleep(finishedEvery)
	}
}

// retire closes a connection that takes no new streams, once its commands have ended. After a GOAWAY they still get
// their replies. The streams of idle entities must then end, because a graceful server waits for them, too.
func (p *Proxy) retire(f *function) {
	f.window.Close()
	p.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(p.life, p.config.CommandTimeout)
		defer cancel()
		for f.commands.Load() > 0 && retry.Sleep(ctx, finishedEvery) {
		}
		_ = f.conn.Close() // Release may have closed it
	})
}
