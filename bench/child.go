package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/launcher"
)

// noInput is the input of a read that has none.
var noInput = holdfast.None

// errEnded means that a measured process ended before its result.
var errEnded = errors.New("the measured process has ended")

// linesMax bounds the unread lines of a child: the progress of a quarter of an hour.
const linesMax = 1000

// child is a measured process. It prints its results as lines of JSON.
type child struct {
	*launcher.Process
	lines chan []byte
}

// startChild starts this program in a process of its own.
func startChild(stderr io.Writer, arguments []string, environment ...string) (*child, error) {
	return startCommand(stderr, launcher.Self(arguments...), environment...)
}

func startCommand(stderr io.Writer, command []string, environment ...string) (c *child, err error) {
	c = &child{lines: make(chan []byte, linesMax)}
	c.Process, err = launcher.Start(launcher.Config{Command: command, Environment: environment, Stderr: stderr, OwnGroup: true,
		Stdout: launcher.EachLine(func(line []byte) {
			select {
			case c.lines <- append([]byte(nil), line...):
			default: // nothing reads them
			}
		})})
	if err != nil {
		return nil, fmt.Errorf("start a process to measure: %w", err)
	}
	return c, nil
}

// line waits for the next line and decodes it.
func (c *child) line(ctx context.Context, into any) error {
	select {
	case line := <-c.lines:
		return parseLine(line, into)
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-c.Exited():
	}
	select {
	case line := <-c.lines:
		return parseLine(line, into)
	default:
		return c.endedEarly()
	}
}

// wait waits for a time during which the process must not end.
func (c *child) wait(ctx context.Context, howLong time.Duration) error {
	timer := time.NewTimer(howLong)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-c.Exited():
		return c.endedEarly()
	}
}

// endedEarly returns the error of a process that has ended before its result.
func (c *child) endedEarly() error {
	if c.Err() == nil {
		return errEnded
	}
	return fmt.Errorf("%w: %w", errEnded, c.Err())
}

// recoveryLog is a log handler that keeps the attributes of the message "recovered".
type recoveryLog struct {
	slog.Handler
	mu         sync.Mutex
	attributes map[string]int64
}

func (l *recoveryLog) logger() *slog.Logger { return slog.New(l) }

// Enabled implements slog.Handler.
func (l *recoveryLog) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo
}

// Handle implements slog.Handler.
func (l *recoveryLog) Handle(ctx context.Context, r slog.Record) error {
	if r.Message == "recovered" {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.attributes = map[string]int64{}
		r.Attrs(func(a slog.Attr) bool {
			switch v := a.Value; v.Kind() {
			case slog.KindInt64:
				l.attributes[a.Key] = v.Int64()
			case slog.KindUint64:
				l.attributes[a.Key] = int64(v.Uint64())
			}
			return true
		})
	}
	if !l.Handler.Enabled(ctx, r.Level) {
		return nil
	}
	return l.Handler.Handle(ctx, r)
}

func (l *recoveryLog) recovered() recovered {
	l.mu.Lock()
	defer l.mu.Unlock()
	return recovered{
		RecoveredEntities: l.attributes["entities"], RecoveredRecords: l.attributes["records"],
		RecoveredFrames: l.attributes["frames"], Checkpoints: l.attributes["checkpoints"],
	}
}

// lockedWriter lets several children write to one writer.
type lockedWriter struct {
	mu sync.Mutex
	to io.Writer
}

func (w *lockedWriter) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.to.Write(b)
}
