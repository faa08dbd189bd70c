package client

// These tests run nodes over pipes, on virtual time.

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/duplex"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/clientwire"
)

// pipedNode answers each call with its name. It is its own listener.
type pipedNode struct {
	name      string
	delay     time.Duration // of each call
	readiness int           // status of /readyz; 0: no answer
	owners    clientwire.Owners

	calls, probes atomic.Int32
	conns         chan net.Conn
	life          context.Context
}

func (n *pipedNode) Addr() net.Addr { return new(net.TCPAddr) }
func (n *pipedNode) Close() error   { return nil }

func (n *pipedNode) Accept() (net.Conn, error) {
	select {
	case conn := <-n.conns:
		context.AfterFunc(n.life, func() { _ = conn.Close() })
		return conn, nil
	case <-n.life.Done():
		return nil, net.ErrClosed
	}
}

func (n *pipedNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/healthz":
	case "/readyz":
		n.probes.Add(1)
		if n.readiness == 0 {
			<-r.Context().Done()
			return
		}
		w.WriteHeader(n.readiness)
	case clientwire.Path:
		raw, _, _ := http.NewResponseController(w).Hijack()
		_, _ = io.WriteString(raw, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: "+clientwire.Protocol+"\r\n\r\n")
		n.serveFrames(duplex.New(raw))
	default:
		n.calls.Add(1)
		retry.Sleep(n.life, n.delay)
		_, _ = io.WriteString(w, n.name)
	}
}

func (n *pipedNode) serveFrames(conn *duplex.Conn) {
	conn.Post((&clientwire.Answer{Kind: clientwire.KindOwners, Owners: n.owners}).Append)
	go func() {
		for retry.Sleep(n.life, beatEvery) {
			conn.Ping()
		}
	}()
	_ = conn.Run(clientwire.RequestBytesMax, func(body []byte) error {
		var f clientwire.Request
		if err := f.Decode(body); err != nil || f.Kind == clientwire.KindLeave {
			return err
		}
		n.calls.Add(1)
		reply := clientwire.Answer{Kind: clientwire.KindReply, Number: f.Number, Status: http.StatusOK, Payload: msg.Payload{Body: []byte(n.name)}}
		time.AfterFunc(n.delay, func() { conn.Post(reply.Append) })
		return nil
	})
}

func dialPiped(t *testing.T, address string, options []HTTPOption, nodes ...*pipedNode) Conn {
	byAddress := map[string]*pipedNode{}
	for _, n := range nodes {
		n.conns = make(chan net.Conn, 1000)
		n.life = t.Context()
		byAddress[n.name+":80"] = n
		go func() { _ = http.Serve(n, n) }()
	}
	c := Dial(address, options...).(*httpConn)
	c.fresh = nil
	c.transport.Proxy = http.ProxyURL(nil)
	c.transport.DialContext = func(_ context.Context, _, address string) (net.Conn, error) {
		near, far := net.Pipe()
		byAddress[address].conns <- far
		return near, nil
	}
	t.Cleanup(func() { time.Sleep(time.Second) }) // the connections end
	return c
}

// inBubble empties freeWaiters before and after a test, because a channel belongs to its bubble.
func inBubble(t *testing.T, test func(*testing.T)) {
	empty := func() {
		runtime.GC()
		runtime.GC() // a pool keeps its items for one cycle
	}
	empty()
	defer empty()
	synctest.Test(t, test)
}

func overBothProtocols(t *testing.T, test func(*testing.T, []HTTPOption)) {
	for name, options := range map[string][]HTTPOption{"frames": nil, "HTTP": {OnlyHTTP()}} {
		t.Run(name, func(t *testing.T) { inBubble(t, func(t *testing.T) { test(t, options) }) })
	}
}

// answerWithin returns the name of the node that answers a request in time, or "".
func answerWithin(t *testing.T, c Conn, operation Operation, limit time.Duration) string {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	reply, _ := c.Invoke(ctx, Request{Operation: operation, Kind: "counter", Key: "k", Handler: "add"})
	return string(reply.Body)
}

