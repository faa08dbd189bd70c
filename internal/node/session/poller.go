package session

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/web"
)

// This file is the server's side of docs/guide/reference/polled-connection.md. The client's side is in polled.go.

// pollHeader has the step of a request: "open", "send ID OFFSET" or "receive ID OFFSET".
const pollHeader = "Holdfast-Poll"

const (
	// pollBytesMax bounds the body of a request or an answer. nginx accepts 1 MiB by default.
	pollBytesMax = 256 << 10
	// pollTime bounds the wait for the server's bytes. Proxies end a request after 30 or 60 seconds.
	pollTime = 20 * time.Second
	// pollGather is the wait for more bytes after the first ones, so that frames share an answer.
	pollGather = time.Millisecond
	// pollIdle is the time after the beginning of its last request at which a connection ends.
	pollIdle = 2 * pollTime
	// polledMax bounds the polled connections of a server. Their buffers have at most 512 MiB.
	polledMax = 1024
)

// Poller carries connections in plain HTTP requests, for clients behind a proxy that drops upgrades.
// It is safe for concurrent use.
type Poller struct {
	name   string // begins each id
	logger *slog.Logger

	mu    sync.Mutex
	conns map[string]*carried // by id; nil: the Poller is closed
}

// NewPoller returns a Poller, which must be closed.
func NewPoller(logger *slog.Logger) *Poller {
	return &Poller{name: rand.Text() + ".", logger: logger, conns: map[string]*carried{}}
}

// carried is the server's end of a polled connection.
type carried struct {
	net.Conn          // of the session
	far      net.Conn // of the requests
	caller   string
	forget   func()
	idle     *time.Timer
	up, down direction
	buffer   []byte // guarded by down
}

// direction counts the bytes of one direction. A request holds its lock.
type direction struct {
	sync.Mutex
	offset int64
}

// Close implements net.Conn.
func (c *carried) Close() error {
	c.forget()
	return c.Conn.Close()
}

// IsPoll reports whether a request is for a Poller.
func IsPoll(r *http.Request) bool {
	return r.Method == http.MethodPost && r.Header[pollHeader] != nil && strings.HasPrefix(r.URL.Path+"/", Path+"/")
}

// Serve answers a request of a caller, which can use only its own connections. A new connection
// becomes an upgrade for sessions, with the path and the login of r.
func (p *Poller) Serve(w http.ResponseWriter, r *http.Request, caller string, sessions http.Handler) {
	w.Header().Set("Cache-Control", "no-store")
	step := r.Header.Get(pollHeader)
	body, err := web.ReadBody(w, r, pollBytesMax)
	status := http.StatusBadRequest
	switch {
	case err != nil:
	case step == "open":
		body, status, err = p.open(r, caller, sessions)
	default:
		body, status, err = p.move(r.Context(), step, caller, body)
	}
	if err != nil {
		web.Error(w, err.Error(), status)
		return
	}

	w.Header().Set(pollHeader, step)
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	_ = web.Write(w, body) // the next offset shows a loss
}

// open returns the id of a new connection.
func (p *Poller) open(r *http.Request, caller string, sessions http.Handler) (_ []byte, status int, _ error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conns == nil {
		return nil, http.StatusServiceUnavailable, errors.New("the server is shutting down")
	}
	if len(p.conns) >= polledMax {
		return nil, http.StatusServiceUnavailable, fmt.Errorf("the server has %d polled connections: let the proxy pass upgrades", polledMax)
	}

	id := p.name + rand.Text()
	c := &carried{caller: caller}
	ctx, cancel := context.WithCancel(context.Background())
	c.Conn, c.far = net.Pipe()
	c.forget = func() {
		cancel()
		p.mu.Lock()
		defer p.mu.Unlock()
		c.idle.Stop()
		delete(p.conns, id)
	}
	p.conns[id] = c
	c.idle = time.AfterFunc(pollIdle, func() { _ = c.Close() })

	// From here on the connection looks like an upgrade, so logins and the relay of replicas need not know of polling.
	upgrade := r.Clone(ctx)
	upgrade.Method = http.MethodGet
	upgrade.Body = http.NoBody
	upgrade.ContentLength = 0
	upgrade.TransferEncoding = nil
	upgrade.Proto = "HTTP/1.1"
	upgrade.ProtoMajor = 1
	upgrade.ProtoMinor = 1
	upgrade.Header.Del(pollHeader)
	upgrade.Header.Set("Connection", "Upgrade")
	upgrade.Header.Set("Upgrade", Protocol)
	go p.serveUpgrade(sessions, &carriedAnswer{conn: c, header: http.Header{}}, upgrade)
	return []byte(id), http.StatusOK, nil
}

