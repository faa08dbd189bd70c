package server

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/excerpt"
	"github.com/holdfast-io/holdfast/internal/base/heap"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/base/terminal"
	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/node/shortage"
	"github.com/holdfast-io/holdfast/internal/program/post"
)

// DataDirDefault is the default data directory of the command serve.
const DataDirDefault = "holdfast-data"

// Option changes the configuration of [Main], before the flags are read. Packages that are large to
// compile return one, so that only the programs that use them contain them.
type Option func(*Config)

// Main is the main function of a program that serves app. It runs the command in os.Args:
// "serve", which is the default, "work", "workflow check", "cluster import", "cluster export",
// "repartition", "version" or "help".
//
// The first SIGINT or SIGTERM starts a shutdown, the second ends the process at once. Main
// does not return. The exit code is 0 after a complete shutdown, 2 for an invalid command
// line or application, and 1 for other errors.
//
// Main replaces the default logger of package slog. To keep a handler of your own, such as one that
// hides secrets, use [New] with Config.Logger.
func Main(app *holdfast.App, options ...Option) {
	os.Exit(run(context.Background(), app, os.Args, os.Stdout, os.Stderr, options...))
}

// run runs a command line and returns the exit code.
func run(ctx context.Context, app *holdfast.App, arguments []string, stdout, stderr io.Writer, options ...Option) (code int) {
	stdout, stderr = terminal.NewWriter(stdout), terminal.NewWriter(stderr)
	name, command, rest := cutCommand(arguments)
	switch spelling.Fold(command) {
	case "serve":
		return runServe(ctx, app, name, rest, stdout, stderr, options...)
	case "work":
		return runWork(ctx, app, name, rest, stdout, stderr, options...)
	case "version":
		fmt.Fprintf(stdout, "%s version %s, holdfast %s, %s\n", app.Name(), app.Program().Describe().CodeVersion, Version(), runtime.Version())
		return 0
	case "workflow", "workflows":
		return runWorkflow(ctx, app, name, rest, stdout, stderr)
	case "cluster":
		return runTransfer(ctx, app, name, rest, stdout, stderr, options...)
	case "repartition":
		return runRepartition(ctx, app, name, rest, stdout, stderr)
	case "help":
		return runServe(ctx, app, name, []string{"--help"}, stdout, stderr, options...)
	default:
		fmt.Fprintf(stderr, "%s: %.100q is not a command; %s help lists commands and flags%s\n", name, command, name,
			spelling.Suggest(command, []string{"serve", "work", "version", "workflow", "cluster", "repartition", "help"}))
		return 2
	}
}

func cutCommand(arguments []string) (name, command string, rest []string) {
	if len(arguments) == 0 {
		return "holdfast", "serve", nil
	}
	name, rest = filepath.Base(arguments[0]), arguments[1:]
	switch {
	case len(rest) == 0:
		return name, "serve", nil
	case isHelp(rest[0]):
		return name, "help", nil
	case rest[0] == "--version" || rest[0] == "-version":
		return name, "version", nil
	case strings.HasPrefix(rest[0], "-"):
		return name, "serve", rest
	}
	return name, rest[0], rest[1:]
}

// serveFlags returns the flags of the command serve. Only a program with a site has those for it.
func serveFlags(name string, options []Option) (*CommandLine, *flag.FlagSet, error) {
	line, set := new(CommandLine), flag.NewFlagSet(name, flag.ContinueOnError)
	set.SetOutput(io.Discard)
	line.Register(set)
	c := &line.Config
	c.applyOptions(options)
	if c.Site != nil {
		set.StringVar(&c.SiteListen, "site", c.SiteListen, "`address` of the application's own pages, or off; port 0 selects a free port")
		set.Func("site-allow-origin", "`origins` of other web pages that may call the site, such as https://shop.example; with commas, or repeated", func(text string) error {
			c.SiteOrigins = strings.Trim(c.SiteOrigins+","+text, ",")
			return nil
		})
	}
	spelling.RefuseEmpty(set)
	return line, set, c.addOwnFlags(set)
}

func runServe(ctx context.Context, app *holdfast.App, name string, arguments []string, stdout, stderr io.Writer, options ...Option) (code int) {
	line, set, err := serveFlags(name, options)
	if err != nil {
		return exitCode(stderr, name, err)
	}
	err = set.Parse(arguments)
	if err == nil && set.NArg() > 0 {
		err = fmt.Errorf("%q is not a flag", set.Arg(0))
	}
	if errors.Is(err, flag.ErrHelp) {
		printServeHelp(stdout, app, set, &line.Config)
		return 0
	}
	if err == nil {
		err = line.Config.checkOwnFlags()
	}
	if err != nil {
		fmt.Fprintf(stderr, "%s: %s; %s help lists the flags\n", name, excerpt.Of(err.Error()), name)
		return 2
	}
	return exitCode(stderr, name, line.Serve(ctx, app, stderr))
}

