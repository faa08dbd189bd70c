package connect

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/topic"
	"github.com/holdfast-io/holdfast/internal/program/viewsink"
)

// This file has the rules and the names of sinks. Packages topic and viewsink run them.

// SinkRule is the definition of a sink.
type SinkRule struct {
	From        string `json:"from"`                   // topic/NAME, events/APP/PERSISTENCE-ID or view/NAME
	To          string `json:"to"`                     // BROKER/TOPIC; for a view also DATABASE/TABLE or topic/NAME
	Start       string `json:"start,omitempty"`        // oldest or newest, for a new sink; empty: oldest
	ExactlyOnce bool   `json:"exactly_once,omitempty"` // with Kafka's transactions
	Raw         bool   `json:"raw,omitempty"`          // a record has only the body of its event, as for KAR
}

// Sink is a sink as operators see it.
type Sink struct {
	Name string `json:"name"`
	SinkRule
	Paused      bool   `json:"paused,omitempty"`
	Lag         uint64 `json:"lag"`               // events, or rows of a view, that the broker has not acknowledged
	Next        uint64 `json:"next"`              // number of the first one
	Copying     bool   `json:"copying,omitempty"` // it has not yet written all rows of its view once
	Incarnation string `json:"incarnation,omitempty"`
	Problem     string `json:"problem,omitempty"`
	Refused     bool   `json:"refused,omitempty"` // the problem is that of one event or row, which can be skipped
}

// The sorts of a sink's From.
const (
	fromTopic  = "topic/"
	fromEvents = "events/" // the topic has the whole text as its name
	fromView   = "view/"
)

func topicOf(from string) msg.Ref { return topic.Ref(strings.TrimPrefix(from, fromTopic)) }

// sinkRef returns the entity that runs a sink.
func sinkRef(name, from string) msg.Ref {
	if of, ok := strings.CutPrefix(from, fromView); ok {
		return viewsink.Ref(name, of)
	}
	return topicOf(from)
}

// CheckSink returns an error unless this server can run a sink. It asks no broker.
func (c *Config) CheckSink(name string, r *SinkRule) *msg.Error {
	log, isLog := strings.CutPrefix(r.From, fromEvents)
	app, id, _ := strings.Cut(log, "/")
	switch err := msg.ValidName(name); {
	case err != nil:
		return msg.Invalid("invalid name of a sink: %s", reason(err))
	case r.View() != "":
		return c.checkViewSink(r)
	case !strings.HasPrefix(r.From, fromTopic) && (!isLog || app == "" || id == ""), msg.ValidKey(topicOf(r.From).Key) != nil:
		return msg.Invalid("from is %.100q: want topic/NAME, events/APP/PERSISTENCE-ID or view/NAME", r.From)
	case !slices.Contains([]string{"", Oldest, Newest}, r.Start):
		return msg.Invalid("start is %.100q: want oldest or newest", r.Start)
	}

	if err := c.checkPlace("to", r.To); err != nil {
		return err
	}
	if name, _, _ := strings.Cut(r.To, "/"); r.ExactlyOnce && !c.Brokers[name].Traits().Transactions {
		return msg.Invalid("broker %s has no transactions: leave exactly_once out, or use Kafka", name)
	}
	return nil
}

// SinkMessage returns the message with which a turn makes a sink, or sets its rule again. The sink exists before the
// events that the same entity publishes later. Nothing checks the rule: one that does not work shows a problem. The
// name must be valid (msg.ValidName), and have only this From.
func SinkMessage(name string, rule SinkRule) msg.Outgoing {
	return rule.setting(name, rule.notice(name))
}

func (r *SinkRule) notice(name string) *topic.Notice {
	return &topic.Notice{Target: directoryRef, Handler: handlerSetSink, Body: jsonPayload(sinkEntry{Name: name, Rule: *r}).Body}
}

func (r *SinkRule) request(name string, notice *topic.Notice) *topic.SinkRequest {
	output := topic.Output{To: r.To, ExactlyOnce: r.ExactlyOnce, Raw: r.Raw, Newest: r.Start == Newest}
	return &topic.SinkRequest{Name: name, Output: output, Notice: notice, Exports: strings.HasPrefix(r.From, fromEvents)}
}

func (r *SinkRule) setting(name string, notice *topic.Notice) msg.Outgoing {
	return toSink(r.From, topic.HandlerSinkSet, r.request(name, notice))
}

