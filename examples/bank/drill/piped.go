package drill

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/server"
)

// piped is the value of serverVariable for a server that shuts down when its standard input ends. The drill needs that
// on Windows, which has no SIGTERM, and whose Ctrl-Break needs a console. The input also ends if the drill is killed.
const piped = "piped"

// startPiped starts a server whose standard input is a pipe from this process.
func startPiped(command []string, log *child.Log) (*process, error) {
	reader, writer, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("make a pipe to the server: %w", err)
	}
	defer reader.Close()

	s, err := child.Start(child.Config{Command: command, Environment: []string{serverVariable + "=" + piped}, Stdin: reader, Log: log})
	if err != nil {
		return nil, errors.Join(err, writer.Close())
	}
	return &process{Server: s, input: writer}, nil
}

// IsPiped reports whether a drill has started this process, and needs it to call ServePiped instead of server.Main.
func IsPiped() bool { return os.Getenv(serverVariable) == piped }

// ServePiped runs the command serve in os.Args until standard input ends, and returns the exit code.
func ServePiped(app *holdfast.App) (code int) {
	var line server.CommandLine
	flags := flag.NewFlagSet("serve", flag.ContinueOnError)
	line.Register(flags)
	if flags.Parse(os.Args[2:]) != nil {
		return 2 // Parse has printed the error
	}

	ctx, shutDown := context.WithCancel(context.Background())
	go func() {
		defer shutDown()
		_, _ = io.Copy(io.Discard, os.Stdin) // a broken pipe is an end too
	}()

	if err := line.Serve(ctx, app, os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}
