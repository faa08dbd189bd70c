package sidecar

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/base/idle"
	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/base/openfiles"
	"github.com/holdfast-io/holdfast/internal/base/readiness"
	"github.com/holdfast-io/holdfast/internal/frontend/remote/backlog"
	"github.com/holdfast-io/holdfast/internal/frontend/remote/worker"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/node/session"
)

// Config configures a Sidecar.
type Config struct {
	App             string
	Service         string   // that the application offers; empty: none
	Types           []string // of actors that the application offers
	Server          string   // host:port; for a cluster, of one or more nodes, separated by commas
	Listen          string   // host:port of the REST interface; port 0 takes a free one
	Hosts           []string // names of the REST interface, beside localhost
	Application     string   // host:port where the application listens
	H2C             bool     // call the application with HTTP/2
	Cancel          bool     // do not start calls from outside after this process has ended
	BusyTimeout     time.Duration
	StartWithin     time.Duration
	CollectInterval time.Duration // 0: actors are never deactivated, and so do not move for load
	AwayMax         time.Duration // bound for the absence of the server; 0: none
	SilenceMax      time.Duration // without any answer of the application, after which AlivePath fails; 0: none
	StopTime        time.Duration // for the callbacks in progress when the application asks for a shutdown, or closes its port; 0: StopTimeDefault
	BodyBytesMax    int64         // of a request; 0: worker.RecordBytesMax, and for state what the server allows
	Logger          *slog.Logger
	Exited          <-chan struct{} // closed when the application has ended; nil: this process does not run it
	Gate            *idle.Gate      // closes while the application is idle: see Stopping; nil: it always runs
	Detached        bool            // the application ends and starts without this process, so a new session follows one that has ended
	Probes          bool            // serve StartedPath and AlivePath
	TrustClosed     bool            // the code of a callback has ended when its connection closes
	OpenMetrics     bool            // other hosts need no login for /metrics

	NoOverloadControl bool // send a backlog at once, however busy the application is

	Login  login.Login   // at the server
	Local  http.Handler  // see session.ClientConfig
	Access access.Config // of other hosts to the REST interface
}

// process has the parts of a Sidecar that outlast a session.
type process struct {
	config    Config
	current   atomic.Pointer[Sidecar] // has the latest session
	web       *http.Server
	listener  net.Listener
	guard     *access.Guard
	shared    *sharedWires // with HTTP/2; nil: use wires
	wires     wires
	base      string // of the application
	probe     readiness.Probe
	metrics   *metrics
	shutdown  chan struct{} // closed when the application asks for a shutdown
	once      sync.Once
	connected chan struct{} // closed at the first connection of any session
	connects  sync.Once
	doomed    chan struct{} // see Doomed
	doom      sync.Once
	doomCause error // the result of Run once doomed is closed

	leftovers       sync.Map                   // a *staleInstance by remote.Target; at most one for each instance in the application
	departing       sync.Map                   // the leftovers of an application that has closed its port, until the next one starts
	sdk             atomic.Pointer[sdk]        // nil: not known yet
	paged           atomic.Pointer[healthPage] // see identify
	known           atomic.Bool                // the application has no instance from before this process
	spoken          atomic.Bool                // see ownListener
	started, probed atomic.Bool                // StartedPath and AlivePath were asked for
	fenceEnd        atomic.Pointer[time.Time]  // see isFenced; nil: there is no fence
	spoiled         atomic.Bool                // see spoil
	draining        atomic.Bool                // see Drain
	responds        atomic.Bool                // the last request to the application was neither refused nor broken off
	greeted         atomic.Bool                // the application has answered a question of reach since its port opened
	opened          atomic.Bool                // the application has accepted a connection since its start
	confirmed       atomic.Bool                // it has answered a question for an actor type
	deployed        atomic.Bool                // since its start, it has given an answer that showsDeployment
	askedEarly      atomic.Bool                // its health was a page for unknown paths before that: see identifyDeployed
	avoidsH2C       atomic.Pointer[bool]       // see exchangeH2C; nil: not known
	held            atomic.Bool                // the last result of holdsConnection
	awaited         atomic.Bool                // the log says that callbacks wait, and none was answered since
	gateway         atomic.Bool                // the last answer may have been a proxy's: see checkGateway
	stops           atomic.Int64               // calls of Stopped
	signs           atomic.Int64               // liveness probes and closed ports; a startup probe after one is that of a later process
	restarted       atomic.Int64               // signs at the last startup probe
	unanswered      atomic.Int64               // callbacks that wait for the end of the application
}