func toSink(from, handler string, r *topic.SinkRequest) msg.Outgoing {
	return msg.Outgoing{Target: sinkRef(r.Name, from), Handler: handler, Payload: payload(r)}
}

// The handlers of the directory for sinks. Creations and deletions pass it, so topics get them in its order.
const (
	handlerSetSink    = "set-sink"    // sinkEntry
	handlerDeleteSink = "delete-sink" // sinkEntry
	handlerRestored   = "restored"    // lets each sink store its pause
)

// sinkEntry is the input of these handlers, in JSON.
type sinkEntry struct {
	Name     string   `json:"name,omitempty"`
	Rule     SinkRule `json:"rule,omitzero"`
	Startup  bool     `json:"startup,omitempty"`  // a refusal must not stop the server
	Restored msg.Time `json:"restored,omitempty"` // of a start: see topic.Config
}

func directoryRequest(handler string, e sinkEntry) *msg.Request {
	return &msg.Request{Hidden: true, Target: directoryRef, Handler: handler, Payload: jsonPayload(e)}
}

// describeSinks adds the requests of a start.
func (c *Config) describeSinks(d *program.Description) {
	for _, name := range slices.Sorted(maps.Keys(c.Sinks)) {
		d.Startup = append(d.Startup, *directoryRequest(handlerSetSink, sinkEntry{Name: name, Rule: c.Sinks[name], Startup: true, Restored: c.Restored}))
	}
	if c.Restored != 0 { // last, so that the sinks above see whether this is the first start
		d.Startup = append(d.Startup, *directoryRequest(handlerRestored, sinkEntry{Restored: c.Restored}))
	}
}

func otherFrom(name, has, wanted string) *msg.Error {
	return msg.Errorf(msg.CodeConflict, "sink %s has a position in %s, not in %s: delete it first, or use another name", name, has, wanted)
}

// runSinks runs a turn of the directory for sinks.
func runSinks(m *msg.Message, fields msg.Fields, o *msg.Outcome) error {
	var e sinkEntry
	if err := json.Unmarshal(m.Payload.Body, &e); err != nil {
		return err
	}

	from, found := fields.Entry(mapSinks, e.Name)
	_, restarted := fields.Entry(mapRestores, numberKey(uint64(e.Restored)))
	o.Exempt = true
	switch {
	case m.Handler == handlerRestored:
		if !restarted && fields.Len(mapSinks) > 0 {
			o.Changes = []msg.Change{{Kind: msg.ChangePut, Field: mapRestores, Key: numberKey(uint64(e.Restored)), Value: []byte{1}}}
		}
		fields.Entries(mapSinks, func(name string, from []byte) bool {
			o.Sends = append(o.Sends, toSink(string(from), topic.HandlerSinkCheck, &topic.SinkRequest{Name: name}))
			return true
		})
	case m.Handler == handlerDeleteSink && !found:
		o.Err = topic.NoSink(e.Name)
	case m.Handler == handlerDeleteSink:
		o.Changes = []msg.Change{{Kind: msg.ChangeRemove, Field: mapSinks, Key: e.Name}}
		o.Tail = new(toSink(string(from), topic.HandlerSinkDelete, &topic.SinkRequest{Name: e.Name}))
	case !found && e.Startup && e.Rule.checkStart(namesIn(fields, mapSinks, e.Rule.From)) != nil:
		o.Report("sink " + e.Name + " is not set: " + e.Rule.checkStart(namesIn(fields, mapSinks, e.Rule.From)).Message)
	case !found:
		o.Root = &msg.Payload{Body: []byte("{}")}
		o.Changes = []msg.Change{{Kind: msg.ChangePut, Field: mapSinks, Key: e.Name, Value: []byte(e.Rule.From)}}
		fallthrough
	case string(from) == e.Rule.From:
		r := e.Rule.request(e.Name, nil)
		r.Restored = e.Restored != 0 && !restarted // the first server may have had it since the backup
		o.Tail = new(toSink(e.Rule.From, topic.HandlerSinkSet, r))
	case e.Startup:
		// A refusal must not stop a server that starts, so it is only reported.
		o.Report(otherFrom(e.Name, string(from), e.Rule.From).Message)
	default:
		o.Err = otherFrom(e.Name, string(from), e.Rule.From)
	}
	return nil
}
