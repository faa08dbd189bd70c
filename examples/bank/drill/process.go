package drill

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
)

const (
	// stopTimeMax bounds an orderly stop of the server.
	stopTimeMax = 30 * time.Second
	// logLinesMax bounds the log lines that are shown after a failure.
	logLinesMax = 40
)

// serverVariable is in the environment of the servers. The test of this package uses it to
// start itself as a server.
const serverVariable = "HOLDFAST_DRILL_SERVER"

// process is the server of a drill.
type process struct {
	*child.Server
	input io.Closer // nil, unless the server is piped
}

// startServer starts this program as a server on a directory and waits until it is ready.
func (l *load) startServer(ctx context.Context, directory string, log *child.Log) (*process, error) {
	start := startPlain
	if runtime.GOOS == "windows" {
		start = startPiped
	}

	s, err := start(l.serve("--data", directory, "--listen", "127.0.0.1:0"), log)
	if err != nil {
		return nil, err
	}
	return s, s.Wait(ctx)
}

// startPlain starts a server that stops at SIGTERM.
func startPlain(command []string, log *child.Log) (*process, error) {
	s, err := child.Start(child.Config{Command: command, Environment: []string{serverVariable + "=1"}, Log: log})
	if err != nil {
		return nil, err
	}
	return &process{Server: s}, nil
}

// Stop asks the server to shut down, and kills it after the grace period. It reports whether the server ended in time.
func (p *process) Stop(grace time.Duration) bool {
	if p.input == nil {
		return p.Server.Stop(grace)
	}

	_ = p.input.Close() // if this fails, the server is killed below
	select {
	case <-p.Exited():
		return true
	case <-time.After(grace):
		p.Kill()
		return false
	}
}

// Kill kills the server and waits for its end.
func (p *process) Kill() {
	p.Server.Kill()
	if p.input != nil {
		_ = p.input.Close() // Stop may have closed it
	}
}

// stopServer shuts a server down.
func stopServer(s *process) error {
	if !s.Running() {
		return fmt.Errorf("stop the server: %w", errors.Join(errors.New("it has ended"), s.Err()))
	}
	if !s.Stop(stopTimeMax) {
		return fmt.Errorf("the server does not stop within %v", stopTimeMax)
	}
	if s.Err() != nil {
		return fmt.Errorf("the server did not stop in order: %w", s.Err())
	}
	return nil
}
