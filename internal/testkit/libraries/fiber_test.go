package libraries

// Goal: a program behaves in Fiber as it does in net/http, although Fiber reuses the memory of requests and
// tells its address in another way.

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	fiber2 "github.com/gofiber/fiber/v2"
	adaptor2 "github.com/gofiber/fiber/v2/middleware/adaptor"
	fiber3 "github.com/gofiber/fiber/v3"
	adaptor3 "github.com/gofiber/fiber/v3/middleware/adaptor"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// fiberApp hides the version of an app.
type fiberApp struct {
	serve    func(net.Listener) error
	shutdown func() error
	test     func(*http.Request) (*http.Response, error)
}

// newFiber returns an app with the route POST /customers/:id, and a handler for all other paths.
type newFiber func(route func(id, tenant string) error, mounted http.Handler) fiberApp

func newFiber2(route func(id, tenant string) error, mounted http.Handler) fiberApp {
	app := fiber2.New(fiber2.Config{DisableStartupMessage: true})
	app.Post("/customers/:id", func(c *fiber2.Ctx) error { return route(c.Params("id"), c.Get("Tenant")) })
	app.Use(adaptor2.HTTPHandler(mounted))
	return fiberApp{
		serve:    app.Listener,
		shutdown: app.Shutdown,
		test:     func(r *http.Request) (*http.Response, error) { return app.Test(r, -1) },
	}
}

func newFiber3(route func(id, tenant string) error, mounted http.Handler) fiberApp {
	app := fiber3.New()
	app.Post("/customers/:id", func(c fiber3.Ctx) error { return route(c.Params("id"), c.Get("Tenant")) })
	app.Use(adaptor3.HTTPHandler(mounted))
	return fiberApp{
		serve:    func(l net.Listener) error { return app.Listener(l, fiber3.ListenConfig{DisableStartupMessage: true}) },
		shutdown: app.Shutdown,
		test:     func(r *http.Request) (*http.Response, error) { return app.Test(r, fiber3.TestConfig{}) },
	}
}

func inEachFiber(t *testing.T, name string, test func(*testing.T, newFiber)) {
	t.Run(name+"/v2", func(t *testing.T) { test(t, newFiber2) })
	t.Run(name+"/v3", func(t *testing.T) { test(t, newFiber3) })
}

// roundTrip sends a request to an app.
type roundTrip func(*http.Request) (*http.Response, error)

// listen serves the app. Requests share one connection, as those of a proxy do.
func (a fiberApp) listen(t *testing.T, l net.Listener) roundTrip {
	var serving sync.WaitGroup
	serving.Go(func() { _ = a.serve(l) }) // the requests show a failure
	transport := &http.Transport{MaxConnsPerHost: 1}
	t.Cleanup(func() {
		transport.CloseIdleConnections()
		check(t, a.shutdown())
		serving.Wait()
	})

	return func(r *http.Request) (*http.Response, error) {
		r.URL.Scheme = "http"
		r.URL.Host = l.Addr().String()
		return transport.RoundTrip(r)
	}
}

func (send roundTrip) status(t *testing.T, r *http.Request) (status int, body string) {
	t.Helper()
	response, err := send(r)
	check(t, err)
	defer func() { _ = response.Body.Close() }()
	return response.StatusCode, string(must(io.ReadAll(response.Body)))
}

var (
	billing     = holdfast.NewWorkflow[int, string]("billing")
	billNow     = holdfast.NewSignal[int](billing, "now")
	billTenant  = holdfast.NewActivity[int, string]("bill")
	balances    = holdfast.NewEntity[int]("balance")
	addToCredit = holdfast.NewUpdate[int, int](balances, "add")
)

