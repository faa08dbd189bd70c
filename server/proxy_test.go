//go:build integration && unix

package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: an answer of a proxy is no answer of the server, and both transports behave alike. Method: each test
// runs through an nginx that passes upgrades, and through one that drops them.

var (
	totals   = holdfast.NewEntity[tally]("total")
	addNow   = holdfast.NewUpdate[int64, int64](totals, "add")
	addLate  = holdfast.NewUpdate[int64, int64](totals, "addLate")
	readLong = holdfast.NewRead[int, string](totals, "long")
	lateRun  = holdfast.NewWorkflow[int64, int64]("late")
)

// fronted is a server with nginx before it, and a network before that.
type fronted struct {
	*runningServer
	network faultyNetwork
	binary  bool
	url     string
	ctx     context.Context
	site    *accesstest.Site
	release func() // lets addLate return
}

// frontLocations has the paths of nginx. Below /unmarked, the server looks like an older one.
const frontLocations = `
	location ~ ^/301(/.*) { return 301 $1$is_args$args; }
	location ~ ^/308(/.*) { return 308 $1$is_args$args; }
	location /login/ { return 307 /page/; }
	location /page/ { default_type text/html; return 200 "<p>Log in"; }
	location /lost/ { return 404; }
	location /json/ { default_type application/json; return 404 '{"message":"no route"}'; }
	location /unmarked/ { proxy_hide_header Holdfast-Answer; proxy_pass http://%[1]s/; }
	location /limited/ { add_header Retry-After 20 always; return 429; }
	location /gone/ { return 502; }
	location / { proxy_pass http://%[1]s; }`

func overBothTransports(t *testing.T, withLogin bool, test func(*testing.T, *fronted)) {
	fulltest.Slow(t, "starts nginx")
	t.Parallel()
	for name, directives := range map[string]string{
		"HTTP":   "",
		"binary": "proxy_http_version 1.1; proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection $http_connection;",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			released, config, listener := make(chan struct{}), memoryConfig(t), livetest.Listen(t)
			f := &fronted{binary: directives != "", ctx: ctx, site: accesstest.NewSite(t), release: sync.OnceFunc(func() { close(released) })}
			config.Access.Insecure = true
			if withLogin {
				f.site.Token("first", access.Operate)
				config.Access = Access{Tokens: f.site.Tokens}
			}
			config.App = lateApp(released)
			f.runningServer = startServer(t, config).waitReady()
			defer endAll(t, f.runningServer)
			defer f.release()
			livetest.Nginx(t, listener, directives+fmt.Sprintf(frontLocations, f.Addr()))
			f.url = "http://" + f.network.start(t, listener.Addr().String())
			test(t, f)
		})
	}
}

func lateApp(released <-chan struct{}) *holdfast.App {
	sum := func(ctx *holdfast.UpdateContext[tally], n int64) (int64, error) {
		ctx.State.N += n
		return ctx.State.N, nil
	}
	return holdfast.NewApp("totals", addNow.Handle(sum),
		addLate.Handle(func(ctx *holdfast.UpdateContext[tally], n int64) (int64, error) {
			<-released
			return sum(ctx, n)
		}),
		readLong.Handle(func(_ *holdfast.ReadContext[tally], n int) (string, error) {
			return strings.Repeat("0123456789", n/10), nil
		}),
		lateRun.Handle(func(ctx *holdfast.WorkflowContext, n int64) (int64, error) {
			if err := ctx.Sleep(time.Hour); err != nil {
				return 0, err
			}
			return n, nil
		}))
}

// connect returns a client that uses the transport of the test. The entity a exists.
func (f *fronted) connect(t *testing.T, options ...client.HTTPOption) *holdfast.Client {
	c, before := dial(t, f.url, options...), f.metrics.connections()
	livetest.Eventually(t, "the client has its transport", func() bool {
		if _, err := addNow.Call(c.With(f.ctx), "a", 1); err != nil {
			t.Fatal(err)
		}
		return (f.metrics.connections() > before) == f.binary
	})
	return c
}