// exitCode writes an error to stderr and returns its exit code.
func exitCode(stderr io.Writer, name string, err error) (code int) {
	switch {
	case err == nil:
		return 0
	case errors.Is(err, ErrInvalid):
		code = 2
	default:
		code = 1
	}
	fmt.Fprintf(stderr, "%s: %s\n", name, excerpt.Of(err.Error()))
	return code
}

// CommandLine has the flags of the command serve, which holdfast and the programs of
// applications share.
type CommandLine struct {
	Config    Config
	LogFormat string
	LogLevel  slog.Level

	clusterFile string
}

// Register adds the flags to a set. All its durations then accept units such as 7d.
// The added flags refuse an empty value.
func (l *CommandLine) Register(set *flag.FlagSet) {
	defer spelling.RefuseEmpty(set, spelling.Names(set)...)
	defer spelling.Flags(set)
	c := &l.Config
	set.StringVar(&c.DataDir, "data", DataDirDefault, "`directory` for the data; created if it does not exist")
	set.StringVar(&c.Replicas, "replicas", "", "`addresses` of three or five replicas that keep the data, this one included, such as KEY@a:7071,KEY@b:7071,KEY@c:7071; see holdfast replicas key")
	set.DurationVar(&c.Heartbeat, "heartbeat", 0, "`time` between the leader's heartbeats; the replicas replace it after 7 to 10 missed ones (default 50ms)")
	set.StringVar(&c.Cluster, "cluster", "", "`URL` of the PostgreSQL database of a cluster, such as postgres://holdfast@db1,db2/prod; used instead of --data")
	set.StringVar(&l.clusterFile, "cluster-file", "", clusterFileHelp)
	set.DurationVar(&c.DatabaseWait, "database-wait", 0, "with --cluster: `time` to wait at startup for the database; negative: do not wait (default 1m)")
	set.IntVar(&c.Groups, "groups", 0, "`number` of log groups, fixed when the cluster is created (default 16)")
	set.StringVar(&c.Advertise, "advertise", "", "`address` at which other nodes or replicas reach this one (default detected, port 7071)")
	set.BoolVar(&c.ConfirmReplies, "confirm-replies", false, "make each response of a cluster wait for a commit, for virtual machines that may be frozen with their clocks")
	set.Var((*negated)(&c.WithoutBalance), "balance", "with --cluster: move log groups from busy nodes to others, unless a node has --balance=false")
	set.StringVar(&c.Listen, "listen", ListenDefault, "`address` of the HTTP interface; port 0 selects a free port")
	c.Access.config().Register(set)
	set.Var((*web.Hosts)(&c.Hosts), "host", "`name` of the server in its clients' URLs, in addition to localhost; may be repeated")
	set.Var((*post.Prefixes)(&c.AllowedURLs), "allow-url", post.PrefixesHelp)
	set.Var((*post.Prefixes)(&c.AllowedEndpoints), "allow-endpoint", "`prefix` of URLs at private addresses that any customer may use as an endpoint of a feed; may be repeated")
	set.BoolFunc("verbose-errors", "send the texts of panics and plain errors to callers over HTTP (default on a loopback address without a login or --insecure)", func(text string) error {
		verbose, err := spelling.Bool(text)
		c.VerboseErrors = &verbose
		return err
	})
	set.StringVar(&c.EncryptionKeys, "encryption-keys", "", keyring.FlagHelp)
	set.IntVar(&c.Partitions, "partitions", 0, fmt.Sprintf("`number` of partitions, fixed when the data directory is created (default %d)", PartitionsDefault))
	set.TextVar(&c.AcceptLoss, "accept-loss", host.Loss{}, "start without these lost `frames` at the end of the log, such as 35-60; the error of a refused start names them")
	set.StringVar(&c.RenamedFrom, "renamed-from", "", renamedHelp)
	set.DurationVar(&c.Retention, "retention", RetentionDefault, "`time` to keep idempotency keys and the results of sent requests")
	set.DurationVar(&c.CompactAfter, "compact-after", 0, "longest `time` before a compaction starts to remove erased data from all files (default 1h)")
	set.DurationVar(&c.SignalRetention, "signal-retention", 0, fmt.Sprintf("`time` that a signal waits for its run to start before it becomes a dead letter (default %v)", engine.Limits{}.WithDefaults().SignalRetention))
	set.Func("memory", "`size` of the state to keep in memory, such as 256MiB; the rest is on disk (default half of --memory-bytes)", spelling.SetSize(&c.Memory))
	set.BoolVar(&c.KeepFormat, "keep-format", false, "do not raise the data beyond format 8, so that the previous release can still open it")
	set.Func("memory-bytes", "`limit` for the memory of the process, such as 4GiB, or off; new work is refused at 60% of it (default the lowest of cgroup, rlimit, GOMEMLIMIT and machine)", c.setMemoryBytes)
	set.Var(spelling.NewBytes(&c.BackupLogBytesMax, BackupLogBytesMaxDefault), "backup-log-bytes", "maximum `bytes` of the log that are kept for the next backup")
	set.DurationVar(&c.ShutdownTimeout, "shutdown-timeout", ShutdownTimeoutDefault, "`time` that a shutdown waits for requests and handlers")
	set.Var(spelling.NewFolded(&c.Console, ConsoleFull), "console", "`mode` of the web console at /ui/: off, read or full")
	set.BoolVar(&c.OnlyHTTP, "only-http", false, "refuse the binary connection of Go clients, which then use HTTP")
	set.IntVar(&c.Executors, "executors", 0, "`number` of handlers that run at the same time (default the number of processors)")
	set.BoolVar(&c.NoOverloadControl, "no-overload-control", false, "hold back no work and shed no call while the processors are busy")
	set.Func("pool", "`name` of a pool whose activities this server runs itself, instead of workers; may be repeated", func(name string) error {
		c.Pools = append(c.Pools, name)
		return nil
	})
	set.DurationVar(&c.WorkerLease, "worker-lease", WorkerLeaseDefault, "`time` without a server after which a worker ends its attempts; they are retried after 1.5 times that")
	c.registerConnect(set)
	c.Services.register(set)
	c.Files.register(set)
	l.registerLog(set)
}

