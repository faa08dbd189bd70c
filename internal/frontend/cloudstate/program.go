package cloudstate

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/declared"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// The kinds of entities. Operators see them under these names without the backslash.
const (
	KindAction       = `\cloudstate-action`
	KindCRDT         = `\cloudstate-crdt`
	KindEventSourced = `\cloudstate-eventsourced`
	KindValue        = `\cloudstate-value`
)

// SessionPath is the path at which a server accepts the sessions of proxies.
const SessionPath = "/v1/session/cloudstate"

// Activity is the activity that brings a queued command to a proxy.
const Activity = `\cloudstate-attempt`

// The handlers, with their input and output.
const (
	HandlerLoad   = "load"   // Load: Page; reads
	HandlerCheck  = "check"  // Commit of a direct command without changes and steps: Receipt; reads
	HandlerCommit = "commit" // Commit: Receipt
	HandlerAwait  = "await"  // Await: Result
	HandlerInvoke = "invoke" // Command: Result, if the sender waits
	HandlerResult = "result" // Told
	HandlerDone   = "done"   // remote.Completion of a task
	HandlerExpire = "expire" // Await, from a timer

	HandlerEvent      = "event"      // topic.Event
	HandlerFollow     = "follow"     // Consumer, which gets the events so far
	HandlerUnfollowed = "unfollowed" // Consumer: Page without events, whose After is Follower.Until; reads
)

// handler is a handler that all kinds have.
type handler struct {
	mode msg.Mode
	run  func(*turn) error
}

var handlers = map[string]handler{
	HandlerLoad:   {msg.ModeRead, decoding((*turn).handleLoad)},
	HandlerCheck:  {msg.ModeRead, decoding((*turn).handleCheck)},
	HandlerCommit: {msg.ModeUpdate, decoding((*turn).handleCommit)},
	HandlerAwait:  {msg.ModeUpdate, decoding((*turn).handleAwait)},
	HandlerInvoke: {msg.ModeUpdate, decoding((*turn).handleInvoke)},
	HandlerResult: {msg.ModeUpdate, decoding((*turn).handleResult)},
	HandlerDone:   {msg.ModeUpdate, decoding((*turn).handleDone)},
	HandlerExpire: {msg.ModeUpdate, decoding((*turn).handleExpire)},

	HandlerEvent:      {msg.ModeUpdate, decoding((*turn).handleEvent)},
	HandlerFollow:     {msg.ModeUpdate, decoding((*turn).handleFollow)},
	HandlerUnfollowed: {msg.ModeRead, decoding((*turn).handleUnfollowed)},

	topic.HandlerExported: {msg.ModeUpdate, decoding((*turn).handleExported)},
}

// decoding returns a function that decodes the input of a turn for a handler.
func decoding[T any, P interface {
	*T
	codec.Noun
}](handle func(*turn, P) error) func(*turn) error {
	return func(t *turn) error {
		input := P(new(T))
		if err := codec.Decode("input", t.Message.Payload.Body, input); err != nil {
			t.outcome.Err = msg.Invalid("%v: use a proxy and a server of the same version", err)
			t.outcome.DeadLetter = t.outcome.Err.Message
			return nil
		}
		return handle(t, input)
	}
}

// IsRead reports whether a handler changes nothing.
func IsRead(handler string) bool { return handlers[handler].mode == msg.ModeRead }

// EntityRef returns the entity with an id. Its key is "app/persistence id/id". The name of an
// application has no slash.
func EntityRef(kind, app, persistenceID, id string) msg.Ref {
	return msg.Ref{Kind: kind, Key: app + "/" + url.PathEscape(persistenceID) + "/" + id}
}

// ActionRef returns the entity for one command of an action, which has a unique name. In a Step the
// name is empty: the sender adds one.
func ActionRef(app, service, name string) msg.Ref { return EntityRef(KindAction, app, service, name) }

// SplitKey returns the application and the id in the key of an entity.
func SplitKey(key string) (app, id string) {
	app, rest, _ := strings.Cut(key, "/")
	_, id, _ = strings.Cut(rest, "/")
	return app, id
}

// persistenceID returns the persistence id in the key of an entity.
func persistenceID(key string) string {
	id, _ := url.PathUnescape(strings.SplitN(key, "/", 3)[1]) // EntityRef has escaped it
	return id
}

// Program runs the entities. It has no state of its own.
type Program struct {
	program.Performer
	Bridge connect.Bridge // of the topics that get replies
	Types  *Types         // may be nil
}

var _ program.Program = Program{}

// Describe implements program.Program.
func (p Program) Describe() program.Description {
	var all []msg.Handler
	for _, name := range slices.Sorted(maps.Keys(handlers)) {
		all = append(all, msg.Handler{Name: name, Mode: handlers[name].mode})
	}
	d := program.Description{App: "cloudstate", Activities: []program.Activity{{Name: Activity, Remote: true}}, Index: indexValues()}
	for _, kind := range []string{KindAction, KindCRDT, KindEventSourced, KindValue} {
		d.Kinds = append(d.Kinds, msg.Kind{Name: kind, Prompt: true, Handlers: all})
		d.Views = append(d.Views, program.View{Kind: kind, Show: show, Explain: explain})
	}
	d.Kinds = slices.Insert(d.Kinds, len(d.Kinds)-1, schemaKind())
	return d
}

// Turn implements program.Program.
func (p Program) Turn(_ context.Context, t *msg.Turn) *msg.Outcome {
	return program.RunOwn(t, func(o *msg.Outcome) error {
		if t.Message.Target.Kind == declared.KindSchema {
			return p.schemaTurn(t, o)
		}
		h, known := handlers[t.Message.Handler]
		if !known {
			return fmt.Errorf("no handler %q in this version", t.Message.Handler)
		}
		o.Exempt = t.Message.Handler != HandlerInvoke // handleCommit decides for itself
		current := &turn{Turn: t, outcome: o, bridge: p.Bridge}
		if err := current.open(&t.State); err != nil {
			return err
		}
		if err := h.run(current); err != nil || h.mode == msg.ModeRead {
			return err
		}
		current.finish()
		return nil
	})
}

func payload(n codec.Noun) msg.Payload {
	return msg.Payload{ContentType: codec.ContentType, Body: codec.Append(nil, n)}
}
