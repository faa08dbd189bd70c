package attempt

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/duplex"
	"github.com/holdfast-io/holdfast/internal/base/lifeline"
)

// lifePeriod is the silence before a ping. A route is retired after two or three.
const lifePeriod = 10 * time.Second

// route has the HTTP/2 connections to one deployment. When one of them goes silent, the route is retired: it gets no new
// requests, and closes with its last stream. Its streams run on, because their process may only be busy
// (docs/design/services.md#silent-connections).
type route struct {
	transport *http.Transport
	current   context.Context // ends with the retirement
	retire    context.CancelFunc
	close     context.CancelFunc
	streams   int // under the lock of routes
}

// routes has the newest route to each deployment. It is safe for concurrent use.
type routes struct {
	period time.Duration

	mu    sync.Mutex
	byURI map[string]*route
}

// enter returns the route for a new request. The caller calls leave when it needs the connection no more.
func (s *routes) enter(uri string) *route {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.byURI[uri]
	if r == nil || r.current.Err() != nil {
		r = s.newRoute()
		s.byURI[uri] = r
	}
	r.streams++
	return r
}

func (s *routes) leave(r *route) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r.streams--
	r.closeIfDrained()
}

func (s *routes) retire(r *route) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r.retire()
	r.closeIfDrained()
}

func (s *routes) retireAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.byURI {
		r.retire()
		r.closeIfDrained()
	}
}

func (r *route) closeIfDrained() {
	if r.current.Err() != nil && r.streams == 0 {
		r.close()
	}
}

func (s *routes) newRoute() *route {
	open, cancel := context.WithCancel(context.Background())
	r := &route{transport: newTransport(false, idleHTTP2), close: cancel}
	r.current, r.retire = context.WithCancel(open)
	r.transport.HTTP2 = &http.HTTP2Config{SendPingTimeout: s.period, PingTimeout: forever} // package lifeline judges the silence
	dial := r.transport.DialContext
	r.transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		socket, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		watched := lifeline.Watch(open, socket, lifeline.Config{Period: s.period, Address: address, Retire: func() { s.retire(r) }})
		return duplex.Gather(watched), nil
	}
	return r
}
