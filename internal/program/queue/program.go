package queue

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program"
)

// The handlers for operators, with their output as JSON. Their input is a Request.
const (
	HandlerSet     = "set"     // answer.Queue; it has no counts for the default of keys
	HandlerPause   = "pause"   // answer.Queue
	HandlerResume  = "resume"  // answer.Queue
	HandlerRevoke  = "revoke"  // answer.Queue
	HandlerStatus  = "status"  // answer.Queue; reads
	HandlerKeys    = "keys"    // KeyPage; reads
	HandlerPermits = "permits" // answer.PermitPage; reads
	HandlerPlace   = "place"   // answer.QueuePlace, without a position unless the ticket waits; reads
)

const (
	handlerKeep = "keep" // at every start of every node; its input has the limits of that node's code
	handlerWake = "wake" // by the reminder of the same name
)

// Request is the input of the handlers for operators.
type Request struct {
	Key     *string             `json:",omitempty"` // nil: the whole queue
	Default bool                `json:",omitempty"` // HandlerSet: of the keys
	Limits  *answer.QueueLimits `json:",omitempty"` // HandlerSet; nil removes the overrides
	Ticket  string              `json:",omitempty"` // HandlerRevoke, HandlerPlace: see TicketID
	After   string              `json:",omitempty"` // HandlerKeys, HandlerPermits: Next of the previous page
	Limit   int                 `json:",omitempty"` // HandlerKeys, HandlerPermits
}

// Payload returns the request as the input of a handler. Its texts must be UTF-8.
func (r *Request) Payload() msg.Payload {
	body, _ := json.Marshal(r) // texts and numbers have a JSON form
	return msg.Payload{Body: body}
}

type handler struct {
	mode msg.Mode
	run  func(*turn) error
}

var handlers = map[string]handler{
	msg.QueueAsk:      forInstances((*turn).handleAsk),
	msg.QueueBegan:    forInstances((*turn).handleBegan),
	msg.QueueRelease:  forInstances((*turn).handleRelease),
	msg.QueueAnnounce: forInstances((*turn).handleAnnounce),
	msg.QueueRetract:  forInstances((*turn).handleRetract),
	msg.QueueOffer:    forInstances((*turn).handleOffer),
	msg.QueueInUse:    forInstances((*turn).handleInUse),
	msg.QueueBlockers: {msg.ModeRead, (*turn).handleBlockers},
	handlerKeep:       {msg.ModeUpdate, (*turn).handleKeep},
	handlerWake:       {msg.ModeUpdate, (*turn).handleWake},
	HandlerSet:        forOperators(msg.ModeUpdate, (*turn).handleSet),
	HandlerLimit:      forRegistry((*settings).apply, (*turn).handleSet),
	HandlerLift:       forRegistry((*settings).lift, (*turn).handleLift),
	HandlerPause:      forOperators(msg.ModeUpdate, (*turn).handlePause),
	HandlerResume:     forOperators(msg.ModeUpdate, (*turn).handlePause),
	HandlerRevoke:     forOperators(msg.ModeUpdate, (*turn).handleRevoke),
	HandlerStatus:     forOperators(msg.ModeRead, (*turn).handleStatus),
	HandlerKeys:       forOperators(msg.ModeRead, (*turn).handleKeys),
	HandlerPermits:    forOperators(msg.ModeRead, (*turn).handlePermits),
	HandlerPlace:      forOperators(msg.ModeRead, (*turn).handlePlace),
}

func forInstances(handle func(t *turn, id string, n *msg.Note)) handler {
	return handler{msg.ModeUpdate, func(t *turn) (err error) {
		t.note, err = msg.DecodeNote(t.Message.Payload.Body)
		if err == nil {
			handle(t, TicketID(t.Message.Sender, t.note.Name), &t.note)
		}
		return err
	}}
}

func forOperators(mode msg.Mode, handle func(*turn, *Request) (any, *msg.Error)) handler {
	return handler{mode, func(t *turn) (err error) {
		var r Request
		if err := json.Unmarshal(t.Message.Payload.Body, &r); err != nil {
			return err
		}

		if !t.declared && t.isUnused() {
			t.outcome.Err = Unknown(t.name())
			return nil
		}

		var output any
		output, t.outcome.Err = handle(t, &r)
		if t.outcome.Err == nil {
			t.outcome.Output.Body, err = answer.Encode(output)
		}
		return err
	}}
}

