package client

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/duplex"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/clientwire"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// standIn is a server that answers each call with its name, and says how the call has arrived.
type standIn struct {
	*httptest.Server
	name     string
	owners   clientwire.Owners
	old      bool                           // it does not know the upgrade
	lose     func(*clientwire.Request) bool // reports whether the connection breaks at a call; may be nil
	upgrades atomic.Int32                   // that clients have asked for
	conn     atomic.Pointer[duplex.Conn]    // the last one
}

func (s *standIn) start(t *testing.T) *standIn {
	s.Server = httptest.NewServer(s)
	t.Cleanup(s.Close)
	return s
}

func (s *standIn) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == clientwire.Path {
		s.upgrades.Add(1)
	}
	if want := r.Header.Get(clientwire.HeaderNode); r.URL.Path != clientwire.Path || s.old || want != "" && want != s.name {
		_, _ = io.WriteString(w, s.name+" http"+r.Header.Get("Authorization"))
		return
	}
	raw, _, _ := http.NewResponseController(w).Hijack()
	_, _ = io.WriteString(raw, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: "+clientwire.Protocol+"\r\n\r\n")
	conn := duplex.New(raw)
	s.conn.Store(conn)
	conn.Send((&clientwire.Answer{Kind: clientwire.KindOwners, Owners: s.owners}).Append)
	_ = conn.Run(clientwire.RequestBytesMax, func(body []byte) error {
		var f clientwire.Request
		if err := f.Decode(body); err != nil || s.lose != nil && s.lose(&f) {
			return io.ErrUnexpectedEOF
		}
		output := msg.Payload{Body: []byte(s.name + " frame" + r.Header.Get("Authorization"))}
		conn.Send((&clientwire.Answer{Kind: clientwire.KindReply, Number: f.Number, Status: http.StatusOK, Payload: output}).Append)
		return nil
	})
}

// way returns a function that calls through Dial, and returns how the call has arrived.
func way(t *testing.T, address string, options ...HTTPOption) func(body []byte) string {
	c := Dial(address, options...)
	t.Cleanup(func() { _ = c.(io.Closer).Close() })
	return func(body []byte) string {
		reply, err := c.Invoke(t.Context(), Request{Kind: "k", Key: "a", Handler: "h", Body: body})
		if err != nil {
			t.Error(err)
		}
		return string(reply.Body)
	}
}

func TestDialUpgradesOnceOrUsesHTTP(t *testing.T) {
	for name, c := range map[string]struct {
		old      bool
		options  []HTTPOption
		body     []byte
		want     string
		upgrades int32
	}{
		"default":    {want: "a frame", upgrades: 1},
		"old server": {old: true, want: "a http", upgrades: 1},
		"OnlyHTTP":   {options: []HTTPOption{OnlyHTTP()}, want: "a http"},
		"own client": {options: []HTTPOption{WithHTTPClient(new(http.Client))}, want: "a http"},
		"large body": {body: make([]byte, clientwire.BodyBytesMax+1), want: "a http"},
	} {
		s := (&standIn{name: "a", old: c.old}).start(t)
		call := way(t, s.URL, c.options...)
		var callers sync.WaitGroup
		for range 8 {
			callers.Go(func() { call(c.body) })
		}
		callers.Wait()
		if got := call(c.body); got != c.want || s.upgrades.Load() != c.upgrades {
			t.Errorf("%s: got %q after %d upgrades, want %q after %d", name, got, s.upgrades.Load(), c.want, c.upgrades)
		}
	}
}

func TestCallIsRepeatedWithItsSessionWhenTheConnectionBreaks(t *testing.T) {
	seen := make(chan msg.Identity, 4)
	s := (&standIn{name: "a", lose: func(r *clientwire.Request) bool { seen <- r.Identity; return len(seen) == 1 }}).start(t)
	call := way(t, s.URL)
	if got := call(nil) + ", " + call(nil); got != "a frame, a frame" {
		t.Fatalf("got %q", got)
	}
	if lost, repeat, next := <-seen, <-seen, <-seen; lost.IsZero() || repeat != lost || next.Session != lost.Session || next.SessionNumber != 2 {
		t.Errorf("got %v, its repeat %v, and then %v", lost, repeat, next)
	}
}

func TestEachCallHasItsOwnToken(t *testing.T) {
	t.Parallel()
	token, asked := "1", 0
	call := way(t, (&standIn{name: "a"}).start(t).URL, WithTokenSource(func(context.Context) (string, error) { asked++; return token, nil }))
	for _, c := range [][2]string{{"1", "a frameBearer 1"}, {"2", "a httpBearer 2"}, {"1", "a frameBearer 1"}} {
		if token, asked = c[0], 0; call(nil) != c[1] || asked != 1 {
			t.Errorf("token %s: want %q and one call of the source, got %d", token, c[1], asked)
		}
	}
	token = "3"
	livetest.Eventually(t, "the connection has the new token", func() bool { return call(nil) == "a frameBearer 3" })
}