// serveUpgrade runs a handler as net/http does, which survives a panic and does not wait for a
// hijacked connection.
func (p *Poller) serveUpgrade(sessions http.Handler, w *carriedAnswer, r *http.Request) {
	defer func() {
		value := recover()
		if value != nil {
			p.logger.Error("the handler of a session has panicked", "panic", fmt.Sprint(value), "stack", string(debug.Stack()))
		}
		if value != nil || !w.hijacked {
			_ = w.conn.Close()
		}
	}()
	sessions.ServeHTTP(w, r)
}

// move gives the bytes of a send to the session, or returns those of a receive. A request that is
// repeated, out of order or abandoned ends the connection.
func (p *Poller) move(ctx context.Context, step, caller string, body []byte) (_ []byte, status int, err error) {
	var verb, id string
	var offset int64
	if _, err := fmt.Sscanf(step, "%s %s %d", &verb, &id, &offset); err != nil || (verb != "send" && verb != "receive") {
		return nil, http.StatusBadRequest, fmt.Errorf("%s is %.20q: want open, send ID OFFSET or receive ID OFFSET", pollHeader, step)
	}
	if !strings.HasPrefix(id, p.name) {
		return nil, http.StatusMisdirectedRequest, errors.New("the connection is of another server: make a balancer keep each client at one server")
	}
	c := p.find(id, caller)
	if c == nil {
		return nil, http.StatusGone, errEnded
	}

	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	if verb == "send" {
		body, err = c.up.advance(offset, func() ([]byte, error) { _, err := c.far.Write(body); return body, err })
		body = body[:0]
	} else {
		body, err = c.down.advance(offset, c.gather)
	}
	if err != nil {
		_ = c.Close()
	}
	return body, http.StatusGone, err
}

// find returns a connection of a caller, or nil. It renews the idle time.
func (p *Poller) find(id, caller string) *carried {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.conns[id]
	if c == nil || c.caller != caller {
		return nil
	}
	c.idle.Reset(pollIdle)
	return c
}

var errOrder = errors.New("a request of the connection was lost or repeated")

// advance moves the bytes at an offset, if they are the next ones.
func (d *direction) advance(offset int64, move func() ([]byte, error)) ([]byte, error) {
	if !d.TryLock() {
		return nil, errOrder
	}
	defer d.Unlock()
	if offset != d.offset {
		return nil, errOrder
	}
	moved, err := move()
	d.offset += int64(len(moved))
	return moved, err
}

// gather returns the next bytes of the session, or none after pollTime.
func (c *carried) gather() ([]byte, error) {
	if c.buffer == nil {
		c.buffer = make([]byte, pollBytesMax)
	}
	_ = c.far.SetReadDeadline(time.Now().Add(pollTime)) // Read fails, too
	first, err := c.far.Read(c.buffer)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, nil
	} else if err != nil {
		return nil, errEnded
	}
	_ = c.far.SetReadDeadline(time.Now().Add(pollGather))
	more, _ := io.ReadFull(c.far, c.buffer[first:]) // the next request gets the error
	return bytes.Clone(c.buffer[:first+more]), nil
}

// Connections returns the number of open connections.
func (p *Poller) Connections() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.conns)
}

// Close ends all connections, with the requests that wait for them, and refuses new ones.
func (p *Poller) Close() {
	p.mu.Lock()
	conns := p.conns
	p.conns = nil
	p.mu.Unlock()
	for _, c := range conns {
		_ = c.Close()
	}
}

// carriedAnswer is the http.ResponseWriter of the upgrade of a polled connection. A refusal travels
// in the connection, as status 101 does.
type carriedAnswer struct {
	conn               *carried
	header             http.Header
	answered, hijacked bool
}

func (w *carriedAnswer) Header() http.Header { return w.header }

func (w *carriedAnswer) WriteHeader(status int) {
	if !w.answered {
		w.answered = true
		fmt.Fprintf(w.conn, "HTTP/1.1 %d %s\r\n\r\n", status, http.StatusText(status))
	}
}

func (w *carriedAnswer) Write(b []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	return w.conn.Write(b)
}

func (w *carriedAnswer) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	w.hijacked = true
	return w.conn, bufio.NewReadWriter(bufio.NewReader(w.conn), bufio.NewWriter(w.conn)), nil
}