// Sidecar serves one application. It is safe for concurrent use.
type Sidecar struct {
	*process
	name      string
	client    *worker.Worker
	handler   http.Handler
	stale     chan struct{} // closed when another process may have taken over actors
	staled    sync.Once
	rest      rest
	startup   startup
	window    *backlog.Window // see awaitPlace
	callbacks atomic.Int64    // in progress
	pending   atomic.Int64    // those whose connection is open: see unanswered.look
	withdrawn atomic.Bool     // the session offers nothing, because the application is away
	lingers   atomic.Bool     // the session offers nothing, and only waits for its callbacks: see stopAttempts
	outlasts  atomic.Bool     // the session only waits for the end of its command: see outlastCommand
	crashed   atomic.Bool     // the session ends because the application has: see unanswered.look
	asking    atomic.Bool     // the last request for the application's health has no answer
	silence   atomic.Int64    // nanoseconds since then, or since a later answer to any request

	mu       sync.Mutex
	attempts map[string]*attempt // in progress, by request
	actors   map[string]*actor   // by key
	recent   map[string]*recent  // by key of the actor
	promised map[string]*attempt // by name of a promise that the attempt has not sent yet

	dismissed bool // no more attempts start
}

var _ worker.Application = (*Sidecar)(nil)

// New returns a Sidecar that listens. It does nothing else before Run.
func New(c Config) (*Sidecar, error) {
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	var config net.ListenConfig
	listener, err := config.Listen(context.Background(), "tcp", c.Listen)
	if err != nil {
		return nil, err
	}
	p := &process{config: c, listener: openfiles.Guard(listener, c.Logger), base: "http://" + c.Application, metrics: newMetrics(), shutdown: make(chan struct{}), connected: make(chan struct{})}
	p.doomed = make(chan struct{})
	p.doomCause = errKilled
	p.known.Store(!c.Detached)
	s := p.newSession()
	if err := s.secure(); err != nil {
		return nil, err
	}
	s.wires.address = c.Application
	s.wires.pauseMin = nodePauseMin
	s.wires.crowded = func() bool { return s.knownSDK() == sdkNode && s.current.Load().window.IsCrowded() }
	if c.H2C {
		s.shared = newSharedWires(c.Application)
	}
	s.listener = ownListener{s.listener, c.Access.Insecure, &p.spoken}
	s.web = s.newServer()
	spareLasting(s.web)
	return s, nil
}

// newSession returns a Sidecar without actors, which gets all later requests.
func (p *process) newSession() *Sidecar {
	s := &Sidecar{
		process: p, name: "node-" + random(), stale: make(chan struct{}),
		attempts: map[string]*attempt{}, actors: map[string]*actor{}, recent: map[string]*recent{}, promised: map[string]*attempt{},
	}
	c := &p.config
	s.client = worker.New(worker.Config{Server: c.Server, Login: c.Login, Local: c.Local, Application: s, Logger: c.Logger, AwayMax: c.AwayMax,
		AwayIsError: true, OnlyCalls: len(c.Types) == 0 && c.Service == ""})
	s.handler = s.routes()
	s.window = s.newWindow()
	if last := p.current.Load(); last != nil {
		s.withdrawn.Store(last.crashed.Load()) // suspects that waited here for the application would start together
	}
	p.current.Store(s)
	return s
}

// random returns a unique text.
func random() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	h := hex.EncodeToString(b[:])
	return h[:8] + "-" + h[8:12] + "-" + h[12:16] + "-" + h[16:20] + "-" + h[20:]
}

// Port returns the port of the REST interface.
func (s *Sidecar) Port() int { return s.listener.Addr().(*net.TCPAddr).Port }

// Connected returns a channel that is closed when there has been a connection to the
// server.
func (s *Sidecar) Connected() <-chan struct{} { return s.connected }

// Failure returns why the last connection to a server broke or was not made, or nil.
func (s *Sidecar) Failure() error { return s.current.Load().client.Failure() }

// ErrStale is the error of Run when the application must end because another process
// does its work.
var ErrStale = session.ErrExpired

// Run serves until ctx ends, the application asks for a shutdown, or the session
// fails for good. It does not end the application.
func (s *Sidecar) Run(ctx context.Context) error {
	if s.config.Probes && s.listens(ctx) {
		s.extendFence()
	}
	broken := make(chan error, 1)
	go func() {
		if err := s.web.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
			broken <- err
		}
	}()
	err := s.runSession(ctx, broken)
	for s.config.Detached && endsSession(err) {
		s.config.Logger.Error("the session has ended: another begins when the application has ended its methods", "error", err)
		if !s.current.Load().retire(ctx) {
			break
		}
		err = s.newSession().runSession(ctx, broken)
	}
	grace, stop := context.WithTimeout(context.Background(), time.Second)
	defer stop()
	if s.web.Shutdown(grace) != nil {
		_ = s.web.Close()
	}
	s.closeIdle()
	s.guard.Flush()
	if err == nil && isClosed(s.doomed) {
		return s.doomCause
	}
	return err
}