// embedBilling runs a server without a port. Its runs wait for a signal, and return the tenant that their activity sees.
func embedBilling(t *testing.T, config server.Config) (_ *server.Server, log *livetest.Buffer, stop func() error) {
	config.App = holdfast.NewApp("shop", holdfast.Carry("tenant"),
		billing.Handle(func(ctx *holdfast.WorkflowContext, cents int) (string, error) {
			if _, err := billNow.Receive(ctx).Await(ctx); err != nil {
				return "", err
			}
			return billTenant.Call(ctx, cents)
		}),
		billTenant.Handle(func(ctx context.Context, _ int) (string, error) { return holdfast.HeaderFrom(ctx, "tenant"), nil }),
		addToCredit.Handle(func(ctx *holdfast.UpdateContext[int], cents int) (int, error) {
			ctx.State += cents
			return ctx.State, nil
		}))
	log = new(livetest.Buffer)
	config.Logger = slog.New(slog.NewTextHandler(log, nil))
	config.Listen = server.ListenOff
	config.Partitions = 2

	s := must(server.New(config))
	return s, log, livetest.Serve(t, s)
}

// withTenant is a middleware of net/http. Its context hides the methods of Fiber's.
func withTenant(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(w, r.WithContext(holdfast.WithHeader(r.Context(), "tenant", r.Header.Get("Tenant"))))
	})
}

func customerNames() (names []string) {
	for n := range 40 {
		names = append(names, fmt.Sprintf("customer-%02d", n))
	}
	return names
}

// sendForEachCustomer sends a request with each customer's name in place of ID, and as its tenant.
func sendForEachCustomer(t *testing.T, app fiberApp, route string) {
	send := app.listen(t, livetest.Listen(t))
	for _, name := range customerNames() {
		method, path, _ := strings.Cut(strings.Replace(route, "ID", name, 1), " ")
		r := httptest.NewRequestWithContext(t.Context(), method, "http://localhost"+path, strings.NewReader("1"))
		r.Header = http.Header{"Content-Type": {"application/json"}, "Tenant": {name}, "X-Holdfast-Header-Tenant": {name}}
		if status, body := send.status(t, r); status >= http.StatusMultipleChoices {
			t.Fatalf("%s: got %d %s", path, status, body)
		}
	}
}

func TestRunsKeepTheirTenantsInFiber(t *testing.T) {
	for name, route := range map[string]string{
		"client":     "POST /customers/ID",
		"mounted":    "POST /v1/workflows/billing/ID",
		"middleware": "POST /wrapped/v1/workflows/billing/ID",
	} {
		inEachFiber(t, name, func(t *testing.T, newApp newFiber) {
			ctx, cancel := context.WithTimeout(t.Context(), requestsWithin)
			defer cancel()
			s, _, _ := embedBilling(t, server.Config{DataDir: t.TempDir()})
			mux := http.NewServeMux()
			mux.Handle("/", s.Handler())
			mux.Handle("/wrapped/", http.StripPrefix("/wrapped", withTenant(s.Handler())))

			sendForEachCustomer(t, newApp(func(id, tenant string) error {
				_, err := billing.Submit(s.Client().With(holdfast.WithHeader(ctx, "tenant", tenant)), id, 1)
				return err
			}, mux), route)

			c := s.Client().With(ctx)
			for _, name := range customerNames() {
				check(t, billNow.Submit(c, name, 1))
				if tenant, err := billing.Result(c, name); tenant != name {
					t.Fatalf("the run of %s has billed %q: %v", name, tenant, err)
				}
			}
		})
	}
}

func TestDelayedMessagesFromFiberArriveAfterARestart(t *testing.T) {
	for name, route := range map[string]string{
		"client":  "POST /customers/ID",
		"mounted": "POST /v1/entities/balance/ID/add/send?delay=2s",
	} {
		inEachFiber(t, name, func(t *testing.T, newApp newFiber) {
			config := server.Config{DataDir: t.TempDir()}
			first, _, stop := embedBilling(t, config)
			sendForEachCustomer(t, newApp(func(id, _ string) error {
				_, err := addToCredit.Submit(first.Client().With(t.Context()), id, 1, holdfast.After(2*time.Second))
				return err
			}, first.Handler()), route)

			check(t, stop())
			second, _, _ := embedBilling(t, config)

			for _, name := range customerNames() {
				livetest.Eventually(t, "one message for "+name, func() bool {
					cents, _, _ := balances.Inspect(second.Client().With(t.Context()), name)
					return cents == 1
				})
			}
		})
	}
}