// Unknown returns the error of a request for a queue that does not exist.
func Unknown(name string) *msg.Error {
	return msg.UnknownName("queue", name, "holdfast queues lists them")
}

// Ref returns the entity of a queue.
func Ref(name string) msg.Ref { return msg.Ref{Kind: msg.QueueKind, Key: name} }

// Door processes requests.
type Door interface {
	Do(ctx context.Context, r *msg.Request) msg.Reply
}

// Read runs a handler of a queue that reads, and decodes its output.
func Read(ctx context.Context, d Door, name, handler string, r *Request, into any) *msg.Error {
	reply := d.Do(ctx, &msg.Request{Operation: msg.OperationPeek, Hidden: true, Target: Ref(name), Handler: handler, Payload: r.Payload()})
	if reply.Err != nil {
		return reply.Err
	}
	if err := json.Unmarshal(reply.Payload.Body, into); err != nil {
		return msg.Errorf(msg.CodeUnavailable, "decode the answer of queue %s: %v; deploy one version to all nodes", name, err)
	}
	return nil
}

// Options has the limits that the code declares.
type Options struct{ Total, PerKey Limits }

// Program runs the queues. It has no state of its own.
type Program struct{ declared map[string]Options }

var _ program.Program = Program{}

// New returns the program of the queues that the code declares, by name. It also serves those of earlier code.
func New(declared map[string]Options) Program { return Program{declared} }

// Describe implements program.Program.
func (p Program) Describe() program.Description {
	kind := msg.Kind{Name: msg.QueueKind, Prompt: true}
	for _, name := range slices.Sorted(maps.Keys(handlers)) {
		kind.Handlers = append(kind.Handlers, msg.Handler{Name: name, Mode: handlers[name].mode, Steers: true})
	}
	d := program.Description{App: "queues", Kinds: []msg.Kind{kind}}
	for _, name := range slices.Sorted(maps.Keys(p.declared)) {
		limits := msg.Payload{Body: codec.Append(nil, &settings{Options: p.declared[name]})}
		d.Startup = append(d.Startup, msg.Request{Operation: msg.OperationCall, Target: Ref(name), Handler: handlerKeep, Payload: limits})
	}
	return d
}

// Declared returns the names of the queues that a program declares, in order.
func Declared(d program.Description) (names []string) {
	for i := range d.Startup {
		if r := &d.Startup[i]; r.Target.Kind == msg.QueueKind {
			names = append(names, r.Target.Key)
		}
	}
	return names
}

// IsServed reports whether a program has the kind of queues.
func IsServed(d program.Description) bool {
	return slices.ContainsFunc(d.Kinds, func(k msg.Kind) bool { return k.Name == msg.QueueKind })
}

// Turn implements program.Program.
func (p Program) Turn(_ context.Context, in *msg.Turn) *msg.Outcome {
	return program.RunOwn(in, func(o *msg.Outcome) error {
		h, known := handlers[in.Message.Handler]
		if !known {
			return fmt.Errorf("no handler %q in this version", in.Message.Handler)
		}

		t := beginTurn(in, o)
		var options Options
		options, t.declared = p.optionsOf(t.name())
		if t.declared {
			t.declare(options)
		} else if !in.State.Exists {
			// No code has told the limits of this queue, so it grants nothing until code declares it or an operator resumes it.
			t.settings.Undeclared = true
		}
		t.declared = t.declared || t.settings.Service == limitApplies

		if err := h.run(t); err != nil || o.Err != nil || h.mode == msg.ModeRead {
			return errors.Join(t.end(), err)
		}
		t.finish()
		return t.end()
	})
}

// optionsOf returns the limits that the code declares for a queue, and reports whether it does. Each program knows those
// of a hidden queue, which therefore needs no startup request, and is not stored before its first ticket.
func (p Program) optionsOf(name string) (Options, bool) {
	if msg.IsRemoteQueue(name) {
		return Options{Total: Limits{Concurrency: msg.RemotePermits}}, true
	}
	options, isDeclared := p.declared[name]
	return options, isDeclared
}

// Perform implements program.Program.
func (Program) Perform(_ context.Context, t *msg.TaskRun, _ func(msg.Payload)) *msg.TaskOutcome {
	return program.NotServed(t, "no queue")
}
