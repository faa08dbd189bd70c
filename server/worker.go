package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/excerpt"
	"github.com/holdfast-io/holdfast/internal/base/heap"
	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/base/readiness"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/pools"
	"github.com/holdfast-io/holdfast/internal/node/pools/live"
	"github.com/holdfast-io/holdfast/internal/node/session"
	"github.com/holdfast-io/holdfast/internal/program"
)

// SlotsDefault is the default of WorkConfig.Slots.
const SlotsDefault = 16

// WorkConfig configures a worker. It needs App and Pool.
type WorkConfig struct {
	// App is the application of the server, in any version.
	App *holdfast.App
	// Pool is the pool whose activities the worker runs, or a place in it as "pool/place"; see holdfast.Pool.
	Pool string
	// Slots is the number of attempts that run at the same time; default 16, at most 10,000.
	Slots int
	// NoOverloadControl lets attempts fill all slots, however busy the processors are.
	NoOverloadControl bool

	// Server is the address or URL of the server; default 127.0.0.1:7070. For replicas or a cluster it
	// has several, with commas. A worker connects to each node of a cluster.
	Server string
	// Token returns the token for a connection. It needs the role worker.
	Token func(context.Context) (string, error)
	// TLS has the authorities of the server's certificate, and the certificate of the worker.
	TLS *tls.Config

	// ShutdownTimeout is the time for which attempts may finish when the worker drains; default 30 seconds.
	ShutdownTimeout time.Duration
	// Listen is the address of /healthz, /readyz and /metrics, which need no login; default none.
	Listen string
	// Logger gets messages for operators; default slog.Default().
	Logger *slog.Logger
}

func (c *WorkConfig) setDefaults() {
	c.Slots = cmp.Or(c.Slots, SlotsDefault)
	c.Server = cmp.Or(c.Server, ListenDefault)
	c.ShutdownTimeout = cmp.Or(c.ShutdownTimeout, ShutdownTimeoutDefault)
	c.Logger = cmp.Or(c.Logger, slog.Default())
}

// Validate returns an error with all mistakes in the configuration and in the application.
func (c *WorkConfig) Validate() error {
	if c.App == nil {
		return errors.New("WorkConfig.App is nil: create one with holdfast.NewApp")
	}
	mistakes := []error{c.App.Validate(), checkPool(c.App, "WorkConfig.Pool", msg.PoolOf(c.Pool))}
	mistake := func(ok bool, format string, args ...any) {
		if !ok {
			mistakes = append(mistakes, fmt.Errorf(format, args...))
		}
	}

	mistake(!msg.IsPlace(c.Pool) || msg.ValidPool(c.Pool) == nil,
		"WorkConfig.Pool (--pool) is %.160q: a place consists of A-Z a-z 0-9 _ - . and has, with its pool, at most %d bytes", c.Pool, msg.NameBytesMax)
	mistake(c.Slots >= 0 && c.Slots <= live.SlotsMax, "WorkConfig.Slots (--slots) is %d: it must be from 1 to %d", c.Slots, live.SlotsMax)
	mistake(c.ShutdownTimeout >= 0, "WorkConfig.ShutdownTimeout (--shutdown-timeout) is %v: it must not be negative", c.ShutdownTimeout)
	mistake(c.Listen == "" || c.Listen == ListenOff || isAddress(c.Listen), "WorkConfig.Listen (--listen) is %q: it must be host:port", c.Listen)
	mistake(c.Server == "" || session.IsServer(c.Server),
		"WorkConfig.Server (--server) is %.200q: it must be host:port or a URL, or several with commas", c.Server)
	return errors.Join(mistakes...)
}

// Work runs the activities of a pool for a server, until ctx ends. It then takes no more attempts, lets
// the others finish for up to ShutdownTimeout, ends their contexts, and returns nil. While the server
// cannot be reached, Work waits for it. Of the options, those for traces and Config.Registerer count.
//
// An invalid configuration is [ErrInvalid]. Work also returns an error if the server refuses the worker,
// or if an activity does not return after its lease has expired. End the process when Work has
// returned: the server then repeats the attempts that ignore their contexts, under the same numbers.
func Work(ctx context.Context, c WorkConfig, options ...Option) error {
	if err := c.Validate(); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	c.setDefaults()

	shared := Config{Logger: c.Logger}
	code := c.App.Program()
	registry := prometheus.NewRegistry()
	for _, option := range options {
		option(&shared)
	}
	traced, end, err := shared.observe(registry, code.Describe())
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if traced != nil {
		code = traced(code)
	}

	runner := live.NewRunner(live.RunnerConfig{
		Session: session.ClientConfig{Server: c.Server, Login: login.Login{Token: c.Token, TLS: c.TLS}, Logger: c.Logger},
		Program: code, WithClient: func(conn client.Conn) program.Program { return withClient{code, conn} },
		Name: workerName(), Pool: c.Pool, Slots: c.Slots, DrainMax: c.ShutdownTimeout, Scheduler: schedulerUnless(c.NoOverloadControl),
	})
	registry.MustRegister(workerCollector{newNodeCollector(), runner})
	interfaces, err := c.serveHealth(ctx, runner, registry)
	if err != nil {
		end()
		return err
	}

	unfinished, err := runner.Run(ctx)
	if err == nil {
		c.Logger.Info("stopped")
	}

	closed := make(chan error, 1)
	go func() {
		err := interfaces.close()
		end()
		closed <- err
	}()

	var late <-chan time.Time
	switch {
	case errors.Is(err, pools.ErrLeaseExpired):
		// The server will soon repeat the attempt, so the process must end without waiting for spans or requests.
		return err
	case unfinished:
		late = time.After(hastyCloseMax)
	}
	select {
	case closeErr := <-closed:
		return errors.Join(err, closeErr)
	case <-late:
		return err
	}
}

