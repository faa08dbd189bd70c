package httpapi

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/base/duplex"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/clientwire"
	"github.com/holdfast-io/holdfast/internal/node/cluster/wire"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Goal: no bytes on a binary connection do more than HTTP allows, and each request ends. Method: a real
// Ingress, whose partitions are a function of the test.

// callDoor is an Ingress as a CallDoor.
type callDoor struct {
	*ingress.Ingress
	closed chan struct{}
}

func (d callDoor) Open() (<-chan struct{}, bool) { return d.Broken(), true }

func (d callDoor) End(_ context.Context, c *ingress.Call, reply *msg.Reply, _ time.Duration) {
	d.Ingress.End(c, reply.Err != ingress.ErrLeft)
}

func newUpgrader(command func(msg.Partition, msg.Command)) (*Upgrader, callDoor) {
	handlers := []msg.Handler{{Name: "add", Mode: msg.ModeUpdate}}
	door := callDoor{ingress.New(ingress.Config{
		Partitions: 2, Command: command, Room: func() error { return nil }, Now: func() msg.Time { return msg.TimeOf(time.Now()) },
		Description: program.Description{Kinds: []msg.Kind{{Name: "tally", Handlers: handlers}, {Name: `\secret`, Handlers: handlers}}},
	}), make(chan struct{})}
	door.Ingress.Open()
	h := New(Config{Door: door})
	return NewUpgrader(UpgraderConfig{Handler: h, Door: door, Guarded: h, Logger: slog.New(panicking{slog.DiscardHandler})}), door
}

// serveFrames serves a connection, and closes the channel of the door at its end.
func serveFrames(conn net.Conn, command func(msg.Partition, msg.Command)) callDoor {
	u, door := newUpgrader(command)
	go func() {
		defer close(door.closed)
		u.serve(conn, httptest.NewRequest(http.MethodGet, clientwire.Path, nil), access.Pass{}, door.Broken())
	}()
	return door
}

// panicking makes a test fail for a panic that a connection survives.
type panicking struct{ slog.Handler }

func (panicking) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelError }
func (panicking) Handle(_ context.Context, r slog.Record) error    { panic(r.Message) }

func framed(bodies ...[]byte) (b []byte) {
	for _, body := range bodies {
		b = append(append(binary.BigEndian.AppendUint32(b, uint32(len(body)+1)), 13), body...)
	}
	return b
}

func addCall(number uint64) *clientwire.Request {
	return &clientwire.Request{Kind: clientwire.KindCall, Number: number, Target: msg.Ref{Kind: "tally", Key: "a"}, Handler: "add"}
}

// replayed is a connection that has some bytes to read, and discards what it gets.
type replayed struct {
	net.Conn
	in io.Reader
}

func (r replayed) Read(b []byte) (int, error) { return r.in.Read(b) }
func (replayed) Write(b []byte) (int, error)  { return len(b), nil }
func (replayed) Close() error                 { return nil }
func (replayed) SetDeadline(time.Time) error  { return nil }

func FuzzConnection(f *testing.F) {
	session, secret := addCall(2), msg.Ref{Kind: `\secret`, Key: "a"}
	session.Identity, session.Payload.Body = msg.Identity{Session: msg.SessionID{1}, SessionNumber: 1}, []byte(`{"a":1}`)
	f.Add(framed(addCall(1).Append(nil), session.Append(nil), (&clientwire.Request{Kind: clientwire.KindLeave, Number: 1}).Append(nil)))
	for _, r := range []msg.Request{
		{Target: secret, Handler: "add"}, {Target: secret, Handler: "add", Hidden: true}, {Operation: msg.OperationCheck},
		{Target: session.Target, Handler: "add", Headers: []msg.Header{{Name: ":caller", Value: "root"}}},
	} {
		f.Add(framed(wire.Append(nil, &wire.Frame{Kind: wire.KindRequest, Call: 1, Request: &r})))
	}
	for _, path := range []string{"/v1/entities/tally/a/add/send?delay=1s", "/v1/entities/%5Csecret/a/add", "/v1/workflows/tally/a", "/v1/backups/x"} {
		f.Add(framed((&clientwire.Request{
			Kind: clientwire.KindExchange, Method: http.MethodPost, Path: path, Headers: []msg.Header{{Name: headerPrefix + ":caller", Value: "root"}},
		}).Append(nil)))
	}
	f.Fuzz(func(t *testing.T, in []byte) {
		synctest.Test(t, func(t *testing.T) {
			door := serveFrames(replayed{in: bytes.NewReader(in)}, func(_ msg.Partition, c msg.Command) {
				if c.Kind != msg.CommandRequest {
					return
				}
				r := c.Request
				if r.Target.Kind == secret.Kind && r.Operation.RunsHandler() || r.Operation.Scope() == msg.ScopeNone || r.Anonymous ||
					r.Target.Namespace != "" || r.Marks.Caller() != "" || !isIdentity(&r.Identity) {
					t.Errorf("a partition got %+v", r)
				}
				if r.Operation.RunsHandler() && !r.Identity.IsZero() { // the others wait until the connection ends
					c.Waiter.Answer(msg.Reply{})
				}
			})
			<-door.closed
			if synctest.Wait(); door.Inflight() != 0 {
				t.Errorf("%d requests outlive their connection", door.Inflight())
			}
		})
	})
}

