package proxy

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/holdfast-io/holdfast/internal/base/idle"
	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/spec"
	"github.com/holdfast-io/holdfast/internal/frontend/remote/worker"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// HeaderCaller has the name of the client that has logged in. Entities always get it as metadata.
const HeaderCaller = "Holdfast-Caller"

// Config configures a Proxy. Server and UserFunction are required.
type Config struct {
	App              string // proxies with the same name share their entities; empty: AppDefault
	Server           string // host:port; for a cluster, of one or more nodes, separated by commas
	Login            login.Login
	Local            http.Handler  // see session.ClientConfig
	UserFunction     string        // host:port
	Version          string        // of this program
	ForwardHeaders   []string      // names of the headers that entities get as metadata; actions get all
	RestartOnFailure bool          // treat each failure of a command as one with restart
	CommandTimeout   time.Duration // bound for the wait for the user function, and for its reply; 0: CommandTimeoutDefault
	PassivateAfter   time.Duration // for entities without a strategy of their own; 0: PassivateAfterDefault
	AwayMax          time.Duration // bound for the absence of the server; 0: none
	QueueMax         int           // commands in progress for one entity or one service of actions; 0: QueueMaxDefault
	Logger           *slog.Logger
	Discovered       func(*spec.Spec) // called with each new spec; may be nil

	NoOverloadControl bool // send a backlog at once, however busy the user function is
	Spread            bool // share the commands of clients with the other proxies: see spread.go
	ShareEntities     bool // run beside a proxy that has a persistence id of this one under other services

	Idle time.Duration // time without commands after which the proxy releases the user function; 0: never
	// Gate is for a caller that stops the user function after Idle. It closes the gate, calls Release, and opens
	// the gate at the next start. Nil: the user function runs elsewhere, and follows the demand at the server.
	Gate *idle.Gate
}

// The defaults of Config. The times are those of Cloudstate.
const (
	AppDefault            = "default"
	CommandTimeoutDefault = time.Minute
	PassivateAfterDefault = 30 * time.Second
	QueueMaxDefault       = 1000 // an entity needs about a second for as many commands
)

func (c Config) withDefaults() Config {
	c.App, c.Logger = cmp.Or(c.App, AppDefault), cmp.Or(c.Logger, slog.Default())
	c.CommandTimeout = cmp.Or(c.CommandTimeout, CommandTimeoutDefault)
	c.PassivateAfter = cmp.Or(c.PassivateAfter, PassivateAfterDefault)
	c.QueueMax = cmp.Or(c.QueueMax, QueueMaxDefault)
	c.ForwardHeaders = strings.Fields(strings.ToLower(strings.Join(c.ForwardHeaders, " ") + " " + HeaderCaller))
	return c
}

// Proxy serves one user function. It is safe for concurrent use.
type Proxy struct {
	config  Config
	name    string // of the session
	worker  *worker.Worker
	metrics *metrics
	life    context.Context // ends with Run
	end     context.CancelCauseFunc
	tasks   sync.WaitGroup
	latest  atomic.Pointer[function] // never nil; it may have ended
	gate    *idle.Gate               // nil without Config.Idle
	polling atomic.Int64             // replicas that look for changes

	attempts atomic.Int64  // queued commands in progress
	draining atomic.Bool   // no more of them start
	gone     chan struct{} // closed by FunctionEnded
	suspect  chan struct{} // full during the turn of a suspect

	reviewing sync.Mutex // held by reviewOffers, before mu
	reviewed  time.Time  // when the last review began

	mu        sync.Mutex
	entities  map[entityKey]*entity
	placed    map[remote.Target]*entity // the entities that have a placement
	load      load                      // the sum of shareOf for all entities
	offers    []string                  // services whose queued commands the proxy takes
	withdrawn []string                  // offers that it leaves to other proxies for now: see withdraw.go
	claims    []claim                   // see claim.go
	absence   error                     // why there is no user function
}

// New returns a Proxy, which does nothing before Run.
func New(c Config) *Proxy {
	c = c.withDefaults()
	p := &Proxy{config: c, name: "proxy-" + rand.Text(), metrics: newMetrics(), entities: map[entityKey]*entity{}, absence: errors.New("the proxy is starting")}
	p.life, p.end = context.WithCancelCause(context.Background())
	p.placed = map[remote.Target]*entity{}
	p.gone, p.suspect = make(chan struct{}), make(chan struct{}, 1)
	if c.Idle > 0 {
		p.gate = cmp.Or(c.Gate, idle.NewGate())
		p.metrics.addStarts(func() bool { return p.latest.Load().isAlive() })
	}
	p.worker = worker.New(worker.Config{Application: application{p}, Server: c.Server, Login: c.Login, Local: c.Local, Path: cloudstate.SessionPath, Overlaps: true, Logger: c.Logger, AwayMax: c.AwayMax})
	if c.Spread {
		p.worker.Balance()
	}
	p.latest.Store(&function{replaced: make(chan struct{})})
	return p
}

var errStopped = status.Error(codes.Unavailable, "the proxy has stopped: the command may have run")

// Run serves until ctx ends. It returns an error if the session fails for good, or if the first
// discovery has an invalid result.
func (p *Proxy) Run(ctx context.Context) error {
	if err := msg.ValidName(p.config.App); err != nil {
		p.end(fmt.Errorf("invalid name of the application: %w", err))
	}
	defer context.AfterFunc(ctx, func() { p.end(nil) })()
	p.spawn(func() { p.end(p.worker.Run(p.life)) })
	keep := p.keepFunction
	if p.gate != nil {
		keep = p.keepOnDemand
	}
	p.spawn(func() { p.end(keep()) })
	if p.config.Spread {
		p.spawn(p.keepReviewing)
	}
	for retry.Sleep(p.life, time.Second) {
		p.worker.Forget(time.Now())
	}
	p.mu.Lock() // spawn starts nothing after this
	for _, e := range p.entities {
		e.idle.Stop()
	}
	p.mu.Unlock()
	p.tasks.Wait()
	if ctx.Err() != nil {
		return nil
	}
	return context.Cause(p.life)
}

// spawn starts a goroutine for which Run waits, unless the proxy has stopped.
func (p *Proxy) spawn(run func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.life.Err() == nil {
		p.tasks.Go(run)
	}
}

// Connected returns a channel that is closed at the first connection to the server.
func (p *Proxy) Connected() <-chan struct{} { return p.worker.Connected() }

// Failure returns why the last connection to a server broke or was not made, or nil.
func (p *Proxy) Failure() error { return p.worker.Failure() }

// Spec returns the result of the last discovery, or nil before the first.
func (p *Proxy) Spec() *spec.Spec { return p.latest.Load().spec }
