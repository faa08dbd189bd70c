package leader

import (
	"context"
	"net"
	"net/http"
	"time"
)

// pingAfter is the silence after which a follower tests its connection. The leader's heartbeats take another
// connection, so they may still arrive when this one is cut.
const pingAfter = time.Second

// search opens the connection to the leader that all requests share. It outlasts the request that has begun it.
type search struct {
	overdue time.Time     // from then on, no request waits for it
	done    chan struct{} // closed when the next two are set
	conn    *http.ClientConn
	err     error
}

func (s *search) isDone() bool {
	select {
	case <-s.done:
		return true
	default:
		return false
	}
}

// isSpent reports whether the search has failed, or its connection has ended or used up its stream numbers.
func (s *search) isSpent() bool {
	return s.isDone() && (s.err != nil || s.conn.Err() != nil || s.conn.Available() == 0 && s.conn.InFlight() == 0)
}

// connect returns the connection to the leader. All requests share one wait of holdMax. After that the replica is
// probably cut off, and fails at once, so that even a caller with a short deadline learns to use another one.
func (d *Door) connect(ctx context.Context) (*http.ClientConn, error) {
	s := d.currentSearch()
	if s.isDone() {
		return s.conn, s.err
	}
	ctx, cancel := context.WithDeadline(ctx, s.overdue)
	defer cancel()
	select {
	case <-s.done:
		return s.conn, s.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// currentSearch begins a search unless the last one is in progress or has a connection. It ends with Close.
func (d *Door) currentSearch() *search {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.search == nil || d.search.isSpent() {
		d.search = &search{overdue: time.Now().Add(holdMax), done: make(chan struct{})}
		go d.search.run(d.life, d.replica)
	}
	return d.search
}

func (s *search) run(ctx context.Context, r Replica) {
	defer close(s.done)
	transport := &http.Transport{
		DialContext: func(context.Context, string, string) (net.Conn, error) { return r.DialLeader(ctx) },
		Protocols:   new(http.Protocols),
		HTTP2:       &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: holdMax},
	}
	transport.Protocols.SetUnencryptedHTTP2(true) // the connection is encrypted below HTTP
	s.conn, s.err = transport.NewClientConn(ctx, "http", "leader:80")
}
