package connect

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file has the sources of Cloudstate's event logs (docs/design/cloudstate.md#exports-of-an-event-log). Such a source does not read. It
// has an export, whose id is that of its position, and each entity of the log sends its events and keeps its own place.

// The maps of such a source, by the id of an entity.
const (
	fieldBehind  = "l" // the number of its events that the source has not taken, as a decimal
	fieldBlocked = "p" // why its next event cannot be read yet
)

// headerUnread has the reason why the record of an event has no value.
const headerUnread = "unread"

// exportPrefix begins the id of the export of a source. Its name and a serial follow.
const exportPrefix = "source/"

// Logged has the next events of an entity. The entity gets a topic.Exported.
type Logged struct {
	Export   string
	Entity   msg.Ref
	ID       string // of the entity in its log
	Sent     uint64 // sequence of the event before Events
	Until    uint64 // sequence of the last event that the entity has to send
	Refusals uint32 // see topic.Exported
	Events   []LoggedEvent
}

// Fields implements codec.Noun.
func (l *Logged) Fields(v *codec.Visitor) {
	v.Text(1, &l.Export)
	v.Text(2, &l.Entity.Kind)
	v.Text(3, &l.Entity.Key)
	v.Text(4, &l.ID)
	codec.Number(v, 5, 64, &l.Sent)
	codec.Number(v, 6, 64, &l.Until)
	codec.Number(v, 7, 32, &l.Refusals)
	codec.Repeated(v, 8, &l.Events)
}

// LoggedEvent is an event of an entity.
type LoggedEvent struct {
	Type    string // full name
	Data    []byte // JSON
	Problem string // why it has no Data
	Later   bool   // the problem may end, so the entity waits
}

// Fields implements codec.Noun.
func (e *LoggedEvent) Fields(v *codec.Visitor) {
	v.Text(1, &e.Type)
	v.Bytes(2, &e.Data)
	v.Text(3, &e.Problem)
	v.Bool(4, &e.Later)
}

// IsOfSource reports whether an export is that of a source.
func IsOfSource(export string) bool { return strings.HasPrefix(export, exportPrefix) }

// Message returns the message that gives the events to their source.
func (l *Logged) Message() msg.Outgoing {
	name, _, _ := strings.Cut(strings.TrimPrefix(l.Export, exportPrefix), "/")
	return msg.Outgoing{Target: sourceRef(name), Handler: handlerLogged, Payload: payload(l)}
}

// IsLog reports whether the source takes the events of an event log.
func (r *SourceRule) IsLog() bool { return strings.HasPrefix(r.From, fromEvents) }

func (c *Config) checkLog(r *SourceRule) *msg.Error {
	app, id, _ := strings.Cut(strings.TrimPrefix(r.From, fromEvents), "/")
	switch {
	case msg.ValidName(app) != nil || id == "" || msg.ValidKey(r.From) != nil:
		return msg.Invalid("from is %.100q: want events/APP/PERSISTENCE-ID", r.From)
	case !c.EventLogs:
		return msg.Invalid("the server has no event logs: it does not serve Cloudstate")
	case r.Start == Newest || r.Tombstones != "":
		return msg.Invalid("a source gets all events of a log, and none is null: leave start and tombstones out")
	case (r.Type != "" && slices.Contains(strings.Split(r.Type, ","), "")) || len(r.Type) > msg.KeyBytesMax || strings.ContainsAny(r.Type, " /"):
		return msg.Invalid("type is %.100q: want names such as Joined or shop.Joined, with commas between them", r.Type)
	case r.To == toTopic+"/"+r.From:
		return msg.Invalid("topic %.100q is that of the log's sinks: choose another name", r.From)
	}
	return nil
}

// takes reports whether the rule names a type, with or without its package.
func (r *SourceRule) takes(name string) bool {
	for wanted := range strings.SplitSeq(r.Type, ",") {
		if wanted == "" || wanted == name || strings.HasSuffix(name, "."+wanted) {
			return true
		}
	}
	return false
}

// beginExport lets all events of the log come, and ends an earlier export.
func (t *turn) beginExport() {
	t.moveTo(broker.Position{ID: fmt.Sprintf("%s%s/%x", exportPrefix, t.name(), t.nextSerial())})
	t.Behind = 0
	t.clear(fieldBehind, fieldBlocked)
}

