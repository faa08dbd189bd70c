package web_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/web"
)

// Goal: handlers get no requests that a web page of another origin sends, and bodies
// that make no progress end their connections. Method: tables of the headers that
// browsers send, and a real net/http server on pipes in virtual time.

func address(text string) net.Addr {
	a, err := net.ResolveTCPAddr("tcp", text)
	if err != nil {
		panic(err)
	}
	return a
}

func refuse(w http.ResponseWriter, _ *http.Request, reason error) {
	http.Error(w, reason.Error(), http.StatusForbidden)
}

// statusOf returns the status of a request, without a network.
func statusOf(c web.Config, method, host string, headers ...string) int {
	c.Handler, c.Refuse = http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), refuse
	r := httptest.NewRequest(method, "/x", nil)
	r.Host = host
	for n := 0; n < len(headers); n += 2 {
		r.Header.Add(headers[n], headers[n+1])
	}
	w := httptest.NewRecorder()
	web.NewServer(c).Handler.ServeHTTP(w, r)
	return w.Code
}

func TestLoopbackServerAnswersOnlyToItsNames(t *testing.T) {
	given := []string{"Holdfast.example.com"}
	for _, c := range []struct {
		host  string
		names []string
		want  int
	}{
		{"localhost", nil, 200},
		{"localhost:7070", nil, 200},
		{"localhost:8080", nil, 200}, // through a tunnel from another port
		{"LocalHost.:7070", nil, 200},
		{"127.0.0.1", nil, 200},
		{"127.0.0.1:7070", nil, 200},
		{"127.1.2.3:7070", nil, 200},
		{"[::1]", nil, 200},
		{"[::1]:7070", nil, 200},
		{"[0:0:0:0:0:0:0:1]:7070", nil, 200},
		{"[::ffff:127.0.0.1]:7070", nil, 200},
		{"", nil, 200}, // HTTP/1.0, which no browser speaks
		{"rebound.example", nil, 403},
		{"rebound.example:7070", nil, 403},
		{"localhost.rebound.example:7070", nil, 403},
		{"127.0.0.1.rebound.example", nil, 403},
		{"0.0.0.0:7070", nil, 403},
		{"192.168.1.2:7070", nil, 403},
		{"[fe80::1]:7070", nil, 403},
		{"holdfast.example.com", nil, 403},
		{"holdfast.example.com", given, 200},
		{"HOLDFAST.example.com.:7070", given, 200},
		{"localhost:7070", given, 200},
		{"other.example.com", given, 403},
		{"192.168.1.2:7070", given, 403},
	} {
		for _, at := range []string{"127.0.0.1:7070", "[::1]:7070"} {
			if got := statusOf(web.Config{Address: address(at), Hosts: c.names}, "GET", c.host); got != c.want {
				t.Errorf("Host %q at %s with names %v: got %d, want %d", c.host, at, c.names, got, c.want)
			}
		}
	}
}

func TestPublicServerAnswersToAllNamesUnlessSomeAreConfigured(t *testing.T) {
	for host, want := range map[string]int{"a.example": 200, "b.example:1": 403, "10.1.2.3:7070": 200, "[fd00::1]:7070": 200, "localhost": 200} {
		if got := statusOf(web.Config{Address: address("0.0.0.0:7070")}, "GET", host); got != 200 {
			t.Errorf("%s without names: got %d, want 200", host, got)
		}
		if got := statusOf(web.Config{Address: address("0.0.0.0:7070"), Hosts: []string{"a.example"}}, "GET", host); got != want {
			t.Errorf("%s with the name a.example: got %d, want %d", host, got, want)
		}
	}
}