func (l *CommandLine) registerLog(set *flag.FlagSet) {
	defer spelling.Flags(set)
	set.Var(spelling.NewFolded(&l.LogFormat, "auto"), "log-format", "`format` of the log: text, json, or auto, which is text on a terminal and json otherwise")
	set.Var(spelling.NewLevel(&l.LogLevel), "log-level", "`level` of the log: debug, info, warn or error")
}

// Serve runs a server until ctx ends or the process gets a signal. app may be nil for a
// server without an application. The log goes to stderr.
func (l *CommandLine) Serve(ctx context.Context, app *holdfast.App, stderr io.Writer) error {
	logger, err := newLogger(terminal.NewWriter(stderr), l.LogFormat, l.LogLevel)
	if err != nil {
		return err
	}
	slog.SetDefault(logger)
	heap.Keep()
	config := l.Config
	config.App, config.WithoutApp, config.Logger = app, app == nil, logger
	config.signals = true
	if config.Cluster, err = clusterAddress(config.Cluster, l.clusterFile); err != nil {
		return err
	}
	if config.Cluster != "" && config.DataDir == DataDirDefault {
		config.DataDir = "" // it is only the default
	}
	server, err := New(config)
	if err != nil {
		return err
	}
	defer shortage.Confine(config.Memory)()
	return untilSignal(ctx, server.Run)
}

// untilSignal calls a function with a context that also ends at the first SIGINT or SIGTERM.
func untilSignal(ctx context.Context, run func(context.Context) error) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // the second signal ends the process
	return run(ctx)
}

func newLogger(to io.Writer, format string, level slog.Level) (*slog.Logger, error) {
	options := &slog.HandlerOptions{Level: level, ReplaceAttr: withoutReceivedText}
	switch {
	case format == "text", format == "auto" && terminal.Is(to):
		return slog.New(slog.NewTextHandler(to, options)), nil
	case format == "json", format == "auto":
		return slog.New(slog.NewJSONHandler(to, options)), nil
	}
	return nil, fmt.Errorf("%w: the log format is %q, want text, json or auto", ErrInvalid, format)
}

// withoutReceivedText shortens a message of net/http that quotes a receiver, which may repeat the secret path of its URL.
func withoutReceivedText(_ []string, a slog.Attr) slog.Attr {
	const unsolicited = "Unsolicited response received on idle HTTP channel"
	if a.Key == slog.MessageKey && strings.HasPrefix(a.Value.String(), unsolicited) {
		a.Value = slog.StringValue(unsolicited)
	}
	return a
}
