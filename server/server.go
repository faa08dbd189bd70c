package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/api/redact"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/base/readiness"
	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/internal/frontend/remote/pool"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/node/demand"
	"github.com/holdfast-io/holdfast/internal/node/pools/live"
	"github.com/holdfast-io/holdfast/internal/node/session"
	"github.com/holdfast-io/holdfast/internal/node/share"
	"github.com/holdfast-io/holdfast/internal/node/shortage"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
)

// Server serves an application. Make it with [New].
type Server struct {
	config  Config
	program program.Program
	wrap    func(program.Program) program.Program // adds Config.EncryptionKeys and Trace
	conn    client.Conn                           // for activities
	backend backend
	clock   *share.Clock
	gate    *gate
	guard   *access.Guard
	poller  *session.Poller
	hooks   httpapi.Hooks
	metrics *metrics
	stores  stores          // zero before Run
	memory  *shortage.Watch // nil before Run, and without a limit
	client  *holdfast.Client
	hub     atomic.Pointer[live.Hub] // of the node; nil without one, or without pools
	meter   *demand.Meter
	address atomic.Pointer[string]
	ready   chan struct{}
	ran     atomic.Bool
	opening atomic.Bool // a replica is starting the node of a term

	siteAddress, servicesAddress atomic.Pointer[string]

	restore  restoreHold
	restored restoredGauge

	crashPause time.Duration // see crashPauseVariable

	workflows atomic.Pointer[program.WorkflowCache] // of the latest node, whose program may be its own
}