func TestPagesOfOtherOriginsAreRefused(t *testing.T) {
	const site, mode, dest = "Sec-Fetch-Site", "Sec-Fetch-Mode", "Sec-Fetch-Dest"
	for name, c := range map[string]struct {
		method  string
		headers []string
		want    int // with Links
		strict  int // without
	}{
		"a program":                            {"POST", nil, 200, 200},
		"an address that somebody has typed":   {"GET", []string{site, "none", mode, "navigate", dest, "document"}, 200, 200},
		"a page of this server":                {"POST", []string{site, "same-origin", "Origin", "http://localhost:7070"}, 200, 200},
		"a form on another site":               {"POST", []string{site, "cross-site", "Origin", "https://evil.example", mode, "navigate", dest, "document"}, 403, 403},
		"a script on another site":             {"POST", []string{site, "cross-site", "Origin", "https://evil.example", mode, "no-cors"}, 403, 403},
		"a page on another port":               {"POST", []string{site, "same-site", "Origin", "http://localhost:3000"}, 403, 403},
		"a preflight request":                  {"OPTIONS", []string{site, "cross-site", "Origin", "https://evil.example", "Access-Control-Request-Method", "PUT"}, 403, 403},
		"an image on another site":             {"GET", []string{site, "cross-site", mode, "no-cors", dest, "image"}, 403, 403},
		"a frame on another site":              {"GET", []string{site, "cross-site", mode, "navigate", dest, "iframe"}, 403, 403},
		"a link on another site":               {"GET", []string{site, "cross-site", mode, "navigate", dest, "document"}, 200, 403},
		"an old browser, this server":          {"POST", []string{"Origin", "http://LOCALHOST:7070"}, 200, 200},
		"an old browser, another site":         {"POST", []string{"Origin", "https://evil.example"}, 403, 403},
		"an old browser, another port":         {"POST", []string{"Origin", "http://localhost:7071"}, 403, 403},
		"an old browser, a sandboxed page":     {"POST", []string{"Origin", "null"}, 403, 403},
		"a page of this server that is hidden": {"POST", []string{site, "cross-site", "Origin", "null"}, 403, 403},
		"an empty origin":                      {"POST", []string{"Origin", ""}, 403, 403},
		"two origins":                          {"POST", []string{"Origin", "http://localhost:7070", "Origin", "https://evil.example"}, 403, 403},
		"two sites":                            {"POST", []string{site, "none", site, "cross-site"}, 403, 403},
	} {
		for links, want := range map[bool]int{true: c.want, false: c.strict} {
			if got := statusOf(web.Config{Address: address("127.0.0.1:7070"), Links: links}, c.method, "localhost:7070", c.headers...); got != want {
				t.Errorf("%s, links %t: got %d, want %d", name, links, got, want)
			}
		}
	}
}

func TestHostsAreNamesWithoutPorts(t *testing.T) {
	for text, ok := range map[string]bool{
		"a.example": true, "a.example,b": true, "fd00::1": true, "": false, "a,": false, "http://a.example": false, "a.example:7070": false, "*": false,
	} {
		var h web.Hosts
		if err := h.Set(text); (err == nil) != ok {
			t.Errorf("%q: got %v, want ok %t", text, err, ok)
		}
	}
}

// pipes is a listener whose connections exist only in memory.
type pipes struct {
	accept chan net.Conn
	closed chan struct{}
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.accept:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Close() error   { close(p.closed); return nil }
func (p *pipes) Addr() net.Addr { return address("127.0.0.1:7070") }

// dial returns the client's end of a new connection.
func (p *pipes) dial() net.Conn {
	mine, its := net.Pipe()
	p.accept <- its
	return mine
}

// inVirtualTime runs a server whose handler reads the body, except for the path
// /ignore. It answers requests for /slow after two minutes.
func inVirtualTime(t *testing.T, test func(t *testing.T, p *pipes)) {
	synctest.Test(t, func(t *testing.T) {
		p := &pipes{make(chan net.Conn), make(chan struct{})}
		s := web.NewServer(web.Config{Address: p.Addr(), Refuse: refuse, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/ignore":
				return
			case "/large":
				_ = web.Write(w, make([]byte, 1<<20))
				return
			}
			body, err := web.ReadBody(w, r, 1<<20)
			if r.URL.Path == "/slow" {
				select {
				case <-time.After(2 * time.Minute):
				case <-r.Context().Done():
					err = r.Context().Err()
				}
			}
			fmt.Fprint(w, len(body), err)
		})})
		go func() { _ = s.Serve(p) }()
		test(t, p)
		_ = s.Close()
		synctest.Wait()
	})
}

// drain reads the server's data until it closes the connection.
func drain(c net.Conn) (text string, took time.Duration) {
	began := time.Now()
	all, _ := io.ReadAll(c)
	return string(all), time.Since(began)
}

func TestMissingBodyEndsItsConnection(t *testing.T) {
	for name, head := range map[string]string{
		"small":               "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 5\r\n\r\n12",
		"large":               "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100000\r\n\r\n12",
		"chunked":             "POST / HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n5\r\n12",
		"small, not read":     "POST /ignore HTTP/1.1\r\nHost: localhost\r\nContent-Length: 5\r\n\r\n12",
		"large, not read":     "POST /ignore HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100000\r\n\r\n12",
		"chunked, not read":   "POST /ignore HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n5\r\n12",
		"above the limit":     "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2000000\r\n\r\n12",
		"of a refused client": "POST / HTTP/1.1\r\nHost: evil.example\r\nContent-Length: 5\r\n\r\n12",
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, p *pipes) {
				c := p.dial()
				_, _ = io.WriteString(c, head)
				text, took := drain(c)
				if took > time.Minute+time.Second || !strings.HasPrefix(text, "HTTP/1.1 ") {
					t.Errorf("the connection ended after %v with %.40q, want an answer and its end within a minute", took, text)
				}
			})
		})
	}
}