// faultyNetwork relays connections. It can be slow, and can drop all bytes of its present connections.
type faultyNetwork struct {
	losses, bytes atomic.Int64
	slow          atomic.Bool // 2 MB/s for each connection
}

func (n *faultyNetwork) start(t *testing.T, to string) (address string) {
	listener := livetest.Listen(t)
	go func() {
		for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
			if far, err := net.Dial("tcp", to); err == nil {
				go n.carry(near, far, n.losses.Load())
				go n.carry(far, near, n.losses.Load())
			}
		}
	}()
	return listener.Addr().String()
}

func (n *faultyNetwork) carry(from, to net.Conn, losses int64) {
	defer to.Close()
	buffer := make([]byte, 32<<10)
	for size, err := from.Read(buffer); err == nil; size, err = from.Read(buffer) {
		if n.slow.Load() {
			time.Sleep(time.Duration(size) * time.Second / 2e6)
		}
		if n.losses.Load() == losses {
			n.bytes.Add(int64(size))
			_, _ = to.Write(buffer[:size])
		}
	}
}

func TestProxyCannotMakeAChangeLookDone(t *testing.T) {
	overBothTransports(t, false, func(t *testing.T, f *fronted) {
		c := f.connect(t).With(f.ctx)
		if _, err := lateRun.Submit(c, "r", 1); err != nil {
			t.Fatal(err)
		}
		for path, want := range map[string]string{"/301": "redirects the request to http://", "/login": "/page/", "/page": "a page of HTML", "/lost": "404"} {
			astray := dial(t, f.url+path).With(f.ctx)
			_, startErr := lateRun.Submit(astray, "r", 2)
			_, callErr := addNow.Call(astray, "a", 1)
			for _, err := range []error{totals.Delete(astray, "a"), startErr, callErr} {
				if err == nil || !strings.Contains(err.Error(), want) || errors.Is(err, holdfast.ErrNotFound) {
					t.Errorf("%s: got %v, want %q", path, err, want)
				}
			}
		}
		deleteErr := totals.Delete(dial(t, f.url+"/308").With(f.ctx), "a")
		if exists, err := totals.Exists(c, "a"); exists || err != nil || deleteErr != nil {
			t.Errorf("after status 308 and %v: got %v, %v, want a deleted entity", deleteErr, exists, err)
		}
	})
}

func TestProxyCannotDecideWhetherAnEntityExists(t *testing.T) {
	overBothTransports(t, false, func(t *testing.T, f *fronted) {
		c := f.connect(t).With(f.ctx)
		for path, reaches := range map[string]bool{
			"": true, "/301": true, "/unmarked": true, "/gone," + f.url: true, "/lost": false, "/json": false, "/v1": false, "/login": false, "/page": false,
		} {
			through := dial(t, f.url+path).With(f.ctx)
			for key, want := range map[string]bool{"a": reaches, "b": false} {
				if got, err := totals.Exists(through, key); got != want || (err == nil) != reaches {
					t.Errorf("%s, key %s: got %v, %v", path, key, got, err)
				}
			}
		}
		unknown := holdfast.NewEntity[tally]("unknown")
		_, want := unknown.Exists(f.Client().With(f.ctx), "a")
		if _, err := unknown.Exists(c, "a"); fmt.Sprint(err) != fmt.Sprint(want) {
			t.Errorf("an unknown kind: got %v, want %v as in the process", err, want)
		}
	})
}

