package postgres

import (
	"context"
	"errors"
	"net"
	"sync"

	"github.com/jackc/pgx/v5/pgconn"
)

// sockets can end all connections to a server at once, so that none waits for its own timeout at a machine that is
// gone. The zero value is ready to use; it is safe for concurrent use.
type sockets struct {
	mu     sync.Mutex
	wanted context.Context // ends with the next call of closeAll; nil: there was no dialer since the last one
	end    context.CancelFunc
}

var errAbandoned = errors.New("a copy has replaced the server")

// dialer returns a dial function that works until the next call of closeAll. pgx keeps it to cancel the statement of a
// broken connection, and a pool that closes would wait 15 seconds for that.
func (s *sockets) dialer(dial pgconn.DialFunc) pgconn.DialFunc {
	wanted := s.current()
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(wanted, cancel)()
		conn, err := dial(ctx, network, address)
		switch {
		case err == nil:
			return &socket{conn, context.AfterFunc(wanted, func() { _ = conn.Close() })}, nil
		case wanted.Err() != nil:
			return nil, errAbandoned // context.Canceled would mean that the caller has given up
		}
		return nil, err
	}
}

func (s *sockets) current() context.Context {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.wanted == nil {
		s.wanted, s.end = context.WithCancel(context.Background())
	}
	return s.wanted
}

func (s *sockets) closeAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.wanted != nil {
		s.end()
		s.wanted = nil
	}
}

// socket is a connection that closeAll can end.
type socket struct {
	net.Conn
	forget func() bool
}

// Close implements net.Conn.
func (s *socket) Close() error {
	s.forget()
	return s.Conn.Close()
}