func TestCallsGoToTheOwnerWhileItCanBeReached(t *testing.T) {
	b, c := (&standIn{name: "b"}).start(t), (&standIn{name: "c"}).start(t)
	owner := func(id, url string) clientwire.Owners {
		return clientwire.Owners{Partitions: 4, Groups: []clientwire.Node{{ID: id, URL: url}}}
	}
	a := (&standIn{name: "a", owners: owner("b", b.URL)}).start(t)
	call := way(t, a.URL)
	reach := func(want string) {
		t.Helper()
		livetest.Eventually(t, "calls arrive as "+want, func() bool { return call(nil) == want })
	}
	move := func(o clientwire.Owners) {
		a.conn.Load().Send((&clientwire.Answer{Kind: clientwire.KindOwners, Owners: o}).Append)
	}
	reach("b frame")
	move(owner("stranger", c.URL))
	livetest.Eventually(t, "another node has answered", func() bool { return call(nil) == "a frame" && c.upgrades.Load() == 1 })
	move(owner("c", c.URL))
	reach("c frame")
	c.Close()
	c.conn.Load().Close()
	if got := call(nil); got != "a frame" {
		t.Errorf("got %q after the end of the owner, want a frame", got)
	}
}

func TestOwnerNeedsItsAddressOrTheNameOfTheServerInItsCertificate(t *testing.T) {
	for host, followed := range map[string]bool{"localhost": true, "127.0.0.1": true, "stranger": false} {
		roots := x509.NewCertPool()
		b := &standIn{name: "b"}
		owner := clientwire.Node{ID: "b", URL: livetest.NewTLSServer(t, b, host, roots).URL}
		a := &standIn{name: "a", owners: clientwire.Owners{Partitions: 4, Groups: []clientwire.Node{owner}}}
		address := strings.Replace(livetest.NewTLSServer(t, a, "localhost", roots).URL, "127.0.0.1", "localhost", 1)
		trust := WithTLS(&tls.Config{RootCAs: roots})

		if followed {
			call := way(t, address, trust)
			livetest.Eventually(t, "calls reach the owner with a certificate for "+host, func() bool { return call(nil) == "b frame" })
			continue
		}
		p := &peer{client: newHTTPConn(address, []HTTPOption{trust}), base: owner.URL, node: "b", listedBy: "localhost"}
		if conn, _ := p.upgrade(""); conn != nil || b.upgrades.Load() > 0 {
			t.Errorf("an owner with a certificate for %s got a request", host)
		}
	}
}

func TestUnreachableOwnerIsDialledLessAndLessOften(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		owner, began := &peer{client: newHTTPConn("a:1", nil), base: "http://b:1", node: "b"}, time.Now()
		var seconds []int
		owner.client.transport.Proxy = func(*http.Request) (*url.URL, error) { return nil, nil }
		owner.client.transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
			seconds = append(seconds, int(time.Since(began).Seconds()))
			return nil, &net.OpError{Op: "dial", Err: io.EOF}
		}
		for range 200 {
			owner.ready("")
			synctest.Wait()
			time.Sleep(time.Second)
		}
		if want := []int{0, 1, 3, 7, 15, 31, 63, 123, 183}; !slices.Equal(seconds, want) {
			t.Errorf("got dials after %v seconds, want %v", seconds, want)
		}
	})
}

func TestOwnerIsFollowedOnlyWithEqualSecurity(t *testing.T) {
	for _, c := range []struct {
		given, owner, token string
		want                bool
	}{
		{"https://a", "https://b", "t", true},
		{"https://a", "http://b", "t", false},
		{"https://a", "http://b", "", false},
		{"http://a", "http://b", "", true},
		{"http://a", "http://b", "t", false},
		{"http://a,http://b", "http://b", "t", true},
		{"http://localhost:1", "http://127.0.0.1:2", "", true},
		{"http://localhost:1", "http://127.0.0.1:2", "t", false},
		{"http://localhost:1", "http://b", "", false},
		{"https://a", "https://127.0.0.1", "", false},
		{"http://a", "b\x00", "", false},
	} {
		if got := Dial(c.given, WithToken(c.token)).(*httpConn).homes[0].mayFollow(c.owner); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestDialLeavesANodeWhoseConnectionIsSilent(t *testing.T) {
	t.Parallel()
	frozen := make(chan struct{})
	defer close(frozen)
	a := (&standIn{name: "a", lose: func(*clientwire.Request) bool { <-frozen; return true }}).start(t)
	if got := way(t, a.URL+","+(&standIn{name: "b"}).start(t).URL)(nil); got != "b frame" {
		t.Errorf("got %q, want b frame", got)
	}
}

func TestDialReplacesASilentConnectionToItsOnlyAddress(t *testing.T) {
	t.Parallel()
	frozen := make(chan struct{})
	defer close(frozen)
	var calls atomic.Int32
	c := Dial((&standIn{name: "a", lose: func(*clientwire.Request) bool {
		if calls.Add(1) == 1 { // its machine is gone, and another one has the address
			<-frozen
		}
		return false
	}}).start(t).URL)
	defer c.(io.Closer).Close()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if _, err := c.Invoke(ctx, Request{Kind: "k", Key: "a", Handler: "h"}); err != nil {
		t.Error(err)
	}
}