func TestProxyGetsNoRequestBeforeItsRetryAfter(t *testing.T) {
	overBothTransports(t, false, func(t *testing.T, f *fronted) {
		var attempts atomic.Int64
		counting := client.WithTokenSource(func(context.Context) (string, error) { attempts.Add(1); return "t", nil })
		_, err := addNow.Call(dial(t, f.url+"/limited", counting, client.RetryFor(time.Second)).With(t.Context()), "a", 1)
		if e, _ := errors.AsType[*client.Error](err); e == nil || e.Code != "resource_exhausted" || e.Unknown || attempts.Load() != 1 {
			t.Errorf("got %v after %d attempts, want resource_exhausted after one", err, attempts.Load())
		}
	})
}

func TestProxiedWaitsOutlastTheirToken(t *testing.T) {
	overBothTransports(t, true, func(t *testing.T, f *fronted) {
		old, next := f.site.Token("old", access.Operate), f.site.Token("next", access.Operate)
		var renewed atomic.Bool
		var repeats atomic.Int64
		stale, c := f.connect(t, client.WithToken(old)), f.connect(t, client.WithTokenSource(func(context.Context) (string, error) {
			if renewed.Load() {
				repeats.Add(1)
				return next, nil
			}
			return old, nil
		}))
		var waits sync.WaitGroup
		expect := func(c *holdfast.Client, r client.Request, want string) {
			waits.Go(func() {
				reply, err := c.Conn().Invoke(f.ctx, r)
				if got := fmt.Sprintf("%s %v", reply.Body, err); !strings.Contains(got, want) {
					t.Errorf("%+v: got %s, want %s", r, got, want)
				}
			})
		}
		if _, err := lateRun.Submit(c.With(f.ctx), "r", 1); err != nil {
			t.Fatal(err)
		}
		end := client.Request{Operation: client.Describe, Kind: "late", Key: "r", Wait: true}
		expect(c, end, "terminated")
		expect(stale, end, "unauthenticated")
		expect(c, client.Request{Kind: "total", Key: "b", Handler: "addLate", Body: []byte("5")}, "5 <nil>")
		expect(c, client.Request{Operation: client.Next, Kind: "total", Key: "b"}, `"N":5`)
		livetest.Eventually(t, "all requests wait", func() bool { return f.gate.inside.Load() >= 4 })
		renewed.Store(true)
		f.site.Revoke("old")
		livetest.Eventually(t, "the repeats", func() bool { return repeats.Load() >= 3 || t.Failed() })
		f.release()
		expect(c, client.Request{Operation: client.Terminate, Kind: "late", Key: "r"}, "<nil>")
		waits.Wait()
		if _, err := totals.Exists(dial(t, f.url+"/308", client.WithToken(next)).With(f.ctx), "a"); !errors.Is(err, holdfast.ErrUnauthenticated) || !strings.Contains(err.Error(), "redirects") {
			t.Errorf("got %v, want an error that names the redirect", err)
		}
	})
}

func TestProxiedClientLeavesDeadConnections(t *testing.T) {
	overBothTransports(t, false, func(t *testing.T, f *fronted) {
		c := f.connect(t).Conn()
		call := func(padding int) string {
			reply, err := c.Invoke(f.ctx, client.Request{Kind: "total", Key: "b", Handler: "add", Body: []byte(strings.Repeat(" ", padding) + "1")})
			if err != nil {
				t.Error(err)
			}
			return string(reply.Body)
		}
		for round, padding := range []int{0, 300_000} {
			var large sync.WaitGroup
			for range 4 {
				large.Go(func() { call(300_000) })
			}
			large.Wait()
			f.network.losses.Add(1)
			if got, want := call(padding), fmt.Sprint(5*(round+1)); got != want {
				t.Errorf("%d bytes after the loss: got %s, want %s", padding, got, want)
			}
		}
	})
}

func TestProxiedUpdateThatLooksLikeADeadConnectionRunsOnce(t *testing.T) {
	overBothTransports(t, false, func(t *testing.T, f *fronted) {
		c := f.connect(t).With(f.ctx)
		time.AfterFunc(5*time.Second, f.release) // longer than the patience of a client
		got, err := addLate.Call(c, "b", 5)
		if stored, _ := addNow.Call(c, "b", 0); got != 5 || stored != 5 {
			t.Errorf("got %d, %v and the state %d, want 5", got, err, stored)
		}
	})
}

