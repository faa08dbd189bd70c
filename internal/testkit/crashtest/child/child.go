package child

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
)

// StartTimeMax bounds the start of a server: a hundred times what it takes on an
// idle machine.
const StartTimeMax = 30 * time.Second

// Config describes a process that serves and writes its log as JSON to standard
// error.
type Config struct {
	Command     []string
	Environment []string             // added to the environment of this process
	Stdin       io.Reader            // nil: no input
	Log         *Log                 // gets the log
	Message     func(message string) // nil, or gets the message of each line of the log
	Line        func(line string)    // nil, or gets each whole line of the log
}

// Server is a running server.
type Server struct {
	*launcher.Process
	serving chan string
	address string
}

// Start starts a server. It does not wait until it serves: see Wait.
func Start(c Config) (*Server, error) {
	s := &Server{serving: make(chan string, 1)}
	var err error
	s.Process, err = launcher.Start(launcher.Config{Command: c.Command, Environment: c.Environment, Stdin: c.Stdin, OwnGroup: true,
		Stderr: launcher.EachLine(func(text []byte) {
			c.Log.add(string(text))
			if c.Line != nil {
				c.Line(string(text))
			}
			var line struct{ Msg, Address string }
			if json.Unmarshal(text, &line) == nil && c.Message != nil {
				c.Message(line.Msg)
			}
			if line.Msg == "serving" {
				select {
				case s.serving <- line.Address:
				default: // a server logs it once
				}
			}
		})})
	if err != nil {
		return nil, fmt.Errorf("start the server: %w", err)
	}
	return s, nil
}

// Wait waits until the server serves. If it does not within StartTimeMax, or if
// the context ends, Wait kills the process and returns an error.
func (s *Server) Wait(ctx context.Context) error {
	timer := time.NewTimer(StartTimeMax)
	defer timer.Stop()
	select {
	case s.address = <-s.serving:
		return nil
	case <-s.Exited():
		return fmt.Errorf("the server ended before it served: %v", s.Err())
	case <-timer.C:
		s.Kill()
		return fmt.Errorf("the server does not serve within %v", StartTimeMax)
	case <-ctx.Done():
		s.Kill()
		return context.Cause(ctx)
	}
}

// Address returns host and port of a server that serves.
func (s *Server) Address() string { return s.address }

// Running reports whether the process has not ended.
func (s *Server) Running() bool {
	select {
	case <-s.Exited():
		return false
	default:
		return true
	}
}

// logLinesMax bounds a Log: enough for the trace of a panic.
const logLinesMax = 200

// Log keeps the last lines of the log of one server after the other. Its zero
// value is empty and ready to use; it is safe for concurrent use.
type Log struct {
	mu    sync.Mutex
	lines []string
}

func (l *Log) add(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lines = append(l.lines, line); len(l.lines) > logLinesMax {
		l.lines = l.lines[1:]
	}
}

// Last returns at most count lines from the end.
func (l *Log) Last(count int) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.lines[max(0, len(l.lines)-count):])
}

// String returns all lines that are kept.
func (l *Log) String() string { return strings.Join(l.Last(logLinesMax), "\n") }
