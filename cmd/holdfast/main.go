// Command holdfast is the server and the command line of Holdfast.
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/holdfast-io/holdfast/internal/cli"
	"github.com/holdfast-io/holdfast/internal/cli/karcli"
	"github.com/holdfast-io/holdfast/internal/cli/runner"
	backups "github.com/holdfast-io/holdfast/internal/store/backup/s3"
	"github.com/holdfast-io/holdfast/kafka"
	"github.com/holdfast-io/holdfast/nats"
	"github.com/holdfast-io/holdfast/outbox"
	"github.com/holdfast-io/holdfast/query"
	"github.com/holdfast-io/holdfast/s3"
	"github.com/holdfast-io/holdfast/server"
	"github.com/holdfast-io/holdfast/tracing"
)

// options are the parts of its servers that are large to compile.
var options = []server.Option{query.SQL(), tracing.OpenTelemetry(), kafka.Brokers(), nats.Brokers(), outbox.Brokers(), s3.Files()}

func main() {
	if arguments, ok := karcli.Arguments(os.Args); ok {
		os.Exit(runKAR(arguments))
	}
	os.Exit(cli.Run(context.Background(), cli.Process{
		Arguments: os.Args[1:],
		Getenv:    environment(),
		S3:        backups.Open,
		Stdin:     os.Stdin,
		Stdout:    os.Stdout,
		Stderr:    os.Stderr,
		Options:   options,

		StdinIsTerminal:  term.IsTerminal(int(os.Stdin.Fd())),
		StdoutIsTerminal: term.IsTerminal(int(os.Stdout.Fd())),
	}, extraCommands()...))
}

// environment returns the variables of the process, or ends it.
func environment() func(string) string {
	getenv, err := runner.Environment(os.Getenv)
	if err != nil {
		fmt.Fprintln(os.Stderr, "holdfast:", err)
		os.Exit(1)
	}
	return getenv
}

// extraCommands returns the commands that package cli does not have.
func extraCommands() []*cobra.Command {
	return []*cobra.Command{benchCommand(), karCommand(), mcpCommand()}
}

func runKAR(arguments []string) (code int) {
	return karcli.Run(context.Background(), karcli.Process{Arguments: arguments, Getenv: environment(), Stdout: os.Stdout, Stderr: os.Stderr, Options: options})
}

// karCommand shows KAR's command line in the help. Its flags are read by package
// karcli.
func karCommand() *cobra.Command {
	return &cobra.Command{
		Use:                "kar COMMAND",
		Short:              "Run applications that are written for KAR",
		DisableFlagParsing: true,
		Run:                func(_ *cobra.Command, arguments []string) { os.Exit(runKAR(arguments)) },
	}
}