func TestProxiedSmallCallOvertakesALargeAnswer(t *testing.T) {
	overBothTransports(t, false, func(t *testing.T, f *fronted) {
		const size = 16_000_000
		c := f.connect(t).With(f.ctx)
		f.network.slow.Store(true)
		var large sync.WaitGroup
		large.Go(func() {
			if got, err := readLong.Call(c, "a", size); got != strings.Repeat("0123456789", size/10) {
				t.Errorf("got %d bytes and %v, want %d", len(got), err, size)
			}
		})
		livetest.Eventually(t, "the answer has begun", func() bool { return f.network.bytes.Load() > 100_000 || t.Failed() })
		if _, err := addNow.Call(c, "b", 1); err != nil || f.network.bytes.Load() >= size {
			t.Errorf("got %v after %d bytes, want an answer before the large one", err, f.network.bytes.Load())
		}
		f.network.slow.Store(false)
		large.Wait()
	})
}

// serveTunnels returns the URL of a forward proxy with a password, whose tunnels all lead to one address.
func serveTunnels(t *testing.T, to string) string {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodConnect || !strings.HasPrefix(r.RequestURI, "0.0.0.0:") || r.Header.Get("Proxy-Authorization") != "Basic YTpi" {
			t.Errorf("got %s %s with %v, want CONNECT with the password", r.Method, r.RequestURI, r.Header)
		}
		if far, err := net.Dial("tcp", to); err == nil {
			near, _, _ := http.NewResponseController(w).Hijack()
			_, _ = io.WriteString(near, "HTTP/1.1 200 OK\r\n\r\n")
			go new(faultyNetwork).carry(near, far, 0)
			new(faultyNetwork).carry(far, near, 0)
		}
	}))
	t.Cleanup(proxy.Close)
	return "http://a:b@" + proxy.Listener.Addr().String()
}

// The worker is a process, because net/http reads the environment once. Its server is 0.0.0.0, which is this
// machine, and is not exempt from proxies as a loopback address is.
func TestProxyOfTheEnvironmentCarriesAWorker(t *testing.T) {
	fulltest.Slow(t, "starts nginx")
	for _, way := range []string{"tunnel", "polls", "direct"} {
		t.Run(way, func(t *testing.T) {
			p, config, listener := newPress(t), memoryConfig(t), livetest.Listen(t)
			config.Hosts = []string{"0.0.0.0"}
			config.Access.Insecure = true
			s := serveApp(t, config, uploads("server", uploadAtOnce))
			server, proxy := livetest.Listen(t).Addr().String(), listener.Addr().String() // the first never answers
			switch way {
			case "tunnel":
				proxy = serveTunnels(t, s.Addr())
			case "polls": // nginx refuses CONNECT
				livetest.Nginx(t, listener, "location / { proxy_pass http://"+s.Addr()+"; }")
			case "direct":
				livetest.Nginx(t, listener, "return 403;")
				server = s.Addr()
			}
			worker, output := exec.Command(os.Args[0]), new(livetest.Buffer)
			worker.Stdout, worker.Stderr = output, output
			worker.Env = []string{"GORACE=" + os.Getenv("GORACE"), "HTTP_PROXY=" + proxy, workerVariable + "=" + strings.Replace(server, "127.0.0.1", "0.0.0.0", 1)}
			_, kill, err := livetest.Spawn(worker)
			if err != nil {
				t.Fatal(err)
			}
			defer kill()
			p.submit(s, "a")
			if !livetest.Wait(func() bool { return strings.Contains(output.String(), "uploading") }) || strings.Contains(output.String(), "polling") != (way == "polls") {
				t.Errorf("got the output %s, want an upload by this way", output)
			}
		})
	}
}