// handleLogged takes the events of an entity, and tells it how many. After none, it asks again later.
func (t *turn) handleLogged() error {
	var l Logged
	if err := codec.Decode("Logged", t.Message.Payload.Body, &l); err != nil {
		return err
	}

	a := topic.Exported{ID: l.Export}
	m := msg.Outgoing{Target: l.Entity, Handler: topic.HandlerExported}
	a.Ended = !t.State.Exists || t.own().position.ID != l.Export
	a.Suspended = !a.Ended && t.Deleted
	if !a.Ended && !a.Suspended {
		if !t.Paused && !t.isUnchecked() && !t.hasTooManyLetters() {
			a.Taken = t.takeLogged(&l)
		}
		t.noteBehind(l.ID, l.Until-l.Sent-a.Taken)
		if a.Taken == 0 {
			a.Refusals = l.Refusals + 1
			m.NotBefore = t.Now.Add(topic.PauseAfter(a.Refusals))
		}
	}

	m.Payload = payload(&a)
	t.outcome.Sends = append(t.outcome.Sends, m)
	return nil
}

// takeLogged returns the number of events that it has taken or skipped.
func (t *turn) takeLogged(l *Logged) (count uint64) {
	rule := &t.own().rule
	blocked := ""
	var records []broker.Record
	for n := range l.Events {
		e := &l.Events[n]
		if !rule.takes(e.Type) {
			t.Skipped++
			count++
			continue
		}

		if e.Later {
			blocked = msg.Shortened(fmt.Sprintf("event %d of %.64q waits: %s", l.Sent+count+1, l.ID, e.Problem), reasonBytesMax)
		}
		if e.Later || !t.hasRoom(len(records)+1) || len(records) == t.program.config.Limits.Batch {
			break
		}
		count++
		records = append(records, e.record(rule.From, l.ID, l.Sent+count))
	}

	t.noteBlocked(l.ID, blocked)
	if t.Open > 0 && rule.target().sort == toTopic { // they would pass a batch that the topic refuses
		t.wait(records, "")
	} else {
		t.take(records)
	}
	return count
}

// record returns an event as a record. The offset keeps the order of an entity's records while they wait.
func (e *LoggedEvent) record(from, id string, sequence uint64) broker.Record {
	r := broker.Record{Offset: sequence, Key: []byte(id), Value: e.Data, ID: fmt.Sprintf("%s/%d", id, sequence), Headers: []msg.Header{
		{Name: "content-type", Value: "application/json"}, {Name: "ce_type", Value: e.Type},
		{Name: "ce_source", Value: strings.SplitN(from, "/", 3)[2]}, {Name: "ce_subject", Value: id},
	}}
	if e.Problem != "" {
		r.Headers = append(r.Headers, msg.Header{Name: headerUnread, Value: e.Problem})
	}
	return r
}

func (t *turn) noteBehind(id string, events uint64) {
	text, _ := t.fields.Entry(fieldBehind, id)
	before, _ := strconv.ParseUint(string(text), 10, 64) // 0 without an entry
	t.Behind += events - before
	switch {
	case events == before:
	case events == 0:
		t.remove(fieldBehind, id)
	default:
		t.put(fieldBehind, id, strconv.AppendUint(nil, events, 10))
	}
}

func (t *turn) noteBlocked(id, why string) {
	switch before, _ := t.fields.Entry(fieldBlocked, id); {
	case why == string(before):
	case why == "":
		t.remove(fieldBlocked, id)
	default:
		t.put(fieldBlocked, id, []byte(why))
		if t.fields.Len(fieldBlocked) == 0 {
			t.report("%s", why)
		}
	}
}

// blocked returns why the first entity waits whose next event cannot be read, or why the source waits for invocations, or "".
func (t *turn) blocked() (why string) {
	why = t.invocationProblem()
	t.fields.Entries(fieldBlocked, func(_ string, value []byte) bool { why = string(value); return false })
	return why
}

// LogSources returns the From of each source that takes an event log, by name.
func (o Operator) LogSources(ctx context.Context) (map[string]string, *msg.Error) {
	all, err := o.directory(ctx, mapSources, "")
	for name, from := range all {
		if !strings.HasPrefix(from, fromEvents) {
			delete(all, name)
		}
	}
	return all, err
}

// LogExport returns the export of such a source. It has no id unless a source has that name and that From.
func (o Operator) LogExport(ctx context.Context, name, from string) (topic.ExportStatus, error) {
	var s Source
	if err := o.call(ctx, name, handlerShow, &request{}, &s); err != nil && err.Code != msg.CodeNotFound {
		return topic.ExportStatus{}, err
	}
	if s.From != from {
		return topic.ExportStatus{}, nil
	}
	return topic.ExportStatus{ID: s.TopicID, Busy: s.Paused || *s.Lag > openMax/2}, nil
}
