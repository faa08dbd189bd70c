package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/base/terminal"
	"github.com/holdfast-io/holdfast/internal/base/textfile"
	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/server"
)

// ServerDefault is the default address of the server.
const ServerDefault = "127.0.0.1:7070"

// retryFor is the time for which a command without a timeout retries while the server
// is unreachable. It is enough for a restart.
const retryFor = 5 * time.Second

// Process has the arguments, environment and standard streams of a command line.
type Process struct {
	Arguments []string // without the name of the program
	Getenv    func(name string) string
	Stdin     io.Reader
	Stdout    io.Writer
	Stderr    io.Writer
	Options   []server.Option // of a server in this process

	StdinIsTerminal, StdoutIsTerminal bool // commands ask questions only if both are

	// S3 returns the store at s3://BUCKET/PREFIX, for backups. It may be nil: this package links no client for S3.
	S3 func(location string, getenv func(string) string) (backup.Store, error)
}

// Run runs the command line and returns the exit code. It adds extra commands to those
// of this package.
func Run(ctx context.Context, p Process, extra ...*cobra.Command) (code int) {
	attended := p.StdinIsTerminal && p.StdoutIsTerminal
	if !p.StdinIsTerminal {
		p.Stdin = textfile.NewReader(p.Stdin)
	}
	p.Stdout, p.Stderr = terminal.NewWriter(p.Stdout), terminal.NewWriter(p.Stderr)
	c := &commands{process: p, attended: attended}
	defer c.disconnect()
	root := c.root()
	for _, command := range extra {
		command.GroupID = groupLocal
		root.AddCommand(local(command))
	}
	prepareFlags(root)
	prepareUsage(root)
	root.SetFlagErrorFunc(explainFlag)
	c.line = append([]string{}, protectNumbers(root, redirect(root, p.Arguments))...) // for nil, cobra would read os.Args
	root.SetArgs(c.line)
	root.SetIn(p.Stdin)
	root.SetOut(p.Stdout)
	root.SetErr(p.Stderr)
	command, err := root.ExecuteContextC(ctx)
	if err == nil {
		return 0
	}
	c.command = command.CommandPath()
	c.report(adviseOnTLS(c.explain(ctx, command, err)))
	if c.isInvalid(err) {
		return 2
	}
	return 1
}

// adviseOnTLS adds advice to the error about a server's certificate. Package client keeps only its text.
func adviseOnTLS(err error) error {
	if failed, ok := errors.AsType[*client.Error](err); ok && strings.Contains(failed.Message, "tls: failed to verify certificate") {
		return &advisedError{err, "set --tls-ca to the authority of the server's certificate, and use a name that the certificate has"}
	}
	return err
}

// isInvalid reports whether the error is about the command line itself.
func (c *commands) isInvalid(err error) bool {
	var usage *usageError
	return !c.parsed || errors.As(err, &usage) || errors.Is(err, server.ErrInvalid)
}

// commands has the state that the commands of one process share.
type commands struct {
	keyFile  string // --encryption-keys
	process  Process
	line     []string // as cobra gets it
	server   string
	timeout  time.Duration
	json     bool
	attended bool   // a person can answer questions
	parsed   bool   // cobra has accepted the command line
	command  string // name of the command that has failed

	login    login.Login
	http     *http.Client // with the login
	conn     connection
	deadline time.Time   // end of the timeout; zero without one
	answered atomic.Bool // a request has got an answer

	stopTimeout context.CancelFunc // may be nil
}

// usageError is an error in the command line.
type usageError struct{ text string }

func (e *usageError) Error() string { return e.text }

func usagef(format string, arguments ...any) error {
	return &usageError{fmt.Sprintf(format, arguments...)}
}

// Groups of commands in the help text.
const (
	groupStart    = "start"
	groupSurvey   = "survey"
	groupEntities = "entities"
	groupWorkflow = "workflows"
	groupOperator = "operator"
	groupBackup   = "backup"
	groupLocal    = "local"
)