func TestConnectionLeavesANodeThatHoldsRequestsWithAnyDeadline(t *testing.T) {
	overBothProtocols(t, func(t *testing.T, options []HTTPOption) {
		for _, readiness := range []int{http.StatusServiceUnavailable, 0} {
			for _, limit := range []time.Duration{30 * time.Millisecond, time.Second, time.Minute} {
				for _, operation := range []Operation{Call, Next} {
					c := dialPiped(t, "a,b,c", options, &pipedNode{name: "a", delay: time.Hour, readiness: readiness},
						&pipedNode{name: "b", delay: time.Hour, readiness: readiness}, &pipedNode{name: "c", readiness: http.StatusOK})
					for began, got := time.Now(), ""; got != "c"; {
						got = answerWithin(t, c, operation, limit)
						if time.Since(began) > 5*time.Second {
							t.Fatalf("readiness %d, deadline %v, operation %q: no answer within 5s", readiness, limit, operation)
						}
					}
				}
			}
		}
	})
}

func TestConnectionLeavesAnOwnerThatIsNotReady(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		owner := &pipedNode{name: "a", delay: time.Hour, readiness: http.StatusServiceUnavailable}
		owners := clientwire.Owners{Partitions: 1, Groups: []clientwire.Node{{ID: "a", URL: "http://a"}}}
		c := dialPiped(t, "b", nil, owner, &pipedNode{name: "b", readiness: http.StatusOK, owners: owners})
		for range 4 {
			if got := answerWithin(t, c, Call, 3*time.Second); got != "b" {
				t.Fatalf("got the answer %q, want b", got)
			}
			synctest.Wait()
		}
		if owner.calls.Load() == 0 {
			t.Error("no call has reached the owner")
		}
	})
}

func TestSlowCallsStayUnlessAnotherNodeIsBetterAndShareTheirProbes(t *testing.T) {
	const callers, seconds = 20, 10
	overBothProtocols(t, func(t *testing.T, options []HTTPOption) {
		for _, readiness := range [][2]int{{200, 200}, {404, 200}, {503, 503}, {0, 503}} {
			// The calls end between two probes. A call that ends during its probe cancels it, and the next call repeats it.
			slow := &pipedNode{name: "a", delay: seconds*time.Second + beatEvery/2, readiness: readiness[0]}
			c := dialPiped(t, "a,b", options, slow, &pipedNode{name: "b", readiness: readiness[1]})
			answers := make(chan string, callers)
			for range callers {
				go func() { answers <- answerWithin(t, c, Call, time.Minute) }()
			}
			for range callers {
				if got := <-answers; got != "a" {
					t.Errorf("readiness %v: got the answer %q, want a", readiness, got)
				}
			}
			if calls, probes := slow.calls.Load(), slow.probes.Load(); calls != callers || readiness[0] != 0 && probes > seconds {
				t.Errorf("readiness %v: got %d calls and %d probes, want %d and at most %d", readiness, calls, probes, callers, seconds)
			}
		}
	})
}

func TestQuickCallsCauseNoProbe(t *testing.T) {
	overBothProtocols(t, func(t *testing.T, options []HTTPOption) {
		quick := &pipedNode{name: "a", delay: 300 * time.Millisecond, readiness: http.StatusOK}
		c := dialPiped(t, "a,b", options, quick, &pipedNode{name: "b"})
		for range 30 {
			answerWithin(t, c, Call, time.Second)
		}
		if got := quick.probes.Load(); got != 0 {
			t.Errorf("got %d probes, want none", got)
		}
	})
}

// farewell answers the first request when its caller leaves, as a server does at the end of a TLS connection.
type farewell struct{ said bool }

func (f *farewell) RoundTrip(r *http.Request) (*http.Response, error) {
	if f.said {
		return &http.Response{StatusCode: http.StatusOK, Request: r, Body: io.NopCloser(strings.NewReader("5"))}, nil
	}
	f.said = true
	httptrace.ContextClientTrace(r.Context()).GotConn(httptrace.GotConnInfo{Reused: true})
	<-r.Context().Done()
	return &http.Response{StatusCode: 499, Request: r, Body: io.NopCloser(strings.NewReader(`{"error":{"code":"cancelled"}}`))}, nil
}

func TestAnswerToAnAbandonedAttemptIsNotTheOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newHTTPConn("a", nil)
		c.http = &http.Client{Transport: new(farewell)}
		c.fresh = c.http
		if got := answerWithin(t, c, Call, time.Minute); got != "5" {
			t.Errorf("got the answer %q, want 5", got)
		}
	})
}
