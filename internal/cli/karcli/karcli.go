package karcli

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/base/excerpt"
	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/base/terminal"
	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/internal/cli/runner"
	"github.com/holdfast-io/holdfast/server"
)

// Process has the arguments, the environment and the output of a command line.
type Process struct {
	Arguments []string // after "kar"
	Getenv    func(name string) string
	Stdout    io.Writer
	Stderr    io.Writer
	Options   []server.Option // of a server in this process
}

// Arguments returns the arguments of KAR's command line from those of a process, which begin
// with the name of its program. It returns false if the program is not called kar and the
// first argument is not "kar".
func Arguments(arguments []string) (rest []string, ok bool) {
	switch {
	case len(arguments) == 0:
		return nil, false
	case filepath.Base(arguments[0]) == "kar":
		return arguments[1:], true
	case len(arguments) > 1 && arguments[1] == "kar":
		return arguments[2:], true
	}
	return nil, false
}

// Exit codes.
const (
	exitFailed = 1
	exitUsage  = 2
)

// settings has the values of the flags of a command.
type settings struct {
	process Process
	set     *flag.FlagSet
	ignored map[string]bool

	credentials login.Flags
	login       login.Login
	access      access.Config
	own         runner.Server

	server, app, service, actors         string
	verbosity, hostname                  string
	hosts                                web.Hosts
	appPort, runtimePort                 int
	kubernetes, h2c, sidecarMode, cancel bool
	noOverloadControl                    bool
	busy, missing, collect, retryLimit   time.Duration
	probes, openMetrics, trustClosed     bool
	away, silence, idle, drain, stopTime time.Duration
	subject, kind, id, output            string
	memoryResident                       bool
	contentType                          string
}

// command is a command of the command line.
type command struct {
	name, arguments, summary string
	flags                    func(s *settings)
	run                      func(ctx context.Context, s *settings) int
	needsApp                 bool
}

func commands() []command {
	return []command{
		{"run", "[OPTIONS] [-- COMMAND...]", "run an application with its sidecar, or only the sidecar", runFlags, run, true},
		{"get", "[OPTIONS]", "print the actors of an application, their state, or its processes", getFlags, get, true},
		{"invoke", "[OPTIONS] TYPE ID METHOD [ARGUMENTS...]", "call a method of an actor", timeFlags, invoke, true},
		{"rest", "[OPTIONS] METHOD SERVICE PATH [BODY]", "call a service", restFlags, rest, true},
		{"quarantine", "[OPTIONS] [list|release REQUEST|drop REQUEST]", "list, release or drop invocations that have crashed their process too often", nil, quarantine, true},
		{"purge", "[OPTIONS]", "delete everything of an application", nil, purge, true},
		{"drain", "[OPTIONS]", "delete the waiting invocations and the subscriptions of an application, and keep its state", nil, drain, true},
		{"install", "FILE", "copy this program to a file with the name kar, which then is KAR's command line", nil, install, false},
		{"version", "", "print the version", nil, version, false},
	}
}

// Run runs a command and returns the exit code.
func Run(ctx context.Context, p Process) (code int) {
	p.Stdout, p.Stderr = terminal.NewWriter(p.Stdout), terminal.NewWriter(p.Stderr)
	name, rest := "help", p.Arguments
	if len(rest) > 0 {
		name, rest = rest[0], rest[1:]
	}
	if slices.Contains([]string{"help", "-h", "-help", "--help"}, name) {
		usage(p.Stdout)
		return 0
	}
	for _, c := range commands() {
		if c.name == name {
			return c.do(ctx, p, rest)
		}
	}
	fmt.Fprintf(p.Stderr, "kar: unknown command %.100q\n", name)
	usage(p.Stderr)
	return exitUsage
}

func usage(to io.Writer) {
	fmt.Fprint(to, "Usage: holdfast kar COMMAND [OPTIONS]\n\nRuns applications for KAR with a Holdfast server instead of Kafka and Redis.\n\n")
	for _, c := range commands() {
		fmt.Fprintf(to, "  %-11s %s\n", c.name, c.summary)
	}
	fmt.Fprint(to, "\n\"holdfast kar COMMAND -help\" prints the options of a command.\n")
}

