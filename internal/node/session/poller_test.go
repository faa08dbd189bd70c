package session

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: invariant 7, the bounds of a Poller, and the choice between an upgrade and polling. Method: requests
// with a fake clock and without a network, and a client behind handlers that act as faulty proxies.

// echo returns the bytes of a connection.
func echo(w http.ResponseWriter, _ *http.Request) {
	c, _, _ := http.NewResponseController(w).Hijack()
	defer c.Close()
	_, _ = io.Copy(c, c)
}

// polls is a Poller with a handler of sessions.
type polls struct {
	*Poller
	sessions http.HandlerFunc
}

func newPolls(t *testing.T, sessions http.HandlerFunc) polls {
	p := polls{NewPoller(slog.New(slog.DiscardHandler)), sessions}
	t.Cleanup(p.Close)
	return p
}

func (p polls) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if IsPoll(r) {
		p.Serve(w, r, r.Header.Get("From"), p.sessions)
	} else {
		p.sessions(w, r)
	}
}

// ask returns the status and the body of an answer.
func (p polls) ask(ctx context.Context, caller, step, body string) string {
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodPost, Path, strings.NewReader(body))
	r.Header = http.Header{pollHeader: {step}, "From": {caller}}
	p.ServeHTTP(w, r)
	return fmt.Sprint(w.Code, " ", w.Body)
}

func (p polls) expect(t *testing.T, caller, step, body, want string) (rest string) {
	t.Helper()
	got := p.ask(t.Context(), caller, step, body)
	rest, ok := strings.CutPrefix(got, want)
	if !ok {
		t.Errorf("%s: got %q, want %q", step, got, want)
	}
	return rest
}

func TestRefusedPollsDoNotDisturbAConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPolls(t, echo)
		id := p.expect(t, "a", "open", "", "200 ")
		p.expect(t, "b", "send "+id+" 0", "x", "410")
		p.expect(t, "b", "receive "+id+" 0", "", "410")
		p.expect(t, "a", "send "+id+"X 0", "x", "410")
		p.expect(t, "a", "send other.id 0", "x", "421")
		p.expect(t, "a", "send "+id+" 0", strings.Repeat("x", pollBytesMax+1), "400")
		for _, step := range []string{"", "send", "send " + id, "send " + id + " x", "take " + id + " 0"} {
			p.expect(t, "a", step, "x", "400")
		}
		for range 3 { // longer than pollIdle
			if rest := p.expect(t, "a", "receive "+id+" 0", "", "200 "); rest != "" {
				t.Errorf("got %q, want an empty answer", rest)
			}
		}
		p.expect(t, "a", "send "+id+" 0", "hello", "200")
		p.expect(t, "a", "receive "+id+" 0", "", "200 hello")
	})
}

func TestPolledConnectionEnds(t *testing.T) {
	for name, end := range map[string]func(t *testing.T, p polls, id string, abandon func()){
		"when its client abandons a poll": func(_ *testing.T, _ polls, _ string, abandon func()) { abandon() },
		"when the Poller closes":          func(t *testing.T, p polls, _ string, _ func()) { p.Close(); p.expect(t, "", "open", "", "503") },
		"at a second poll":                func(t *testing.T, p polls, id string, _ func()) { p.expect(t, "", "receive "+id+" 0", "", "410") },
		"at a gap":                        func(t *testing.T, p polls, id string, _ func()) { p.expect(t, "", "send "+id+" 1", "x", "410") },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, began := newPolls(t, echo), time.Now()
				id, answer := p.expect(t, "", "open", "", "200 "), make(chan string)
				ctx, abandon := context.WithCancel(t.Context())
				defer abandon()
				go func() { answer <- p.ask(ctx, "", "receive "+id+" 0", "") }()
				synctest.Wait()
				end(t, p, id, abandon)
				if got := <-answer; !strings.HasPrefix(got, "410") || time.Since(began) > 0 || p.Connections() > 0 {
					t.Errorf("got %q after %v and %d connections, want an end at once", got, time.Since(began), p.Connections())
				}
			})
		})
	}
}

func TestPolledConnectionsAreBoundedAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPolls(t, func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "not ready", http.StatusServiceUnavailable)
		})
		for range polledMax {
			p.expect(t, "", "open", "", "200")
		}
		p.expect(t, "", "open", "", "503 the server has 1024 polled connections")
		time.Sleep(pollIdle + time.Second)
		if n := p.Connections(); n > 0 {
			t.Errorf("%d connections outlast their clients", n)
		}
		id := p.expect(t, "", "open", "", "200 ")
		p.expect(t, "", "receive "+id+" 0", "", "200 HTTP/1.1 503 Service Unavailable\r\n\r\nnot ready")

		p.sessions = func(http.ResponseWriter, *http.Request) { panic("a bug") }
		p.expect(t, "", "receive "+p.expect(t, "", "open", "", "200 ")+" 0", "", "410")
	})
}

// forward returns the answer of a handler to a copy of a request.
func forward(h http.Handler, r *http.Request, body []byte) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), r.Clone(r.Context())
	r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	h.ServeHTTP(w, r)
	return w
}

// echoThrough sends bytes through a proxy to echo. It returns those that come back before an error.
func echoThrough(t *testing.T, sent []byte, proxy func(r *http.Request, body []byte) *httptest.ResponseRecorder) ([]byte, error) {
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return // the client has gone
		}
		answer := proxy(r, body)
		w.Header().Set(pollHeader, answer.Header().Get(pollHeader))
		w.WriteHeader(answer.Code)
		_, _ = answer.Body.WriteTo(w)
	}))
	defer web.Close()
	c, err := new(ClientConfig).openPolled(t.Context(), web.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	var writing sync.WaitGroup
	defer writing.Wait()
	defer c.Close()
	writing.Go(func() {
		if _, err := c.Write(sent); err != nil {
			_ = c.Close()
		}
	})
	got := make([]byte, len(sent))
	n, err := io.ReadFull(c, got)
	return got[:n], err
}

