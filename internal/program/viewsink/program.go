package viewsink

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// Names in the log. The other handlers are those of the sinks of a topic.
const (
	Kind         = `\view-sink`
	activityFlow = `\view-flow`
	handlerEnded = "ended" // the result of the activity
)

// Ref returns the entity of a sink. Its key also names the feeds.
func Ref(sink, of string) msg.Ref { return msg.Ref{Kind: Kind, Key: sink + "/" + of} }

// Config configures the sinks.
type Config struct {
	Door      Door
	Brokers   map[string]broker.Conn
	Databases map[string]Database
	Restored  msg.Time // see topic.Config

	// Sleep waits, or returns an error when its context ends. Nil: it uses the real clock.
	Sleep func(context.Context, time.Duration) error
	// PageRows bounds the rows of a batch; 0 means the most that a page has.
	PageRows int
}

// Program runs the sinks of views.
type Program struct{ config Config }

var _ program.Program = (*Program)(nil)

// New returns a Program.
func New(c Config) *Program {
	if c.Sleep == nil {
		c.Sleep = sleep
	}
	return &Program{c}
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// Describe implements program.Program.
func (*Program) Describe() program.Description {
	k := msg.Kind{Name: Kind, Prompt: true}
	for _, name := range slices.Sorted(maps.Keys(handlers)) {
		h := msg.Handler{Name: name, Mode: msg.ModeUpdate, Steers: true}
		if name == topic.HandlerSinkShow {
			h = msg.Handler{Name: name, Mode: msg.ModeRead}
		}
		k.Handlers = append(k.Handlers, h)
	}
	return program.Description{App: "view sinks", Kinds: []msg.Kind{k}, Activities: []program.Activity{{Name: activityFlow, Remote: true}}}
}