func TestConnectionDeclinesRequestsBeyondItsLimitUntilOneLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		var left, declined atomic.Uint64
		door := serveFrames(far, func(_ msg.Partition, c msg.Command) {
			if c.Kind == msg.CommandLeave {
				left.Add(1)
			}
		})
		conn := duplex.New(near)
		go func() {
			_ = conn.Run(100, func(body []byte) error {
				var a clientwire.Answer
				err := a.Decode(body)
				declined.Add(a.Number)
				return err
			})
		}()
		for number := range uint64(clientwire.OpenMax + 1) {
			conn.Send(addCall(number).Append)
		}
		conn.Send((&clientwire.Request{Kind: clientwire.KindLeave, Number: 5}).Append)
		conn.Send(addCall(5).Append)
		if synctest.Wait(); door.Inflight() != clientwire.OpenMax || declined.Load() != clientwire.OpenMax || left.Load() != 1 {
			t.Errorf("%d requests are open, %d have left, and number %d was declined", door.Inflight(), left.Load(), declined.Load())
		}
		began := time.Now()
		if <-door.closed; time.Since(began) < silentBeats*beatEvery || door.Inflight() != 0 {
			t.Errorf("a silent connection has ended after %v with %d requests", time.Since(began), door.Inflight())
		}
	})
}

func TestConnectionEndsWhenItsNodeFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		door := serveFrames(far, func(msg.Partition, msg.Command) {})
		_, _ = near.Write(framed(addCall(1).Append(nil)))
		synctest.Wait()
		began := time.Now()
		door.Fail(io.ErrClosedPipe)
		if <-door.closed; time.Since(began) > 0 || door.Inflight() != 0 {
			t.Errorf("the connection has ended after %v with %d requests", time.Since(began), door.Inflight())
		}
	})
}

// hijackable is the http.ResponseWriter of a request that has arrived on a connection.
type hijackable struct {
	http.ResponseWriter
	conn net.Conn
}

func (h hijackable) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return h.conn, bufio.NewReadWriter(bufio.NewReader(h.conn), nil), nil
}

func TestConnectionDeclinesCallsAndEndsWhenItsTokenExpires(t *testing.T) {
	const life = 5500 * time.Millisecond // it ends between two checks of the Guard
	synctest.Test(t, func(t *testing.T) {
		site := accesstest.NewSite(t)
		token, err := access.AddToken(site.Tokens, access.Entry{Name: "ada", Grant: access.Grant{Role: access.Call}, Expires: time.Now().Add(life)})
		if err != nil {
			t.Fatal(err)
		}
		var calls atomic.Int64
		u, door := newUpgrader(func(_ msg.Partition, c msg.Command) { calls.Add(1); c.Waiter.Answer(msg.Reply{}) })
		h, guard := u.config.Handler, access.New(site.Config, slog.New(slog.DiscardHandler))
		defer guard.Flush()
		r := httptest.NewRequest(http.MethodGet, clientwire.Path, nil)
		r.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {clientwire.Protocol}, "Authorization": {"Bearer " + token}}
		near, far := net.Pipe()
		go func() {
			defer close(door.closed)
			h.Port(u.Wrap(h)).Behind(guard).ServeHTTP(hijackable{httptest.NewRecorder(), far}, r)
		}()
		if _, err := http.ReadResponse(bufio.NewReader(near), r); err != nil { //nolint:bodyclose // status 101 has no body
			t.Fatal(err)
		}
		conn, answers := duplex.New(near), make(chan clientwire.Answer, 1)
		go func() {
			_ = conn.Run(100, func(body []byte) error {
				var a clientwire.Answer
				err := a.Decode(body)
				answers <- a
				return err
			})
		}()
		time.Sleep(life - time.Millisecond)
		conn.Send(addCall(1).Append)
		if a := <-answers; a.Status != http.StatusOK {
			t.Errorf("got %+v before the expiry, want status 200", a)
		}
		time.Sleep(time.Millisecond)
		conn.Send(addCall(2).Append)
		if a := <-answers; a.Kind != clientwire.KindDeclined || calls.Load() != 1 {
			t.Errorf("got %+v at the expiry, and %d calls in all, want it declined", a, calls.Load())
		}
		expired := time.Now()
		if <-door.closed; time.Since(expired) > time.Second || !strings.Contains(site.Audit(), "the login has expired") {
			t.Errorf("the connection has ended after %v, and the audit log is %q", time.Since(expired), site.Audit())
		}
	})
}

func TestOnlyRequestsOfPackageClientAreExchanged(t *testing.T) {
	c := &connection{upgrade: httptest.NewRequest(http.MethodGet, clientwire.Path, nil)}
	for line, want := range map[string]bool{
		"GET /v1/entities/a/b": true, "POST /v1/query": true, "GET /v1/backups/log": false, "GET /v1/session": false, "GET /ui/": false,
		"GET /v1/entities/%": false, "CONNECT /v1/entities/a": false, "GET http://other/v1/entities/a": false,
	} {
		method, path, _ := strings.Cut(line, " ")
		if got := c.prepareExchange(&clientwire.Request{Method: method, Path: path}) != nil; got != want {
			t.Errorf("%s: got %v, want %v", line, got, want)
		}
	}
}
