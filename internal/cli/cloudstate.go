package cli

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/base/idle"
	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/base/openfiles"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/base/terminal"
	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/internal/cli/runner"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/gateway"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/spec"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/server"
)

// proxyLine is the command line of the proxy for Cloudstate.
type proxyLine struct {
	proxy    proxy.Config
	gateway  gateway.Config
	access   access.Config
	function launcher.Config
	server   runner.Server
	listen   string
	drain    time.Duration
	level    slog.Level
}

func (c *commands) cloudstate() *cobra.Command {
	var l proxyLine
	run := &cobra.Command{
		Use:   "run [flags] [-- COMMAND...]",
		Short: "Run the proxy of a user function",
		Long: "Run the proxy of a user function, until SIGINT or SIGTERM. The state is in the server at\n" +
			"--server. With --data, that server runs in this process.\n\n" +
			"COMMAND starts the user function, with HOST, PORT and USER_FUNCTION_PORT. When either\n" +
			"exits, so does the other.\n\n" +
			"With --idle, the proxy stops COMMAND while nothing needs it, and starts it for the next\n" +
			"call. Without a COMMAND it only disconnects, holds calls until the user function is back,\n" +
			"and reports them to the server as demand.",
		Example: "  holdfast cloudstate run --data data -- node index.js",
		RunE:    func(cmd *cobra.Command, arguments []string) error { return c.runProxy(cmd.Context(), &l, arguments) },
	}
	l.register(run, c.process.Getenv)
	cmd := &cobra.Command{Use: "cloudstate", Short: "Run user functions that are written for Cloudstate", Args: positional(0),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	cmd.AddCommand(run)
	return cmd
}

func (l *proxyLine) register(cmd *cobra.Command, getenv func(string) string) {
	f, p := cmd.Flags(), &l.proxy
	f.SetInterspersed(false)
	f.AddGoFlagSet(flagSet(l.access.Register))
	function := net.JoinHostPort(cmp.Or(getenv("USER_FUNCTION_HOST"), "127.0.0.1"), cmp.Or(getenv("USER_FUNCTION_PORT"), "8080"))
	f.StringVar(&p.UserFunction, "user-function", function, "`address` of the user function (environment: USER_FUNCTION_HOST, USER_FUNCTION_PORT)")
	f.StringVar(&l.listen, "listen", "127.0.0.1:"+cmp.Or(getenv("HTTP_PORT"), "9000"), "`address` of the public port (environment: HTTP_PORT)")
	f.AddGoFlagSet(flagSet(l.server.Register))
	f.StringVar(&p.App, "app", proxy.AppDefault, "`name` under which proxies share their entities")
	f.BoolVar(&p.ShareEntities, "share-entities", false, "run even if another proxy of the application has a persistence ID of this one under other services")
	f.StringSliceVar(&p.ForwardHeaders, "forward-header", nil, "`names` of headers that entities get as metadata")
	f.BoolVar(&p.RestartOnFailure, "restart-on-failure", false, "load an event-sourced or value entity again after each failed command")
	f.DurationVar(&p.CommandTimeout, "command-timeout", proxy.CommandTimeoutDefault, "time that a command waits for the user function")
	f.DurationVar(&p.PassivateAfter, "passivate-after", proxy.PassivateAfterDefault, "idle time of an entity whose service sets none")
	f.DurationVar(&p.Idle, "idle", 0, "stop the user function after this time without work, until the next; 0: never")
	f.BoolVar(&p.Spread, "spread", false, "share event-sourced and value entities among all proxies of the application; each command is then stored first")
	f.DurationVar(&p.AwayMax, "server-away-limit", time.Minute, "end after this time without a server; 0: never")
	f.DurationVar(&l.drain, "drain", 0, runner.PauseHelp)
	f.IntVar(&p.QueueMax, "queue", proxy.QueueMaxDefault, "`number` of commands in progress for one entity")
	f.BoolVar(&p.NoOverloadControl, "no-overload-control", false, "send side effects and events at once, even to a busy user function; with --data, also applies to the server")
	f.StringSliceVar(&l.gateway.Hosts, "host", nil, "`names` for the public port in addition to localhost")
	f.StringSliceVar(&l.gateway.Origins, "allow-origin", nil, "`origins` of web pages that may call, such as https://shop.example, or *")
	f.Var(spelling.NewLevel(&l.level), "log-level", "`level` of the log: debug, info, warn or error")
}

func (l *proxyLine) check() error {
	for flag, address := range map[string]string{"--user-function": l.proxy.UserFunction, "--listen": l.listen} {
		_, port, _ := net.SplitHostPort(address) // the port is empty after an error
		if _, err := strconv.ParseUint(port, 10, 16); err != nil {
			return usagef("%s is %q, want HOST:PORT with a port up to 65535", flag, address)
		}
	}
	for _, origin := range l.gateway.Origins {
		if u, err := url.Parse(origin); origin != "*" && origin != "null" && (err != nil || u.Host == "" || origin != u.Scheme+"://"+u.Host) {
			return usagef("--allow-origin is %q, want * or an origin without a path, such as https://shop.example", origin)
		}
	}
	for _, name := range l.gateway.Hosts {
		if err := web.ValidHost(name); err != nil {
			return usagef("--host: %v", err)
		}
	}
	if err := l.access.Validate(); err != nil {
		return usagef("%v", err)
	}
	if err := msg.ValidName(l.proxy.App); err != nil {
		return usagef("--app: %v", err)
	}
	if p := l.proxy; p.CommandTimeout <= 0 || p.PassivateAfter <= 0 || p.QueueMax <= 0 || p.AwayMax < 0 {
		return usagef("--command-timeout, --passivate-after and --queue must be above 0, and --server-away-limit at least 0")
	}
	if l.drain < 0 {
		return usagef("--drain is %v, want at least 0", l.drain)
	}
	if l.proxy.Idle != 0 && l.proxy.Idle < idle.Min {
		return usagef("--idle is %v, want at least %v, or 0 for never", l.proxy.Idle, idle.Min)
	}
	return nil
}

func (c *commands) runProxy(ctx context.Context, l *proxyLine, command []string) error {
	if err := l.check(); err != nil {
		return err
	}
	options := &slog.HandlerOptions{Level: l.level}
	if l.proxy.Logger = slog.New(slog.NewTextHandler(c.process.Stderr, options)); c.json {
		l.proxy.Logger = slog.New(slog.NewJSONHandler(c.process.Stderr, options))
	}
	host, port, _ := net.SplitHostPort(l.proxy.UserFunction)
	l.function = launcher.Config{Command: command, Stdout: terminal.Raw(c.process.Stdout), Stderr: terminal.Raw(c.process.Stderr), WholeGroup: true,
		Environment: []string{"HOST=" + host, "PORT=" + port, "USER_FUNCTION_PORT=" + port}}
	l.proxy.Login = c.login
	l.server.Address, l.server.Options, l.server.Guard, l.server.Logger = c.server, c.process.Options, l.access, l.proxy.Logger
	l.server.NoOverloadControl = l.proxy.NoOverloadControl
	code, err := l.server.With(ctx, l.serve)
	if err == nil && code != 0 {
		return fmt.Errorf("the user function has ended with exit code %d", code)
	}
	return err
}

// serve runs the proxy and its port. It returns the exit code of a user function that ends first.
func (l *proxyLine) serve(ctx context.Context, to runner.Access) (code int, err error) {
	listener, err := net.Listen("tcp", l.listen)
	if err != nil {
		return 0, fmt.Errorf("open the public port: %w: choose another with --listen", err)
	}
	guard := access.New(l.access, l.proxy.Logger)
	defer guard.Flush()
	if listener, err = guard.Secure(openfiles.Guard(listener, l.proxy.Logger)); err != nil {
		return 0, usagef("%v", err)
	}
	if l.access.HasLogin() {
		l.gateway.Guard = guard
	}
	var port *gateway.Gateway
	l.proxy.Server, l.proxy.Local = to.Address, to.Proxies
	l.proxy.Version, l.proxy.Discovered = server.Version(), func(s *spec.Spec) { port.SetSpec(s) }
	if len(l.function.Command) > 0 && l.proxy.Idle > 0 {
		l.proxy.Gate = idle.NewGate()
	}
	p, logger := proxy.New(l.proxy), l.proxy.Logger
	if l.proxy.Idle > 0 {
		l.gateway.Wake = p.Wake
	}
	l.gateway.Backend, l.gateway.Listener, l.gateway.Logger, l.gateway.DiscoveryWait = p, listener, logger, l.proxy.CommandTimeout
	port = gateway.New(l.gateway)
	ctx, cancel := context.WithCancel(ctx)
	served := make(chan error, 1)
	go func() {
		served <- port.Serve()
		cancel()
	}()
	defer context.AfterFunc(ctx, p.Dismiss)()
	drain := func(ctx context.Context) {
		port.Shutdown(ctx)
		p.Drain(ctx)
	}
	exited := func() {
		if ctx.Err() == nil { // the user function has ended by itself
			p.FunctionEnded()
		}
	}
	code, err = runner.Run(ctx, runner.Config{Worker: p, Server: to.Address, Logger: logger, Application: l.function, Drain: drain, Exited: exited, Ready: func() {
		logger.Info("proxy is serving", "listen", listener.Addr().String(), "user_function", l.proxy.UserFunction, "server", to.Address)
	}, Idle: l.proxy.Idle, Gate: l.proxy.Gate, Stopping: p.Release, Pause: l.drain, Address: l.proxy.UserFunction})
	if ctx.Err() != nil {
		code = 0
	}
	cancel()
	l.closePort(ctx, port)
	return code, cmp.Or(err, <-served)
}

// answerMax bounds the time in which calls get their errors after a start that has failed.
const answerMax = time.Second

// closePort closes the port. With --idle, calls may have waited for a start, and get their errors first.
func (l *proxyLine) closePort(ended context.Context, port *gateway.Gateway) {
	if l.proxy.Gate == nil {
		port.Shutdown(ended)
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ended), answerMax)
	defer cancel()
	port.Shutdown(ctx)
}