func noise() []byte {
	b := make([]byte, 5*pollBytesMax)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

func TestFaultOfAProxyEndsAConnectionBeforeAWrongByte(t *testing.T) {
	type answer = *httptest.ResponseRecorder
	repeat := func(p polls, r *http.Request, body []byte, _ answer) answer {
		forward(p, r, body)
		return forward(p, r, body)
	}
	cached := func(_ polls, _ *http.Request, _ []byte, last answer) answer { return last }
	for name, fault := range map[string]func(p polls, r *http.Request, body []byte, last answer) answer{
		"send is repeated": repeat, "receive is repeated": repeat, "send is cached": cached, "receive is cached": cached,
		"send is cut": func(p polls, r *http.Request, body []byte, _ answer) answer { return forward(p, r, body[:10]) },
		"receive is cut": func(p polls, r *http.Request, body []byte, _ answer) answer {
			w := forward(p, r, body)
			w.Body.Truncate(w.Body.Len() / 2)
			return w
		},
	} {
		p, sent, verb := newPolls(t, echo), noise(), strings.Fields(name)[0]
		var count atomic.Int64
		var last atomic.Pointer[httptest.ResponseRecorder]
		got, err := echoThrough(t, sent, func(r *http.Request, body []byte) answer {
			if !strings.HasPrefix(r.Header.Get(pollHeader), verb) {
				return forward(p, r, body)
			}
			if count.Add(1) == 2 {
				return fault(p, r, body, last.Load())
			}
			w := forward(p, r, body)
			again := *w
			again.Body = bytes.NewBuffer(w.Body.Bytes())
			last.Store(&again)
			return w
		})
		if err == nil || !bytes.HasPrefix(sent, got) {
			t.Errorf("%s: got %d bytes and %v, want a prefix and an error", name, len(got), err)
		}
	}
}

func TestPollsFindTheirServerBehindABalancer(t *testing.T) {
	servers, sent := []polls{newPolls(t, echo), newPolls(t, echo), newPolls(t, echo)}, noise()
	var turns [2]atomic.Int64
	got, err := echoThrough(t, sent, func(r *http.Request, body []byte) *httptest.ResponseRecorder {
		return forward(servers[turns[min(len(body), 1)].Add(1)%3], r, body)
	})
	if err != nil || !bytes.Equal(got, sent) {
		t.Errorf("got %d bytes and %v, want the %d that were sent", len(got), err, len(sent))
	}
}

func TestSendsShrinkToTheLimitOfAProxy(t *testing.T) {
	p, sent := newPolls(t, echo), noise()
	got, err := echoThrough(t, sent, func(r *http.Request, body []byte) *httptest.ResponseRecorder {
		if len(body) > 50_000 {
			return &httptest.ResponseRecorder{Code: http.StatusRequestEntityTooLarge, Body: new(bytes.Buffer)}
		}
		return forward(p, r, body)
	})
	if err != nil || !bytes.Equal(got, sent) {
		t.Errorf("got %d bytes and %v, want the %d that were sent", len(got), err, len(sent))
	}
}

// welcoming returns a handler that welcomes each session, and notes its connection.
func welcoming(last *atomic.Pointer[Conn], goodbyes *atomic.Int64) http.HandlerFunc {
	acceptor := new(Acceptor)
	return func(w http.ResponseWriter, r *http.Request) {
		c, _, err := acceptor.Accept(w, r, time.Hour)
		if err != nil {
			return
		}
		last.Store(c)
		c.Post(FrameWelcome, &remote.Welcome{Version: Version, Lease: time.Hour, Window: Window})
		_ = c.Receive(func(t FrameType, body []byte) error {
			if t == FrameGoodbye {
				goodbyes.Add(1)
				return errEnded
			}
			return Decode("Request", body, func(r *remote.Request) { c.Post(FrameAnswer, &remote.Answer{Lane: r.Lane, Number: r.Number}) })
		})
	}
}

func TestClientPollsOnlyWhileItsUpgradeFails(t *testing.T) {
	var last atomic.Pointer[Conn]
	var goodbyes, refusal atomic.Int64
	p, log := newPolls(t, welcoming(&last, &goodbyes)), new(livetest.Buffer)
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if status := int(refusal.Load()); status != 0 && isUpgrade(r) {
			w.WriteHeader(status)
			return
		}
		p.ServeHTTP(w, r)
	}))
	defer web.Close()
	c := NewClient(ClientConfig{Server: web.URL, Handler: Idle{}, Logger: slog.New(slog.NewTextHandler(log, nil))})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var running sync.WaitGroup
	for _, status := range []int64{http.StatusUpgradeRequired, 0, http.StatusForbidden, http.StatusUpgradeRequired} {
		if refusal.Store(status); last.Load() == nil {
			running.Go(func() { _ = c.Run(ctx) })
		} else {
			last.Load().Fail(errors.New("cut"))
		}
		if _, err := c.DoRequest(ctx, new(remote.Request)); err != nil {
			t.Fatal(err)
		}
		if _, upgraded := last.Load().conn.(*net.TCPConn); upgraded != (status == 0) {
			t.Errorf("status %d: got upgraded %v", status, upgraded)
		}
	}
	cancel()
	running.Wait()
	p.Close() // the Goodbye must not need more time
	livetest.Eventually(t, "the Goodbye", func() bool { return goodbyes.Load() == 1 })
	if got := strings.Count(log.String(), "polling over plain HTTP"); got != 1 {
		t.Errorf("got the log %s, want one line about polling", log)
	}
}

func TestOlderServerBehindAProxyIsNoRefusalForGood(t *testing.T) {
	for _, status := range []int{http.StatusUpgradeRequired, http.StatusForbidden} { // without and with a login
		web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(map[string]int{http.MethodGet: http.StatusUpgradeRequired, http.MethodPost: status}[r.Method])
		}))
		_, err := new(ClientConfig).upgradeOrPoll(t.Context(), web.Listener.Addr().String())
		if web.Close(); !errors.Is(err, errUpgradeLost) || errors.Is(err, ErrRefused) {
			t.Errorf("status %d: got %v, want errUpgradeLost", status, err)
		}
	}
}
