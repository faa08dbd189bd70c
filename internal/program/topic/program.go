package topic

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/post"
	"github.com/holdfast-io/holdfast/internal/program/service/publish"
)

// Names in the log.
const (
	Kind          = publish.Kind   // of all topics
	Activity      = `\topic-post`  // delivers an Event to its URL, and returns an Ack
	ActivityWrite = `\sink-write`  // writes the batch of a sink, and returns an Ack
	activityAgain = `\topic-again` // delivers a skipped event; see performAgain
	ActorKind     = `\kar-actor`
	ActorHandler  = "event" // gets an Event
)

// The handlers, with their input and output.
const (
	HandlerCreate      = "create"               // remote.Answer with Found
	HandlerDelete      = "delete"               // remote.Answer with Found
	HandlerPublish     = "publish"              // Event
	HandlerBatch       = "batch"                // Batch
	HandlerSubscribe   = "subscribe"            // Subscriber; a URL keeps the Secrets that it has
	HandlerSigned      = "subscribe-signed"     // Subscriber, whose Secrets count even if they are empty
	HandlerKeepSecrets = "subscribe-kept"       // Subscriber, which must have Secrets to keep
	HandlerUnsubscribe = "unsubscribe"          // Subscriber
	HandlerSkip        = "skip"                 // Subscriber
	HandlerSkipAt      = "skip-at"              // Subscriber with From. An older node would ignore that in HandlerSkip, but refuses this handler
	HandlerAck         = "ack"                  // Ack
	HandlerKeyless     = publish.HandlerKeyless // JSON; see handleKeyless
	HandlerDescribe    = "describe"             // answer.Topic as JSON; reads
	HandlerRead        = "read"                 // Place: Batch; reads
)

var handlers = map[string]func(*turn) error{
	HandlerCreate:      (*turn).handleCreate,
	HandlerDelete:      (*turn).handleDelete,
	HandlerPublish:     decoding(func(t *turn, e *Event) error { return t.handleBatch(&Batch{[]Event{*e}}) }),
	HandlerBatch:       decoding((*turn).handleBatch),
	HandlerSubscribe:   decoding((*turn).handleSubscribe),
	HandlerSigned:      decoding((*turn).handleSubscribe),
	HandlerKeepSecrets: decoding((*turn).handleSubscribe),
	HandlerUnsubscribe: decoding((*turn).handleUnsubscribe),
	HandlerSkip:        decoding((*turn).handleSkip),
	HandlerSkipAt:      decoding((*turn).handleSkip),
	HandlerAck:         decoding((*turn).handleAck),
	publish.Handler:    (*turn).handleEmit,
	HandlerKeyless:     (*turn).handleKeyless,
	HandlerDescribe:    (*turn).handleDescribe,
	HandlerRead:        decoding((*turn).handleRead),

	publish.HandlerErase:  (*turn).handleErase,
	publish.HandlerAge:    (*turn).handleAge,
	publish.HandlerExpire: (*turn).handleExpire,

	HandlerSinkSet:    decoding((*turn).handleSinkSet),
	HandlerSinkDelete: decoding((*turn).handleSinkDelete),
	HandlerSinkPause:  forSink((*turn).pauseSink),
	HandlerSinkResume: forSink((*turn).resumeSink),
	HandlerSinkSeek:   forSink((*turn).seekSink),
	HandlerSinkSkip:   forSink((*turn).skipInSink),
	HandlerSinkSkipAt: forSink((*turn).skipInSink),
	HandlerSinkCheck:  forSink(func(*turn, *SinkRequest, *Subscription) {}),
	HandlerSinkShow:   decoding((*turn).handleSinkShow),

	HandlerRelay:      decoding((*turn).handleRelay),
	HandlerFeed:       decoding((*turn).handleFeed),
	HandlerExport:     decoding((*turn).handleExport),
	HandlerExportShow: (*turn).handleExportShow,
}

func modeOf(handler string) msg.Mode {
	if handler == HandlerDescribe || handler == HandlerRead || handler == HandlerSinkShow || handler == HandlerExportShow {
		return msg.ModeRead
	}
	return msg.ModeUpdate
}

