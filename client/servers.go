package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// servers are the nodes to which a connection can send requests. It uses one at a time.
type servers struct {
	urls []string // without a slash at the end
	used atomic.Uint32
}

// parseServers returns the URLs in an address, which has commas between them.
func parseServers(address string) (urls []string, err error) {
	for one := range strings.SplitSeq(address, ",") {
		one = strings.TrimSpace(one)
		if !strings.Contains(one, "://") {
			one = "http://" + one
		}
		if u, err := url.Parse(one); err != nil {
			return nil, err
		} else if u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			return nil, fmt.Errorf("%q is not the address of a server: want one like http://127.0.0.1:7070", one)
		}
		urls = append(urls, strings.TrimRight(one, "/"))
	}
	return urls, nil
}

// current returns the URL of the node in use, and its number for useNext.
func (s *servers) current() (base string, used uint32) {
	used = s.used.Load()
	return s.urls[int(used)%len(s.urls)], used
}

// has reports whether a URL is that of one of the nodes.
func (s *servers) has(base string) bool { return slices.Contains(s.urls, base) }

// useNext makes the connection use the next node, unless another request has done so.
func (s *servers) useNext(used uint32) { s.used.CompareAndSwap(used, used+1) }

const (
	// silentAfter is the time without an answer after which a connection to several nodes
	// checks whether the node lives. A request may take longer.
	silentAfter = 2 * time.Second
	// healthMax is the longest time that a living node needs to answer such a check.
	healthMax = 2 * time.Second
)

// errSilent ends an attempt at a node that does not answer any more.
var errSilent = errors.New("the server does not answer")

// watch returns a context that ends when the node stops to answer, if there are others. A
// machine that is gone does not close its connections.
func (c *httpConn) watch(ctx context.Context, base string) (watched context.Context, end func()) {
	if len(c.servers.urls) == 1 {
		return ctx, func() {}
	}
	watched, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(silentAfter, func() {
		for c.isAlive(watched, base) {
			if !retry.Sleep(watched, silentAfter) {
				return
			}
		}
		cancel(errSilent)
	})
	return watched, func() {
		timer.Stop()
		cancel(context.Canceled)
	}
}

func (c *httpConn) isAlive(ctx context.Context, base string) bool {
	ctx, cancel := context.WithTimeout(ctx, healthMax)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, base+"/healthz", nil)
	if err != nil {
		return false
	}
	response, err := c.http.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, io.LimitReader(response.Body, answerBytesMax))
	return true
}
