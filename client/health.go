package client

// A request that waits may have a slow handler, or a node that cannot serve it. This file asks the node which
// it is, and leaves it only for one that is better (docs/design/replicas.md#leadership-leaves-a-replica-only-for-a-fitter-one).

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/base/proxied"
	"github.com/holdfast-io/holdfast/internal/base/retry"
)

const (
	// silentAfter is the time without an answer after which a request over HTTP checks its node.
	// A request may take longer.
	silentAfter = 2 * time.Second
	// healthMax is the longest time that a living node needs to answer such a check.
	healthMax = 2 * time.Second
	// healthKept is the time for which all waiting requests share the result of a check.
	healthKept = beatEvery / 2
)

// These errors end the attempts at a node.
var (
	errSilent  = errors.New("the server does not answer")
	errUnready = errors.New("the server is not ready")
)

// health is the last check of one of the user's addresses.
type health struct {
	turn    chan struct{} // has a token while a goroutine uses the other fields
	checked time.Time
	err     error
}

// probe returns errSilent, errUnready or nil. A proxy may hide the path, so other errors do not count.
func (c *httpConn) probe(ctx context.Context, url string) error {
	ctx, cancel := context.WithTimeout(ctx, healthMax)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return errSilent
	}
	proxied.AskPlain(request.Header)
	response, err := c.http.Do(request)
	if err != nil {
		return errSilent
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, io.LimitReader(response.Body, answerBytesMax))
	if proxied.IsAway(response.StatusCode) {
		return errUnready
	}
	return nil
}

// checkReady returns the result of a recent probe of a node's readiness.
func (c *httpConn) checkReady(ctx context.Context, base string) error {
	h := c.servers.health[base]
	if h == nil { // an owner, which only its link asks
		return c.probe(ctx, base+"/readyz")
	}
	select {
	case h.turn <- struct{}{}:
		defer func() { <-h.turn }()
	case <-ctx.Done():
		return errSilent
	}
	if time.Since(h.checked) >= healthKept {
		h.err = c.probe(ctx, base+"/readyz")
		if ctx.Err() == nil {
			h.checked = time.Now()
		}
	}
	return h.err
}

// leave reports whether another of the user's addresses is ready. If so, the first to say so replaces base.
func (c *httpConn) leave(ctx context.Context, base string) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ready := make(chan int, len(c.servers.urls))
	var checking sync.WaitGroup
	for i, other := range c.servers.urls {
		checking.Go(func() {
			if other != base && c.checkReady(ctx, other) == nil {
				ready <- i
				cancel()
			}
		})
	}
	checking.Wait()
	if len(ready) == 0 {
		return false
	}
	c.servers.replace(base, <-ready)
	return true
}

// watch returns a context that ends when a request over HTTP should leave its node, if there are others.
func (c *httpConn) watch(ctx context.Context, base string) (watched context.Context, end func()) {
	if len(c.servers.urls) == 1 {
		return ctx, func() {}
	}
	watched, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(silentAfter, func() {
		reason := c.judge(watched, base)
		for reason == nil && retry.Sleep(watched, beatEvery) {
			reason = c.judge(watched, base)
		}
		cancel(reason)
	})
	return watched, func() {
		timer.Stop()
		cancel(context.Canceled)
	}
}

// judge returns why a request over HTTP should leave a node, or nil. A machine that is gone does not close its
// connections, so it is left even if no other one is ready.
func (c *httpConn) judge(ctx context.Context, base string) error {
	err := c.checkReady(ctx, base)
	switch {
	case err == nil, ctx.Err() != nil, c.leave(ctx, base):
		return err
	case errors.Is(err, errSilent) && errors.Is(c.probe(ctx, base+"/healthz"), errSilent):
		return err
	}
	return nil
}

// watchNode closes the link when its node does not serve and another one does. It asks only while requests wait, or
// after callers have given up: their deadlines may be too short for any refusal.
func (l *link) watchNode(ctx context.Context) {
	c, base := l.peer.client, l.peer.base
	ctx = login.WithToken(ctx, l.token)
	for retry.Sleep(ctx, beatEvery) {
		if !l.takeDoubt() {
			continue
		}
		replies := l.replies.Load()
		err := c.checkReady(ctx, base)
		busy := errors.Is(err, errSilent) && l.replies.Load() != replies
		if err == nil || busy || ctx.Err() != nil || !c.leave(ctx, base) {
			continue
		}
		l.peer.avoid()
		l.fail(err)
	}
}

// takeDoubt reports whether a request has waited since the last call, or was given up.
func (l *link) takeDoubt() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	doubt := l.givenUp.Swap(false) || l.overdue > 0
	l.overdueUpTo = l.numbers
	l.overdue = l.waiting.Len()
	return doubt
}