// do parses the flags of a command and runs it.
func (c *command) do(ctx context.Context, p Process, arguments []string) int {
	s := &settings{process: p, set: flag.NewFlagSet(c.name, flag.ContinueOnError), ignored: map[string]bool{}}
	s.set.SetOutput(excerpt.Writer{To: p.Stderr})
	s.set.Usage = func() {
		fmt.Fprintf(s.set.Output(), "Usage: holdfast kar %s %s\n\n%s.\n\n", c.name, c.arguments, strings.ToUpper(c.summary[:1])+c.summary[1:])
		s.set.PrintDefaults()
	}
	s.globalFlags()
	if c.flags != nil {
		c.flags(s)
	}
	spelling.Flags(s.set)
	if c.name == "run" {
		s.refuseEmptyFlags()
	}
	err := s.set.Parse(arguments)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return 0
	case err != nil:
		return exitUsage
	case c.needsApp && s.app == "":
		return s.usageError("-app is missing: it names the application")
	case strings.Contains(s.app, "/"):
		return s.usageError("-app %q: want a name without a slash", s.app)
	}
	if namespace := p.Getenv(Namespace); namespace != "" {
		s.app = namespace + "." + s.app
	}
	s.login, err = s.credentials.Login(p.Getenv)
	if err = errors.Join(err, s.access.Validate()); err != nil {
		return s.usageError("%v", err)
	}
	s.warnIgnored()
	return c.run(ctx, s)
}

// usageError prints an error in the command line and returns the exit code.
func (s *settings) usageError(format string, arguments ...any) int {
	fmt.Fprintf(excerpt.Writer{To: s.process.Stderr}, "kar: "+format+"\n", arguments...)
	fmt.Fprintf(s.process.Stderr, "Run 'holdfast kar %s -help' for help.\n", s.set.Name())
	return exitUsage
}

// fail prints an error and returns the exit code.
func (s *settings) fail(format string, arguments ...any) int {
	fmt.Fprintf(excerpt.Writer{To: s.process.Stderr}, format+"\n", arguments...)
	return exitFailed
}

// env returns a variable of the environment, or a default.
func (s *settings) env(name, otherwise string) string {
	if value := s.process.Getenv(name); value != "" {
		return value
	}
	return otherwise
}

func (s *settings) globalFlags() {
	f := s.set
	f.StringVar(&s.server, "server", s.env("HOLDFAST_SERVER", server.ListenDefault), "`address` of the Holdfast server, or of nodes of a cluster, separated by commas (environment: HOLDFAST_SERVER)")
	s.credentials.Register(f)
	f.StringVar(&s.app, "app", "", "`name` of the application (required); HOLDFAST_KAR_NAMESPACE and a dot go before it, if that is set")
	f.StringVar(&s.verbosity, "v", "error", "`level` of the log: error, warning, info or debug")
	f.DurationVar(&s.retryLimit, "request_retry_limit", -time.Second, "timeout of the application's requests, which gets it as KAR_REQUEST_TIMEOUT; below zero: none")
	for _, name := range []string{"kafka_brokers", "kafka_username", "kafka_password", "kafka_version", "kafka_topic_config",
		"redis_host", "redis_password", "redis_user", "redis_ca_cert", "redis_port", "redis_slow_op_threshold", "config_dir"} {
		f.Func(name, "ignored", func(string) error { s.ignored[name] = true; return nil })
	}
	for _, name := range []string{"kafka_enable_tls", "kafka_tls_skip_verify", "redis_enable_tls", "redis_tls_skip_verify", "placement_cache", "debug"} {
		f.BoolFunc(name, "ignored", func(string) error { s.ignored[name] = true; return nil })
	}
}

// warnIgnored prints one line with the flags that have no effect.
func (s *settings) warnIgnored() {
	var names []string
	for name := range s.ignored {
		names = append(names, "-"+name)
	}
	slices.Sort(names)
	if len(names) > 0 {
		fmt.Fprintf(s.process.Stderr, "kar: ignored: %s (the server at %s replaces Kafka and Redis)\n", strings.Join(names, ", "), s.server)
	}
}

// logger returns a logger to standard error with the level of -v.
func (s *settings) logger() *slog.Logger {
	level := slog.LevelError
	switch strings.ToLower(s.verbosity) {
	case "warning", "warn", "1":
		level = slog.LevelWarn
	case "info", "2":
		level = slog.LevelInfo
	case "debug", "3":
		level = slog.LevelDebug
	}
	return slog.New(slog.NewTextHandler(s.process.Stderr, &slog.HandlerOptions{Level: level}))
}

func version(_ context.Context, s *settings) int {
	fmt.Fprintf(s.process.Stdout, "holdfast %s %s (KAR 1.3.10)\n", server.Version(), runtime.Version())
	return 0
}
