package drill

import (
	"context"
	"errors"
	"fmt"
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

// startServer starts this program as a server on a directory and waits until it is ready.
func (l *load) startServer(ctx context.Context, directory string, log *child.Log) (*child.Server, error) {
	s, err := child.Start(child.Config{
		Command:     l.serve("--data", directory, "--listen", "127.0.0.1:0"),
		Environment: []string{serverVariable + "=1"}, Log: log,
	})
	if err != nil {
		return nil, err
	}
	return s, s.Wait(ctx)
}

// stopServer stops a server with SIGTERM.
func stopServer(s *child.Server) error {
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