// runSession returns when the session has ended, also for an error of the port.
func (s *Sidecar) runSession(ctx context.Context, broken <-chan error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended, left := make(chan error, 1), make(chan struct{})
	go func() {
		defer close(left)
		ended <- s.client.Run(ctx)
	}()
	go s.tend(ctx)
	go func() {
		defer s.wake(ctx)() // an application is not idle before it listens
		s.checkTypes(ctx)   // waits until the application answers
		if s.config.CollectInterval > 0 {
			s.allowBalance()
		}
	}()
	go s.collect(ctx)
	var err error
	select {
	case <-ctx.Done():
	case <-s.shutdown:
	case <-s.stale:
		err = s.whyEnded()
		s.outlastCommand(ctx)
	case err = <-ended:
	case err = <-broken:
		s.outlastCommand(ctx)
	}
	cancel() // ends the session
	s.window.Close()
	select {
	case <-left: // without its Goodbye, the actors of the process would wait for its lease
	case <-time.After(time.Second):
	}
	return err
}

// whyEnded returns why the sidecar has ended its session.
func (s *Sidecar) whyEnded() error {
	switch {
	case s.crashed.Load():
		return errCrashed
	case s.spoiled.Load() && !s.config.Detached:
		return errSpoiled
	}
	return ErrStale
}

// Hello implements worker.Application.
func (s *Sidecar) Hello() *remote.Hello {
	h := &remote.Hello{Session: s.name, App: s.config.App, Types: s.config.Types, Port: uint32(s.Port()), Discards: true}
	if s.withdrawn.Load() || s.lingers.Load() {
		h.Types = nil
	} else if s.config.Service != "" {
		h.Services = []string{s.config.Service}
	}
	return h
}

// Actors implements worker.Application.
func (s *Sidecar) Actors(chosen func(token uint64) bool) (found []remote.Target) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range s.actors {
		if chosen(a.token) {
			found = append(found, a.target)
		}
	}
	return found
}

// Start implements worker.Application.
func (s *Sidecar) Start(a *remote.Assignment) { go s.newAttempt(a).run() }

// Durable implements worker.Application.
func (s *Sidecar) Durable(i *remote.Invocation) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forgetEnded(i)
}

// Expired implements worker.Application.
func (s *Sidecar) Expired(running bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if running || len(s.actors) > 0 {
		s.Superseded("all requests")
	}
}

// Superseded implements worker.Application. It ends the session, and the process unless the
// application is detached: that has no other way to learn that it must stop.
func (s *Sidecar) Superseded(request string) {
	s.config.Logger.Error("another process has taken over actors of this one", "request", request)
	s.staled.Do(func() { close(s.stale) })
}

// complete ends an attempt.
func (s *Sidecar) complete(a *attempt, c *remote.Completion) {
	s.mu.Lock()
	delete(s.attempts, a.Invocation.Request)
	s.mu.Unlock()
	s.refuseExcess(a, c)
	s.client.Complete(&a.Assignment, c)
}

// refuseExcess replaces a completion that is too large with an error for the caller, and reports whether it did.
func (s *Sidecar) refuseExcess(a *attempt, c *remote.Completion) bool {
	excess := s.client.Excess(c)
	if excess == "" || c.Lost != "" {
		return false
	}
	s.logExcess(a.Invocation.Target, excess)
	*c = remote.Completion{Result: remote.Failed(http.StatusRequestEntityTooLarge, "%s", excess)}
	return true
}

// collect forgets old completions, and deactivates idle actors.
func (s *Sidecar) collect(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	last := time.Now()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		now := time.Now()
		s.client.Forget(now)
		s.forgetRecent(now)
		if every := s.config.CollectInterval; every > 0 && now.Sub(last) >= every {
			last = now
			s.collectActors(ctx, now.Add(-every))
		}
	}
}

// logExcess logs a refusal for size. Applications may ignore the status, and kar-sdk hides it from the caller.
func (s *Sidecar) logExcess(t remote.Target, reason string) {
	s.config.Logger.Error("a size limit is exceeded", "target", t.String(), "reason", reason)
}

func (s *Sidecar) errorf(format string, args ...any) {
	s.config.Logger.Error(fmt.Sprintf(format, args...))
}