// hastyCloseMax bounds the wait for spans and requests while functions still run: half of the second that
// the server allows for the exit of the process.
const hastyCloseMax = 500 * time.Millisecond

// workerName returns a name that no other process has, and by which an operator finds this one.
func workerName() string {
	machine, _ := os.Hostname() // the random part is enough
	return fmt.Sprintf("%.64s-%d-%s", machine, os.Getpid(), strings.ToLower(rand.Text()[:8]))
}

func (c *WorkConfig) serveHealth(ctx context.Context, runner *live.Runner, registry *prometheus.Registry) (*interfaces, error) {
	if c.Listen == "" || c.Listen == ListenOff {
		return new(interfaces), nil
	}
	l, err := listen(ctx, c.Listen)
	if err != nil {
		return nil, explain("", err)
	}
	c.Logger.Info("serving health and metrics", "address", l.Addr().String())

	paths := http.NewServeMux()
	paths.Handle("GET /metrics", metricsHandler(registry))
	paths.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	paths.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		if err := readiness.Public(runner.Ready()); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	})
	return serveWeb(l, web.Config{Handler: paths, Refuse: refusePlainly, ErrorLog: slog.NewLogLogger(c.Logger.Handler(), slog.LevelDebug)}), nil
}

// workerCollector has the metrics of activities that a node has for its own.
type workerCollector struct {
	rows   *nodeCollector
	runner *live.Runner
}

// Describe implements prometheus.Collector.
func (c workerCollector) Describe(to chan<- *prometheus.Desc) {
	for _, row := range c.rows.activities {
		to <- row.desc
	}
}

// Collect implements prometheus.Collector.
func (c workerCollector) Collect(to chan<- prometheus.Metric) {
	c.rows.collectActivities(new(c.runner.Stats()), to)
}

// Register adds the flags of the command work to a set, without those of the login and the log. They refuse an empty value.
func (c *WorkConfig) Register(set *flag.FlagSet) {
	defer spelling.RefuseEmpty(set, spelling.Names(set)...)
	defer spelling.Flags(set)
	set.StringVar(&c.Server, "server", ListenDefault, "`address` of the server, or comma-separated addresses of replicas or nodes (environment: HOLDFAST_SERVER)")
	set.StringVar(&c.Pool, "pool", "", "`name` of the pool whose activities this process runs, or POOL/PLACE to serve a place in it too")
	set.IntVar(&c.Slots, "slots", SlotsDefault, "`number` of attempts that run at the same time")
	set.BoolFunc("no-overload-control", "hold back no attempt while the processors are busy", func(text string) (err error) {
		c.NoOverloadControl, err = spelling.Bool(text)
		return err
	})
	set.DurationVar(&c.ShutdownTimeout, "shutdown-timeout", ShutdownTimeoutDefault, "`time` that attempts get to finish after SIGINT or SIGTERM")
	set.StringVar(&c.Listen, "listen", "", "`address` of /healthz, /readyz and /metrics, without authentication (default none)")
}

const workUsage = "work --pool POOL[/PLACE] [--server ADDRESS] [flags]"

// runWork runs the command work, and returns its exit code.
func runWork(ctx context.Context, app *holdfast.App, name string, arguments []string, stdout, stderr io.Writer, options ...Option) (code int) {
	c := WorkConfig{App: app}
	log := CommandLine{}
	credentials := login.Flags{}
	set := flag.NewFlagSet(name, flag.ContinueOnError)
	set.SetOutput(io.Discard)
	c.Register(set)
	c.Server = cmp.Or(os.Getenv("HOLDFAST_SERVER"), c.Server)
	credentials.Register(set)
	log.registerLog(set)
	spelling.RefuseEmpty(set)
	var own Config
	own.applyOptions(options)
	if err := own.addOwnFlags(set); err != nil {
		return exitCode(stderr, name, err)
	}

	err := set.Parse(arguments)
	switch {
	case errors.Is(err, flag.ErrHelp):
		printWorkHelp(stdout, set, &own)
		return 0
	case err == nil && set.NArg() > 0:
		err = fmt.Errorf("%q is not a flag", set.Arg(0))
	case err == nil && c.Slots == 0:
		err = fmt.Errorf("--slots is 0: it must be from 1 to %d", live.SlotsMax)
	case err == nil:
		err = own.checkOwnFlags()
	}
	var l login.Login
	if err == nil {
		l, err = credentials.Login(os.Getenv)
	}
	if err != nil {
		fmt.Fprintf(stderr, "%s: %s; %[1]s work --help lists the flags\n", name, excerpt.Of(err.Error()))
		return 2
	}

	if c.Logger, err = newLogger(stderr, log.LogFormat, log.LogLevel); err != nil {
		return exitCode(stderr, name, err)
	}
	slog.SetDefault(c.Logger)
	heap.Keep()
	c.Token = l.Token
	c.TLS = l.TLS
	c.ShutdownTimeout = cmp.Or(c.ShutdownTimeout, time.Nanosecond) // the flag's 0 is no wait
	return exitCode(stderr, name, untilSignal(ctx, func(ctx context.Context) error { return Work(ctx, c, options...) }))
}