// steers reports whether operators need a handler also while the disk or a queue is full.
func steers(handler string) bool {
	return strings.HasPrefix(handler, "sink-") && handler != HandlerSinkShow || handler == publish.HandlerErase || handler == publish.HandlerAge
}

func decoding[T any, P interface {
	*T
	codec.Noun
}](handle func(*turn, P) error) func(*turn) error {
	return func(t *turn) error {
		input := P(new(T))
		if err := codec.DecodeKnown("input", t.Message.Payload.Body, input); err != nil {
			return err
		}
		return handle(t, input)
	}
}

// Ref returns the entity of a topic.
func Ref(name string) msg.Ref { return msg.Ref{Kind: Kind, Key: name} }

// Config configures a Program. The zero value is valid.
type Config struct {
	Kinds      []msg.Kind        // whose handlers may subscribe
	Prefixes   post.Prefixes     // of the URLs that may subscribe
	Loopback   bool              // URLs of this machine may also subscribe
	Transport  http.RoundTripper // nil: post.Shared
	EventsKept uint64            // newest events that a topic keeps for later subscriptions; 0: 1,000
	EventsMax  uint64            // events that a topic keeps for subscriptions that are behind; 0: 100,000

	Brokers  map[string]broker.Conn // of sinks, by name; their owner closes them after the program
	Restored msg.Time               // of the last restore, after all times in its data; 0: there was none

	// Outlet returns the sink of a topic for HandlerRelay. No two sinks get the same unique text.
	Outlet func(topic, unique string) *SinkRequest
}

// Program runs the topics. It keeps the writers of sinks between their batches.
type Program struct {
	config       Config
	handlers     Handlers
	hasDirectory bool // see WithServices
	sender       *post.Sender
	writers      broker.Idle[writer]
	decided      sync.Map // by topic and sink: the ticket of the write that a turn of this program has made, until it begins; also the tickets of redeliveries
	writing      sync.Map // the names of the sinks whose write has begun
}

var _ program.Program = (*Program)(nil)

// New returns a Program.
func New(c Config) *Program {
	c.EventsKept, c.EventsMax = cmp.Or(c.EventsKept, 1000), cmp.Or(c.EventsMax, 100_000)
	sender := post.New(post.Config{Prefixes: c.Prefixes, Loopback: c.Loopback, Transport: cmp.Or(c.Transport, post.Shared())})
	return &Program{config: c, sender: sender, handlers: NewHandlers(c.Kinds)}
}

// serves reports whether a subscription names a handler of the application.
func (p *Program) serves(s *Subscription) bool {
	return p.handlers.Has(s.Target.Kind, s.Handler) && !s.isHidden()
}

// Describe implements program.Program.
func (*Program) Describe() program.Description {
	kind := msg.Kind{Name: Kind, Prompt: true}
	for _, name := range slices.Sorted(maps.Keys(handlers)) {
		kind.Handlers = append(kind.Handlers, msg.Handler{Name: name, Mode: modeOf(name), Steers: steers(name)})
	}
	return program.Description{App: "topics", Kinds: []msg.Kind{kind}, Activities: []program.Activity{{Name: ActivityWrite, Remote: true}, {Name: activityAgain, Remote: true}, {Name: Activity, Remote: true}}}
}

// Turn implements program.Program.
func (p *Program) Turn(_ context.Context, in *msg.Turn) *msg.Outcome {
	return program.RunOwn(in, func(o *msg.Outcome) error {
		handle, known := handlers[in.Message.Handler]
		if !known {
			return fmt.Errorf("no handler %q in this version", in.Message.Handler)
		}
		t := &turn{Turn: in, program: p, outcome: o, fields: in.State.Fields}
		if t.fields == nil {
			t.fields = new(field.View)
		}
		t.subscriptions = t.fields.Len(fieldSubscriptions)
		if err := codec.Decode("Root", in.State.Root.Body, &t.root); err != nil {
			return err
		}
		if err := handle(t); err != nil || o.Err != nil || modeOf(in.Message.Handler) == msg.ModeRead {
			return err
		}
		return t.finish()
	})
}

func payload(n codec.Noun) msg.Payload {
	return msg.Payload{ContentType: codec.ContentType, Body: codec.Append(nil, n)}
}
