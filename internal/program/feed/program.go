package feed

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/post"
)

// KindPrefix and the name of a feed make its kind.
const KindPrefix = msg.FeedKindPrefix

// The handlers, with their input and output in JSON.
const (
	HandlerAppend = msg.FeedAppendHandler // a checked value: {"id":…}
	HandlerWrite  = "write"               // a Write with checked values, in a stream: its Activity if that has to learn the key, or nothing
	HandlerRead   = "read"                // Query: Page
	HandlerDelete = "delete"
	HandlerShow   = "show" // answer.FeedKey, as from the program.View of the kind

	// Each of these takes an EndpointRequest. All but the last return an answer.Endpoint.
	HandlerEndpointSet    = "endpoint-set"
	HandlerEndpointReplay = "endpoint-replay"
	HandlerEndpointSkip   = "endpoint-skip"
	HandlerEndpointSkipAt = "endpoint-skip-at" // with After, which an older node would ignore in HandlerEndpointSkip
	HandlerEndpointPause  = "endpoint-pause"
	HandlerEndpointResume = "endpoint-resume"
	HandlerEndpointRemove = "endpoint-remove"

	handlerSettle  = msg.StreamSettleHandler
	handlerTrim    = "trim"
	handlerPosted  = "posted"  // attempt
	handlerRetry   = "retry"   // name of an endpoint
	handlerSkipped = "skipped" // attempt
)

type handler struct {
	mode   msg.Mode
	steers bool
	run    func(*turn) error
}

var handlers = map[string]handler{
	HandlerAppend:  {msg.ModeUpdate, false, (*turn).handleAppend},
	HandlerWrite:   {msg.ModeUpdate, false, (*turn).handleWrite},
	HandlerRead:    {msg.ModeRead, false, decoding((*turn).handleRead)},
	HandlerShow:    {msg.ModeRead, false, (*turn).handleShow},
	HandlerDelete:  {msg.ModeUpdate, true, (*turn).handleDelete},
	handlerSettle:  {msg.ModeUpdate, false, (*turn).handleSettle},
	handlerTrim:    {msg.ModeUpdate, false, (*turn).handleTrim},
	handlerPosted:  {msg.ModeUpdate, false, decoding((*turn).handlePosted)},
	handlerRetry:   {msg.ModeUpdate, false, decoding((*turn).handleRetry)},
	handlerSkipped: {msg.ModeUpdate, false, decoding((*turn).handleSkipped)},

	HandlerEndpointSet:    steering((*turn).set),
	HandlerEndpointReplay: steering((*turn).replay),
	HandlerEndpointSkip:   steering((*turn).skip),
	HandlerEndpointSkipAt: steering((*turn).skip),
	HandlerEndpointPause:  steering((*turn).pause),
	HandlerEndpointResume: steering((*turn).acknowledge),
	HandlerEndpointRemove: steering((*turn).remove),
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

	Stream bool // activities write its entries
}

// Program runs feeds.
type Program struct {
	feeds   map[string]*Feed // by kind
	config  Config
	batches batches
}

var _ program.Program = (*Program)(nil)

// New returns a Program.
func New(feeds []Feed) *Program {
	p := &Program{feeds: map[string]*Feed{}, config: Config{Sender: post.New(post.Config{})}}
	p.batches.kept, p.batches.bytes = map[place]map[string]*batch{}, map[bool]int{}
	for _, f := range feeds {
		p.feeds[KindPrefix+f.Name] = &f
	}
	return p
}

// Describe implements program.Program.
func (p *Program) Describe() program.Description {
	var described []msg.Handler
	for _, name := range slices.Sorted(maps.Keys(handlers)) {
		described = append(described, msg.Handler{Name: name, Mode: handlers[name].mode, Steers: handlers[name].steers})
	}
	d := program.Description{App: "feeds", Activities: []program.Activity{
		{Name: activityPost, Remote: true, Concurrency: attemptsMax}, {Name: activityPostSlow, Remote: true, Concurrency: slowAttemptsMax},
	}}
	for _, kind := range slices.Sorted(maps.Keys(p.feeds)) {
		served := described
		if !p.IsStream(kind) {
			served = slices.DeleteFunc(slices.Clone(described), func(h msg.Handler) bool { return h.Name == HandlerWrite || h.Name == handlerSettle })
		}
		d.Kinds = append(d.Kinds, msg.Kind{Name: kind, Prompt: true, Handlers: served})
		d.Views = append(d.Views, program.View{Kind: kind, Show: p.show, Explain: explain})
	}
	return d
}

// IsStream reports whether a kind is that of a declared stream.
func (p *Program) IsStream(kind string) bool { return p.feeds[kind] != nil && p.feeds[kind].Stream }

// Turn implements program.Program.
func (p *Program) Turn(ctx context.Context, in *msg.Turn) *msg.Outcome {
	return program.RunOwn(in, func(o *msg.Outcome) error {
		h, known := handlers[in.Message.Handler]
		if !known {
			return fmt.Errorf("no handler %q in this version", in.Message.Handler)
		}
		t := &turn{Turn: in, ctx: ctx, feed: p.feeds[in.Message.Target.Kind], outcome: o, program: p}
		if err := t.open(&in.State, p.config.Restored); err != nil {
			return err
		}
		return h.run(t)
	})
}