// New returns a server. If the configuration is invalid, New returns an ErrInvalid with all
// mistakes. It opens no port, and no file but those of keys, brokers and webhooks.
//
// New reads HOLDFAST_CRASH_PAUSE, a time such as 11m, from the environment. After every fourth crash in a row, a single
// server or a replica then begins no activity from before its start until the process has that age.
func New(c Config) (*Server, error) {
	keys, err := keyring.Read(c.EncryptionKeys)
	crashPause, pauseErr := readCrashPause()
	if err := errors.Join(c.Validate(), err, pauseErr); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if c.connections, err = c.openConnections(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	c = c.withServices()
	c.feeds = feedMetrics{}
	c.private = new(privateEndpoints)
	s := &Server{
		config:  c.withDefaults(),
		program: c.newProgram(),
		wrap:    func(p program.Program) program.Program { return withKeys{p, keys} },
		clock:   share.NewClock(c.wall),
		metrics: newMetrics(),
		meter:   demand.NewMeter(),
		ready:   make(chan struct{}),

		crashPause: crashPause,
	}
	if c.App != nil {
		for _, warning := range c.App.Warnings() {
			s.config.Logger.Warn("a type can lose data: turns and requests that would lose it fail", "field", warning)
		}
	}
	s.backend, s.metrics.node.stores = newBackend(s), &s.stores
	s.guard = access.New(access.Config(c.Access), s.config.Logger)
	s.poller = session.NewPoller(s.config.Logger)
	s.metrics.useClock(s.clock)
	s.gate = newGate(s.program.Describe(), s.clock, s.metrics.request)
	s.gate.remedy = s.explainShortage
	s.gate.description.Index = node.GuardIndexes(s.gate.description.Index, s.config.Logger) // an erasure derives attributes
	c.feeds.register(s.metrics.registry, s.gate)
	s.restored = newRestoredGauge(c.feeds)
	s.restore.server, c.connections.refuseChange = s, s.restore.refuseChange
	s.metrics.registry.MustRegister(s.restored, s.restore.gauge())
	s.metrics.ready, s.metrics.pools.hub, s.metrics.polled = s.gate.Ready, &s.hub, s.poller.Connections
	s.metrics.registry.MustRegister(newQueueCollector(s.gate), newViewCollector(s.gate), newSearchCollector(s.gate), newConnectCollector(s.gate, &c.connections.Config), newFilesCollector(s.backend))
	s.hooks, c.connections.door = s.newHooks(), s.doWhenReady
	s.conn = s.gate.newConn()
	s.client = holdfast.NewClient(s.conn)
	if err := s.initServices(); err != nil {
		c.connections.close()
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	s.initTargets()
	return s, nil
}

// newProgram returns the program of the application and the frontends.
func (c Config) newProgram() program.Program {
	if c.App == nil {
		return c.withFrontends(noProgram{restored: c.connections.Restored})
	}
	code := c.App.Program()
	c.configureFeeds(code)
	return c.withFrontends(code)
}

// withKeys replaces the encryption keys of a program, unless its own are nil.
type withKeys struct {
	program.Program
	keys *keyring.Ring
}

// Describe implements program.Program.
func (p withKeys) Describe() program.Description {
	d := p.Program.Describe()
	d.Keys = cmp.Or(p.keys, d.Keys)
	return d
}

// keyCheck returns the check of stored data against the encryption keys of the server.
func (s *Server) keyCheck() host.KeyCheck {
	return recovery.KeyCheck{Keys: s.wrap(s.program).Describe().Keys}
}

// withClient adds the client that holdfast.ClientFrom returns to the contexts of activities.
type withClient struct {
	program.Program
	conn client.Conn
}

// Perform implements program.Program.
func (p withClient) Perform(ctx context.Context, t *msg.TaskRun, heartbeat func(msg.Payload)) *msg.TaskOutcome {
	return p.Program.Perform(client.NewContext(ctx, p.conn), t, heartbeat)
}

// Client returns a client in this process. Its requests wait until recovery has finished, and
// fail with holdfast.ErrUnavailable, without a retry, once a stopping server can no longer answer them.
func (s *Server) Client() *holdfast.Client { return s.client }

// Ready returns a channel that is closed when recovery has finished and the server admits
// requests. A replica admits them before there is a leader; they wait for one. Restored data may
// only serve reads then: see [Server.Held].
func (s *Server) Ready() <-chan struct{} { return s.ready }

// Addr returns the address of the HTTP interface, or an empty string unless Run listens.
func (s *Server) Addr() string {
	if address := s.address.Load(); address != nil {
		return *address
	}
	return ""
}

// Run serves until ctx ends. It then lets running activities finish while it still serves, refuses new
// requests, waits for those in progress, writes a last checkpoint, lets running backups catch up, and closes
// the data, all within Config.ShutdownTimeout. Run returns nil after a complete shutdown.
//
// Errors match those of this package. After ErrPoisoned, end the process and start it again.
// Run can be called once.
func (s *Server) Run(ctx context.Context) error {
	if s.ran.Swap(true) {
		return fmt.Errorf("%w: Run was called before: make another server with New", ErrInvalid)
	}
	defer s.config.connections.close()
	defer s.gate.stop()
	defer s.watchMemory().Close()
	defer s.watchClock()()
	var err error
	if s.stores, err = openStores(&s.config, s.memory, s.wrap(s.program).Describe().Keys); err != nil {
		return errors.Join(err, closeHost(s.config.Host))
	}
	s.config.connections.budget.Store(s.stores.rows.Budget)
	defer func() { _ = s.stores.close() }() // the node has closed each store
	end, err := s.observe()
	if err != nil {
		return errors.Join(fmt.Errorf("%w: %w", ErrInvalid, err), closeHost(s.config.Host))
	}
	defer end()
	defer s.guard.Flush()
	listener, err := s.openPort(ctx)
	if err != nil {
		return errors.Join(err, closeHost(s.config.Host))
	}
	interfaces := s.serveHTTP(listener)
	site, err := s.serveSite(ctx)
	if err != nil {
		return errors.Join(err, interfaces.close(), closeHost(s.config.Host))
	}
	clients, err := s.serveServices(ctx)
	if err != nil {
		return errors.Join(err, site.close(), interfaces.close(), closeHost(s.config.Host))
	}
	err = s.runNode(ctx, interfaces, site, clients)
	s.hub.Swap(nil).Close()
	if closer, ok := s.program.(io.Closer); ok {
		err = errors.Join(err, closer.Close())
	}
	s.poller.Close()
	return errors.Join(err, clients.close(), site.close(), interfaces.close())
}

func listen(ctx context.Context, address string) (net.Listener, error) {
	var config net.ListenConfig
	return config.Listen(ctx, "tcp", address)
}

func closeHost(h host.Host) error {
	if h == nil {
		return nil
	}
	return explain("close the data", h.Close())
}

// runNode opens the data and runs a node until ctx ends or the server fails.
func (s *Server) runNode(ctx context.Context, interfaces, site, clients *interfaces) error {
	began := time.Now()
	n, data, err := s.backend.open(ctx)
	if err != nil {
		if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
			return nil // shutdown during recovery
		}
		return err
	}
	s.metrics.node.watch(n, data.room)
	defer s.logSmallState()()
	defer s.memory.During(runIdleAfter, s.evictIdleRuns)()
	if door, ok := n.Door().(pool.Door); ok { // not that of a replica, or a fake
		s.openFrontends(s.config.Frontends, door, s.config.Logger)
	}
	s.meter.Restart()
	s.gate.open(n.Door())
	close(s.ready)
	s.config.Logger.Info("serving", "address", s.Addr(), "app", s.program.Describe().App,
		"data", data.name, "started_ms", time.Since(began).Milliseconds(), "console", s.consoleURL(),
		"memory_limit_bytes", s.memory.Status().Limit.Bytes, "memory_limit", s.memory.Status().Limit.Source, "state_memory_bytes", s.stores.bytes)
	if s.config.WithoutApp && len(s.config.Frontends) == 0 {
		s.config.Logger.Warn("this server has no application: run the program of an application instead, which includes a server")
	}
	stopLogging := s.logAtStart(ctx)
	if err = s.wait(ctx, n, interfaces, site, clients); err != nil {
		s.gate.explain(func() error { return readiness.WithCause("the server has failed and is shutting down", err) })
	}
	stopLogging()
	stopped := s.shutdown(n, data, err != nil)
	if err != nil {
		return err // errors of the shutdown are consequences of it
	}
	return stopped
}

// wait returns nil when ctx ends, or the error of a node or HTTP server that has failed.
func (s *Server) wait(ctx context.Context, n running, interfaces, site, clients *interfaces) error {
	select {
	case <-ctx.Done():
		return nil
	case err := <-n.Failed():
		return s.backend.explain(err)
	case <-interfaces.ended:
		return explain("serve HTTP", interfaces.err)
	case <-site.ended:
		return explain("serve the site", site.err)
	case <-clients.ended:
		return explain("serve the clients of services", clients.err)
	}
}

// interfaces is the HTTP server of the HTTP interface and the frontends, or that of another port.
type interfaces struct {
	server *http.Server
	ended  chan struct{}
	err    error // result of Serve; set before ended is closed

	upgrader *httpapi.Upgrader // has the connections that have left server; may be nil
	release  func()            // is called after the last request; may be nil
}

// httpGrace is the time for writing the last answers. It is also the time for which a
// shutdown waits for connections without a request.
const httpGrace = time.Second

// publicDoor returns the gate for callers over HTTP, which redacts its replies.
func (s *Server) publicDoor(loopback bool) publicDoor { return s.doorFor(loopback, false) }

// doorFor is publicDoor for callers who may all be visitors.
func (s *Server) doorFor(loopback, visitors bool) publicDoor {
	verbose := loopback && s.config.Access.trustsLoopback()
	if s.config.VerboseErrors != nil {
		verbose = *s.config.VerboseErrors
	}
	config := redact.Config{Door: s.gate, Logger: s.config.Logger, Verbose: verbose, Carried: s.gate.description.Carried, Visitors: visitors}
	return &redacted{s.gate, redact.New(config), verbose}
}

// webConfig returns everything that is served over HTTP. It has no address. With upgrades, the
// caller must close the Upgrader.
func (s *Server) webConfig(loopback, upgrades bool) (_ web.Config, handler *httpapi.Handler, upgrader *httpapi.Upgrader) {
	door := s.publicDoor(loopback)
	api := httpapi.Config{
		Door: door, SQL: s.config.SQL, DescribeNode: s.describeNode(), Version: Version(), Hooks: s.hooks,
		Metrics: s.metrics.handler(), Observe: s.metrics.httpRequest, BodyBytesMax: s.config.BodyBytesMax, Pools: s.pools,
		Demand: s.demand, Connections: &s.config.connections.Config, Now: s.clock.Now, Restore: &s.restore, Memory: s.memoryWatch,
	}
	if parts := s.config.services; parts != nil {
		api.Resume = parts.portOn(door).Resume
	}
	s.backend.configure(&api)
	handler = httpapi.New(api)
	if upgrades {
		upgrader = s.newUpgrader(handler, door)
	}
	return web.Config{
		Handler:  s.withConsole(redact.WithBrief(s.withSubscriptions(s.withDeployments(s.guarded(handler, upgrader), door), door))),
		Screen:   s.onlyDirect(handler, web.CheckDirect),
		Refuse:   s.refuse(handler),
		Hosts:    s.config.Hosts,
		Links:    true,
		ErrorLog: slog.NewLogLogger(s.config.Logger.Handler(), slog.LevelDebug),
	}, handler, upgrader
}

// serveHTTP serves a listener, or nothing for nil.
func (s *Server) serveHTTP(l net.Listener) *interfaces {
	if l == nil {
		return new(interfaces)
	}
	config, _, upgrader := s.webConfig(web.IsLoopback(l.Addr()), !s.config.OnlyHTTP)
	w := serveWeb(l, config)
	w.upgrader = upgrader
	return w
}

func serveWeb(l net.Listener, config web.Config) *interfaces {
	config.Address = l.Addr()
	w := &interfaces{server: web.NewServer(config), ended: make(chan struct{})}
	go func() {
		defer close(w.ended)
		w.err = w.server.Serve(l)
	}()
	return w
}

// close stops the HTTP server and waits for its goroutine.
func (w *interfaces) close() error {
	if w.release != nil {
		defer w.release()
	}
	if w.server == nil {
		return nil
	}
	if w.upgrader != nil {
		defer w.upgrader.Close()
	}
	ctx, cancel := context.WithTimeout(context.Background(), httpGrace)
	defer cancel()
	err := w.server.Shutdown(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		err = w.server.Close() // disconnects clients that do not read their answers
	}
	<-w.ended
	return err
}
