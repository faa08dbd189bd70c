package feed

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program"
)

// KindPrefix and the name of a feed make its kind.
const KindPrefix = `\feed-`

// The handlers, with their input and output in JSON.
const (
	HandlerAppend = "append" // a checked value: {"id":…}
	HandlerRead   = "read"   // Query: Page
	HandlerDelete = "delete"
	HandlerErase  = "erase" // deletes, also from all files
	HandlerShow   = "show"  // answer.FeedKey, as from the program.View of the kind

	// Each of these takes an EndpointRequest. All but the last return an answer.Endpoint.
	HandlerEndpointSet    = "endpoint-set"
	HandlerEndpointReplay = "endpoint-replay"
	HandlerEndpointSkip   = "endpoint-skip"
	HandlerEndpointPause  = "endpoint-pause"
	HandlerEndpointResume = "endpoint-resume"
	HandlerEndpointRemove = "endpoint-remove"

	handlerTrim = "trim"
)

type handler struct {
	mode msg.Mode
	run  func(*turn) error
}

var handlers = map[string]handler{
	HandlerAppend: {msg.ModeUpdate, (*turn).handleAppend},
	HandlerRead:   {msg.ModeRead, decoding((*turn).handleRead)},
	HandlerDelete: {msg.ModeUpdate, (*turn).handleDelete},
	handlerTrim:   {msg.ModeUpdate, (*turn).handleTrim},
}

func decoding[T any](handle func(*turn, *T) error) func(*turn) error {
	return func(t *turn) error {
		input := new(T)
		if err := json.Unmarshal(t.Message.Payload.Body, input); err != nil {
			return err
		}
		return handle(t, input)
	}
}

// Ref returns the entity of a key.
func Ref(feed, key string) msg.Ref { return msg.Ref{Kind: KindPrefix + feed, Key: key} }

// Feed is a declared feed.
type Feed struct {
	Name string
	Keep uint64        // entries of a key; at least 1
	For  time.Duration // the largest age of an entry; positive

	GiveUpAfter time.Duration // an endpoint that has failed so long is switched off; 0: three days
}

// Program runs feeds.
type Program struct {
	feeds map[string]*Feed // by kind
}

var _ program.Program = (*Program)(nil)

// New returns a Program.
func New(feeds []Feed) *Program {
	p := &Program{feeds: map[string]*Feed{}}
	for _, f := range feeds {
		p.feeds[KindPrefix+f.Name] = &f
	}
	return p
}

// Describe implements program.Program.
func (p *Program) Describe() program.Description {
	var described []msg.Handler
	for _, name := range slices.Sorted(maps.Keys(handlers)) {
		described = append(described, msg.Handler{Name: name, Mode: handlers[name].mode})
	}
	d := program.Description{App: "feeds"}
	for _, kind := range slices.Sorted(maps.Keys(p.feeds)) {
		d.Kinds = append(d.Kinds, msg.Kind{Name: kind, Prompt: true, Handlers: described})
	}
	return d
}

// Turn implements program.Program.
func (p *Program) Turn(ctx context.Context, in *msg.Turn) *msg.Outcome {
	return program.RunOwn(in, func(o *msg.Outcome) error {
		h, known := handlers[in.Message.Handler]
		if !known {
			return fmt.Errorf("no handler %q in this version", in.Message.Handler)
		}
		t := &turn{Turn: in, ctx: ctx, feed: p.feeds[in.Message.Target.Kind], outcome: o, fields: in.State.Fields}
		if t.fields == nil {
			t.fields = new(field.View)
		}
		if err := codec.Decode("root", in.State.Root.Body, &t.root); err != nil {
			return err
		}
		return h.run(t)
	})
}

// Perform implements program.Program.
func (*Program) Perform(_ context.Context, t *msg.TaskRun, _ func(msg.Payload)) *msg.TaskOutcome {
	return program.NotServed(t, "no feed")
}
