package connect

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/topic"
	"github.com/holdfast-io/holdfast/internal/program/viewsink"
)

// Names in the log.
const (
	activityRead = `\source-read`

	handlerSet       = "set"
	handlerEnsure    = "ensure"
	handlerDelete    = "delete"
	handlerPause     = "pause"
	handlerResume    = "resume"
	handlerSeek      = "seek"
	handlerShow      = "show"
	handlerLetters   = "letters"
	handlerRedeliver = "redeliver"
	handlerDiscard   = "discard"
	handlerErase     = "erase"
	handlerBatch     = "batch"  // the outcome of a read
	handlerRetry     = "retry"  // the reminder for waiting records
	handlerPush      = "push"   // a record of a webhook
	handlerLogged    = "logged" // the events of an entity
	handlerExpire    = "expire" // the reminder for the ids of webhooks
)

type handler struct {
	mode msg.Mode
	run  func(*turn) error
}

var handlers = map[string]handler{
	handlerSet:         forOperators(msg.ModeUpdate, (*turn).handleSet),
	handlerEnsure:      forOperators(msg.ModeUpdate, (*turn).handleEnsure),
	handlerDelete:      forOperators(msg.ModeUpdate, (*turn).handleDelete),
	handlerPause:       forOperators(msg.ModeUpdate, (*turn).handlePause),
	handlerResume:      forOperators(msg.ModeUpdate, (*turn).handlePause),
	handlerSeek:        forOperators(msg.ModeUpdate, (*turn).handleSeek),
	handlerShow:        forOperators(msg.ModeRead, (*turn).handleShow),
	handlerLetters:     forOperators(msg.ModeRead, (*turn).handleLetters),
	handlerRedeliver:   forOperators(msg.ModeUpdate, (*turn).handleRemoveLetters),
	handlerDiscard:     forOperators(msg.ModeUpdate, (*turn).handleRemoveLetters),
	handlerErase:       forOperators(msg.ModeUpdate, (*turn).handleErase),
	handlerBatch:       {msg.ModeUpdate, (*turn).handleBatch},
	handlerRetry:       {msg.ModeUpdate, (*turn).handleRetry},
	handlerPush:        {msg.ModeUpdate, (*turn).handlePush},
	handlerLogged:      {msg.ModeUpdate, (*turn).handleLogged},
	handlerExpire:      {msg.ModeUpdate, (*turn).handleExpire},
	msg.HandlerReplied: {msg.ModeUpdate, (*turn).handleReceipt},
}

func forOperators(mode msg.Mode, handle func(*turn, *request) (any, *msg.Error)) handler {
	return handler{mode, func(t *turn) (err error) {
		var r request
		if err := json.Unmarshal(t.Message.Payload.Body, &r); err != nil {
			return err
		}

		creates := t.Message.Handler == handlerSet || t.Message.Handler == handlerEnsure
		forgets := t.Message.Handler == handlerDelete && t.Deleted && r.Force
		if !t.exists() && !creates && !forgets {
			t.outcome.Err = noSource(t.name())
			return nil
		}

		var output any
		output, t.outcome.Err = handle(t, &r)
		if output != nil {
			t.outcome.Output.Body, err = answer.Encode(output)
		}
		return err
	}}
}

func noSource(name string) *msg.Error {
	return msg.UnknownName("source", name, "holdfast source list shows them")
}

func sourceRef(name string) msg.Ref { return msg.Ref{Kind: msg.SourceKind, Key: name} }

// Config configures sources. Without brokers and webhooks, stored ones show what they lack.
type Config struct {
	App      program.Description    // has the targets
	Brokers  map[string]broker.Conn // by name; their owner closes them after the program
	Hooks    []string               // names of the webhooks, sorted
	Sources  map[string]SourceRule  // are set at each start; see CheckSource
	Sinks    map[string]SinkRule    // likewise; see CheckSink
	Restored msg.Time               // see topic.Config
	Short    func() bool            // reports whether a node is short of memory, so that no source reads; may be nil
	Door     Door                   // lets a new source of Sources look for its former name; may be nil
	Limits   Limits

	EventLogs bool                         // the server has those of Cloudstate
	Databases map[string]viewsink.Database // by name; a broker with that name is its outbox
}

// Limits bound a source. Only tests change the defaults, which zero values stand for.
type Limits struct {
	Batch   int // records of a read; at most 1,000, the default
	Open    int // records whose targets have not run; default 10,000
	Letters int // dead letters at which a source waits; default 1,000
}

// Program runs the sources and their directory. It keeps readers between their batches.
type Program struct {
	config   Config
	handlers topic.Handlers
	readers  broker.Idle[reader]
}

var _ program.Program = (*Program)(nil)

// New returns a Program.
func New(c Config) *Program {
	l := &c.Limits
	l.Batch = cmp.Or(l.Batch, topic.BatchEventsMax)
	l.Open = cmp.Or(l.Open, openMax)
	l.Letters = cmp.Or(l.Letters, lettersMax)
	return &Program{config: c, handlers: topic.NewHandlers(c.App.Kinds)}
}

// Describe implements program.Program.
func (p *Program) Describe() program.Description {
	source := msg.Kind{Name: msg.SourceKind, Prompt: true}
	for _, name := range slices.Sorted(maps.Keys(handlers)) {
		source.Handlers = append(source.Handlers, msg.Handler{Name: name, Mode: handlers[name].mode, Steers: !addsWork(name)})
	}
	d := program.Description{App: "sources", Kinds: []msg.Kind{directoryKind(), source}, Activities: []program.Activity{{Name: activityRead, Remote: true}}}
	for _, name := range slices.Sorted(maps.Keys(p.config.Sources)) {
		d.Startup = append(d.Startup, *newRequest(name, handlerSet, &request{Rule: new(p.config.Sources[name]), Startup: true}))
	}
	p.config.describeSinks(&d)
	return d
}

// addsWork reports whether a handler may be refused for lack of room.
func addsWork(handler string) bool { return handler == handlerPush || handler == handlerRedeliver }

// Turn implements program.Program.
func (p *Program) Turn(_ context.Context, in *msg.Turn) *msg.Outcome {
	return program.RunOwn(in, func(o *msg.Outcome) error {
		fields := in.State.Fields
		if fields == nil {
			fields = new(field.View)
		}
		if in.Message.Target.Kind == directoryRef.Kind {
			err := runDirectory(in.Message, fields, o)
			nameInstallation(in, o)
			return err
		}

		h, known := handlers[in.Message.Handler]
		if !known {
			return fmt.Errorf("no handler %q in this version", in.Message.Handler)
		}
		t := &turn{Turn: in, program: p, outcome: o, fields: fields, waiting: fields.Len(fieldWaiting), letters: fields.Len(fieldLetters)}
		if err := codec.Decode("Source", in.State.Root.Body, &t.root); err != nil {
			return err
		}

		o.Exempt = !addsWork(in.Message.Handler)
		err := h.run(t)
		isAbsent := !t.State.Exists && t.stored == nil
		if err != nil || o.Err != nil || o.Delete || h.mode == msg.ModeRead || isAbsent {
			return err
		}
		t.finish()
		return nil
	})
}

// Close implements io.Closer.
func (p *Program) Close() error {
	p.readers.Close()
	return nil
}

func payload(n codec.Noun) msg.Payload {
	return msg.Payload{ContentType: codec.ContentType, Body: codec.Append(nil, n)}
}

// jsonPayload encodes a struct of this package, which has a JSON form.
func jsonPayload(v any) msg.Payload {
	body, _ := answer.Encode(v)
	return msg.Payload{Body: body}
}
