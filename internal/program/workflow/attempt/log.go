package attempt

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file keeps the last lines that an attempt logs, for its error. See docs/design/activities.md#an-error-keeps-its-last-log-lines.

// lineBytesMax keeps one large value from displacing all other lines.
const lineBytesMax = msg.ErrorLogBytesMax / 4

// lastLines keeps the last whole lines that fit into msg.ErrorLogBytesMax. It is safe for concurrent use.
type lastLines struct {
	mu   sync.Mutex
	text []byte
}

// Write implements io.Writer, for one line.
func (l *lastLines) Write(line []byte) (int, error) {
	l.add(string(line))
	return len(line), nil
}

func (l *lastLines) add(line string) {
	if line == "" {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = fmt.Appendln(l.text, msg.Shortened(strings.TrimSuffix(line, "\n"), lineBytesMax))
	for len(l.text) > msg.ErrorLogBytesMax {
		_, l.text, _ = bytes.Cut(l.text, []byte("\n"))
	}
}

func (l *lastLines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return string(l.text)
}

type contextKey struct{}

// contextOf returns the context of the attempt that runs in ctx, or nil.
func contextOf(ctx context.Context) *attemptContext {
	c, _ := ctx.Value(contextKey{}).(*attemptContext)
	return c
}

func (c *attemptContext) ensureLines() *lastLines {
	c.lines.CompareAndSwap(nil, new(lastLines))
	return c.lines.Load()
}

// withLines returns the error of an attempt with its lines.
func (c *attemptContext) withLines(err *msg.Error) *msg.Error {
	if lines := c.lines.Load(); lines != nil {
		err = new(*err)
		err.Log = lines.String()
	}
	return err
}

// LoggerOf returns a logger that names the attempt of a context, and keeps its last lines. Outside of one it returns base.
func LoggerOf(ctx context.Context, base *slog.Logger) *slog.Logger {
	c := contextOf(ctx)
	if c == nil {
		return base
	}
	a := &c.attempt
	named := base.With("kind", a.target.Kind, "key", a.target.Key, "activity", c.keys.Activity, "step", uint64(a.task.Step), "attempt", a.Number)
	options := &slog.HandlerOptions{ReplaceAttr: withoutTime}
	if base.Enabled(ctx, slog.LevelDebug) {
		options.Level = slog.LevelDebug
	}
	return slog.New(slog.NewMultiHandler(named.Handler(), slog.NewTextHandler(c.ensureLines(), options)))
}

// withoutTime drops the time of a line, with which no simulation would repeat its records.
func withoutTime(groups []string, a slog.Attr) slog.Attr {
	if len(groups) == 0 && a.Key == slog.TimeKey && a.Value.Kind() == slog.KindTime {
		return slog.Attr{}
	}
	return a
}
