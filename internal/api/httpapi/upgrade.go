package httpapi

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/base/duplex"
	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/clientwire"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
)

// CallDoor is a Door for calls that have no goroutine.
type CallDoor interface {
	// Open reports whether the Door admits requests. If it then closes broken, calls get no reply.
	Open() (broken <-chan struct{}, open bool)
	// Begin sends a call; see ingress.Ingress.Begin. If it reports false, the request needs Door.Do.
	Begin(c *ingress.Call) bool
	// End ends a call of Begin, and changes its reply as Door.Do does. The reply to a caller that has
	// left is ingress.ErrLeft. End may wait only if the reply has an error.
	End(ctx context.Context, c *ingress.Call, reply *msg.Reply, took time.Duration)
}

// UpgraderConfig configures an Upgrader. Only Owners may be nil.
type UpgraderConfig struct {
	Handler *Handler
	Door    CallDoor                                  // the Door of Handler
	Guarded http.Handler                              // Handler behind the Guard of the port
	Owners  func() (node string, _ clientwire.Owners) // returns the id of this node, and the owners in its cluster
	Logger  *slog.Logger
}

// Upgrader serves the binary connections of package client. It is safe for concurrent use.
type Upgrader struct {
	config  UpgraderConfig
	closing chan struct{}
	serving sync.WaitGroup

	mu   sync.Mutex
	open int // connections
}

// NewUpgrader returns an Upgrader, which must be closed.
func NewUpgrader(c UpgraderConfig) *Upgrader {
	if c.Owners == nil {
		c.Owners = func() (string, clientwire.Owners) { return "", clientwire.Owners{} }
	}
	return &Upgrader{config: c, closing: make(chan struct{})}
}

// Wrap returns a handler that serves upgrades, and passes all other requests to next. It belongs
// behind the Guard.
func (u *Upgrader) Wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !isUpgrade(r) {
			next.ServeHTTP(w, r)
		} else if err := u.upgrade(w, r); err != nil {
			u.config.Handler.Deny(w, err)
		}
	})
}

// isUpgrade reports false for a request that has passed a proxy. The proxy's rules and its balancing
// apply to each request, so it must see them.
func isUpgrade(r *http.Request) bool {
	return r.URL.Path == clientwire.Path && r.Method == http.MethodGet && r.ProtoMajor == 1 && r.ContentLength == 0 &&
		strings.EqualFold(r.Header.Get("Upgrade"), clientwire.Protocol) &&
		strings.Contains(strings.ToLower(r.Header.Get("Connection")), "upgrade") &&
		web.ProxyHeader(r.Header) == ""
}

// upgrade serves a connection until it ends. If it returns an error, it has written nothing.
func (u *Upgrader) upgrade(w http.ResponseWriter, r *http.Request) *msg.Error {
	broken, open := u.config.Door.Open()
	if !open || !u.enter() {
		return msg.Errorf(msg.CodeUnavailable, "the server is starting or stopping")
	}
	defer u.leave()
	node, _ := u.config.Owners()
	if want := r.Header.Get(clientwire.HeaderNode); want != "" && want != node {
		return msg.NotFound("this server is not node %.100q", want)
	}
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return msg.Errorf(msg.CodeUnavailable, "upgrade the connection: %v", err)
	}
	head := "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + clientwire.Protocol + "\r\n\r\n"
	_, err = io.WriteString(conn, head)
	if err != nil || buffered.Reader.Buffered() > 0 { // a client waits for the answer
		_ = conn.Close()
		return nil
	}
	u.serve(conn, r, access.PassOf(w), broken)
	return nil
}

// serve serves an upgraded connection, and closes it.
func (u *Upgrader) serve(conn net.Conn, r *http.Request, pass access.Pass, broken <-chan struct{}) {
	_ = conn.SetDeadline(time.Time{})
	ended := make(chan struct{})
	c := &connection{
		UpgraderConfig: &u.config, conn: duplex.New(conn), upgrade: r, pass: pass, caller: callerName(r),
		values: context.WithoutCancel(r.Context()), ended: ended,
	}
	if r.Header.Get(clientwire.HeaderParts) != "" {
		c.parts = make(chan struct{}, clientwire.PartsMax)
	}
	var watching sync.WaitGroup
	watching.Go(func() { c.watch(u.closing, broken, ended) })
	err := c.conn.Run(clientwire.RequestBytesMax, c.receive)
	u.config.Logger.Debug("connection of a client ended", "from", r.RemoteAddr, "error", err)
	c.leaveAll()
	close(ended)
	watching.Wait()
}

// enter counts a connection, unless the Upgrader is closed.
func (u *Upgrader) enter() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	select {
	case <-u.closing:
		return false
	default:
	}
	u.open++
	u.serving.Add(1)
	return true
}

func (u *Upgrader) leave() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.open--
	u.serving.Done()
}

// Connections returns the number of open connections.
func (u *Upgrader) Connections() int {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.open
}

// Close gives each connection drainTime for its last answers, and returns when all have ended. Call
// it once.
func (u *Upgrader) Close() {
	u.mu.Lock()
	close(u.closing)
	u.mu.Unlock()
	u.serving.Wait()
}
