package leader

import (
	"bufio"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/node/session"
)

// trustFor is how long a confirmation is enough for the writes of a session. It is less than an
// election takes with the default heartbeat.
const trustFor = 100 * time.Millisecond

// serveFrontend serves the session of a process. Each write renews the lease of the process, and
// the next leader waits for only one lease. So a leader without a majority must fall silent at once.
func (t *Term) serveFrontend(w http.ResponseWriter, r *http.Request) {
	w.Header().Set(session.ReplicaHeader, "true")
	t.Frontends.ServeHTTP(sessionWriter{w, t.Host.Confirm}, r)
}

// sessionWriter is a ResponseWriter whose connection is a sessionConn.
type sessionWriter struct {
	http.ResponseWriter
	confirm func() error
}

// Hijack implements http.Hijacker.
func (w sessionWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffered, err := http.NewResponseController(w.ResponseWriter).Hijack()
	return &sessionConn{Conn: conn, confirm: w.confirm}, buffered, err
}

// sessionConn writes only shortly after a majority has confirmed the leader.
type sessionConn struct {
	net.Conn
	confirm func() error

	mu        sync.Mutex
	confirmed time.Time
}

// Write implements net.Conn.
func (c *sessionConn) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := time.Now(); now.Sub(c.confirmed) > trustFor {
		if err := c.confirm(); err != nil {
			return 0, err
		}
		c.confirmed = now
	}
	return c.Conn.Write(b)
}