func (c *commands) root() *cobra.Command {
	root := &cobra.Command{
		Use:   "holdfast",
		Short: "Run a server of durable entities and workflows, and send requests to it",
		Long: "holdfast runs a server, sends requests to one, and reads data directories.\n\n" +
			"Input is JSON: an argument, @FILE, or - for standard input.\n" +
			"Exit codes: 0 success, 1 failure, 2 invalid command line.",
		Example: "  holdfast call counter visits add 1\n" +
			"  holdfast get counter visits\n" +
			"  holdfast workflow start transfer order-7 @input.json --wait\n" +
			"  holdfast log verify --data holdfast-data",
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	address := c.process.Getenv("HOLDFAST_SERVER")
	if address == "" {
		address = ServerDefault
	}
	flags := root.PersistentFlags()
	flags.StringVar(&c.server, "server", address, "`address` of the server, or comma-separated addresses of a cluster's nodes (environment: HOLDFAST_SERVER)")
	flags.DurationVar(&c.timeout, "timeout", 0, "time limit of the whole command (default: no limit, but 5s while the server is unreachable)")
	flags.BoolVar(&c.json, "json", false, "print JSON, one object per line")
	version := root.Flags().Bool("version", false, "print the version of this program")
	root.RunE = func(cmd *cobra.Command, _ []string) error {
		if *version {
			return c.printVersion()
		}
		return cmd.Help()
	}
	c.addLogin(root)
	c.addCommands(root)
	ignoreCase()
	addAliases(root)
	return root
}

// addCommands adds the commands in their groups.
func (c *commands) addCommands(root *cobra.Command) {
	add := func(group, title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: group, Title: title})
		for _, command := range commands {
			command.GroupID = group
		}
		root.AddCommand(commands...)
	}
	add(groupStart, "Get started:", local(c.newProject()), c.overview(), c.workflows(), c.workflow())
	add(groupSurvey, "Search and bulk actions:", append(c.surveyCommands(), c.view(), c.topic(), c.feed())...)
	add(groupEntities, "Entities:", c.call(), c.send(), c.get(), c.details(), c.watch(client.Next, "an entity", "KIND", "KEY"), c.list(), c.delete(), c.reminders(), c.result())
	add(groupWorkflow, "Promises and services:", c.promise(), c.service())
	add(groupOperator, "Operations:", c.waiting(), c.parked(), c.deadLetters(), c.locks(), c.queues(), c.pools(), c.demand(), c.source(), c.sink(), c.cluster(), c.replicas(), c.erase(), c.compact(), c.whoami())
	copies := &backups{commands: c}
	add(groupBackup, "Backups:", copies.backupCommand(), local(copies.restoreCommand()), c.activate())
	add(groupLocal, "Local commands:", local(WithoutTimeout(c.serve(), "it runs until a signal; see --shutdown-timeout")),
		WithoutTimeout(c.cloudstate(), "it runs until a signal; see --command-timeout"),
		WithoutTimeout(c.kubernetes(), "it runs until a signal"),
		local(WithoutTimeout(c.token(), "it only uses a file")), local(c.key()), c.repartition(),
		local(WithoutTimeout(c.log(), "it only reads files")), local(c.catalogue()), local(c.version()))
	root.SetHelpCommandGroupID(groupLocal)
	root.SetCompletionCommandGroupID(groupLocal)
}

// local changes a command that sends no requests: its help omits the flags for them.
func local(cmd *cobra.Command) *cobra.Command {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	cmd.Annotations[localAnnotation] = "true"
	cmd.SetHelpFunc(func(cmd *cobra.Command, arguments []string) {
		for _, name := range connectionFlags {
			if flag := cmd.InheritedFlags().Lookup(name); flag != nil {
				flag.Hidden = true
			}
		}
		cmd.Root().HelpFunc()(cmd, arguments)
	})
	return cmd
}

// bounded returns a context that ends with the timeout of the command. The timeout
// starts with the first call. Requests with the context set c.answered.
func (c *commands) bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotFirstResponseByte: func() { c.answered.Store(true) }})
	if c.timeout <= 0 {
		return ctx, func() {}
	}
	if c.deadline.IsZero() {
		c.deadline = time.Now().Add(c.timeout)
	}
	if deadline, _ := ctx.Deadline(); deadline.Equal(c.deadline) { // a second timer could fire before the caller's
		return ctx, func() {}
	}
	return context.WithDeadline(ctx, c.deadline)
}

// disconnect closes the connections to the server, and stops the timeout.
func (c *commands) disconnect() {
	if c.stopTimeout != nil {
		c.stopTimeout()
	}
	if c.http != nil {
		c.http.CloseIdleConnections()
	}
}

// positional returns a check for the number of arguments. names are those of all
// arguments; the first ones, as many as least, are required.
func positional(least int, names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, arguments []string) error {
		if len(arguments) < least {
			return usagef("%s is missing; usage: %s", names[len(arguments)], cmd.UseLine())
		}
		if len(arguments) > len(names) {
			return usagef("unexpected argument %q; usage: %s", arguments[len(names)], cmd.UseLine())
		}
		return nil
	}
}