// TestUnreadAnswerEndsItsConnection uses pipes, which have no buffer: the first byte of
// an answer waits for its reader.
func TestUnreadAnswerEndsItsConnection(t *testing.T) {
	for _, path := range []string{"/ignore", "/large"} {
		inVirtualTime(t, func(t *testing.T, p *pipes) {
			c := p.dial()
			_, _ = io.WriteString(c, "GET "+path+" HTTP/1.1\r\nHost: localhost\r\n\r\n")
			time.Sleep(2*time.Minute + time.Second)
			if text, took := drain(c); text != "" || took > time.Second {
				t.Errorf("%s: got %.40q for %v, want that the connection has ended", path, text, took)
			}
		})
	}
}

// TestSlowReaderGetsAllOfALargeAnswer reads a piece every 100 seconds.
func TestSlowReaderGetsAllOfALargeAnswer(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, p *pipes) {
		c := p.dial()
		_, _ = io.WriteString(c, "GET /large HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
		response, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil {
			t.Fatal(err)
		}
		total := 0
		for err == nil {
			var n int64
			n, err = io.CopyN(io.Discard, response.Body, 256<<10)
			total += int(n)
			time.Sleep(100 * time.Second)
		}
		if total != 1<<20 || err != io.EOF {
			t.Errorf("got %d bytes and %v, want 1 MiB", total, err)
		}
	})
}

// TestSlowBodyIsReadWhileItMakesProgress sends a body for ten minutes, in pieces that
// are less than a minute apart.
func TestSlowBodyIsReadWhileItMakesProgress(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, p *pipes) {
		c := p.dial()
		_, _ = io.WriteString(c, "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 12\r\n\r\n")
		for range 12 {
			time.Sleep(50 * time.Second)
			_, _ = io.WriteString(c, "x")
		}
		response, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil {
			t.Fatal(err)
		}
		if body, _ := io.ReadAll(response.Body); string(body) != "12 <nil>" {
			t.Errorf("got %q, want 12 bytes", body)
		}
		_ = c.Close()
	})
}

// TestDeadlineOfABodyDoesNotLimitTheHandler has a handler that runs for two minutes.
func TestDeadlineOfABodyDoesNotLimitTheHandler(t *testing.T) {
	for name, request := range map[string]string{
		"a body":         "POST /slow HTTP/1.1\r\nHost: localhost\r\nContent-Length: 3\r\n\r\n123",
		"a chunked body": "POST /slow HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n3\r\n123\r\n0\r\n\r\n",
		"no body":        "POST /slow HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n",
	} {
		inVirtualTime(t, func(t *testing.T, p *pipes) {
			c := p.dial()
			for range 2 { // the connection can be reused
				_, _ = io.WriteString(c, request)
				response, err := http.ReadResponse(bufio.NewReader(c), nil)
				if err != nil {
					t.Fatalf("%s: %v", name, err)
				}
				if body, _ := io.ReadAll(response.Body); !strings.HasSuffix(string(body), "<nil>") {
					t.Errorf("%s: got %q, want no error", name, body)
				}
			}
			_ = c.Close()
		})
	}
}

func TestMissingBodyEndsItsHTTP2Stream(t *testing.T) {
	for _, path := range []string{"/", "/ignore"} {
		inVirtualTime(t, func(t *testing.T, p *pipes) {
			protocols := new(http.Protocols)
			protocols.SetUnencryptedHTTP2(true)
			transport := &http.Transport{Protocols: protocols, Dial: func(string, string) (net.Conn, error) { return p.dial(), nil }}
			body, end := io.Pipe()
			began := time.Now()
			response, err := transport.RoundTrip(mustRequest(t, "http://localhost"+path, body))
			if err != nil {
				t.Fatal(err)
			}
			text, _ := io.ReadAll(response.Body)
			if took := time.Since(began); took > time.Minute+time.Second || response.ProtoMajor != 2 {
				t.Errorf("%s: HTTP/%d took %v and answered %q, want HTTP/2 within a minute", path, response.ProtoMajor, took, text)
			}
			_ = end.Close()
			transport.CloseIdleConnections()
		})
	}
}

func mustRequest(t *testing.T, url string, body io.Reader) *http.Request {
	t.Helper()
	r, err := http.NewRequest("POST", url, body)
	if err != nil {
		t.Fatal(err)
	}
	return r
}