// publicListener is on loopback, but its connections report an address beyond it.
type publicListener struct{ net.Listener }

func (l publicListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return publicConn{conn}, nil
}

type publicConn struct{ net.Conn }

func (publicConn) LocalAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP("192.0.2.1"), Port: 80} }

// buffered lets a handler write into a recorder, as middleware does that changes responses.
func buffered(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		recorder := httptest.NewRecorder()
		next.ServeHTTP(recorder, r)
		w.WriteHeader(recorder.Code)
	})
}

func TestMountedHandlerIsGuardedInFiber(t *testing.T) {
	site := accesstest.NewSite(t)
	token := site.Token("ada", access.Operate)
	login := server.Access{Tokens: site.Tokens}
	insecure := server.Access{Insecure: true}

	loopback := func(t *testing.T, a fiberApp) roundTrip { return a.listen(t, livetest.Listen(t)) }
	network := func(t *testing.T, a fiberApp) roundTrip { return a.listen(t, publicListener{livetest.Listen(t)}) }
	appTest := func(_ *testing.T, a fiberApp) roundTrip { return a.test }

	for name, c := range map[string]struct {
		at      func(*testing.T, fiberApp) roundTrip
		access  server.Access
		hosts   []string
		host    string // of the request; default shop.example
		token   string
		status  int
		warning string
	}{
		"network":                 {at: network, status: 403},
		"network with Hosts":      {at: network, hosts: []string{"shop.example"}, status: 403},
		"network with Insecure":   {at: network, access: insecure, status: 200, warning: "Access.Insecure: the handler"},
		"network with a token":    {at: network, access: login, token: token, status: 200, warning: "if a proxy ends TLS"},
		"network without a token": {at: network, access: login, status: 401, warning: "if a proxy ends TLS"},
		"loopback":                {at: loopback, status: 403},
		"loopback with Hosts":     {at: loopback, hosts: []string{"shop.example"}, status: 403},
		"loopback as localhost":   {at: loopback, host: "localhost", status: 200},
		"loopback with Insecure":  {at: loopback, access: insecure, status: 200},
		"loopback with a token":   {at: loopback, access: login, token: token, status: 200},
		"test":                    {at: appTest, host: "localhost", status: 403},
		"test with Insecure":      {at: appTest, access: insecure, status: 200},
		"test with a token":       {at: appTest, access: login, token: token, status: 200},
	} {
		inEachFiber(t, name, func(t *testing.T, newApp newFiber) {
			s, log, _ := embedBilling(t, server.Config{DataDir: t.TempDir(), Access: c.access, Hosts: c.hosts})
			handler := s.Handler()
			paths := []string{"/v1/entities/balance"}
			if c.access.Tokens == "" { // the console has a page for its login
				paths = append(paths, "/ui/")
			}

			for _, mounted := range []http.Handler{handler, withTenant(handler), buffered(handler)} {
				send := c.at(t, newApp(nil, mounted))
				for _, path := range paths {
					r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil)
					r.Host = cmp.Or(c.host, "shop.example")
					if c.token != "" {
						r.Header.Set("Authorization", "Bearer "+c.token)
					}
					if status, body := send.status(t, r); status != c.status {
						t.Errorf("%s: got %d %.200s, want %d", path, status, body, c.status)
					}
				}
			}

			warnings := strings.Count(log.String(), "the handler ")
			if warnings != min(len(c.warning), 1) || !strings.Contains(log.String(), c.warning) {
				t.Errorf("got %d warnings, want only %q:\n%s", warnings, c.warning, log)
			}
		})
	}
}
