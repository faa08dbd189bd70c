package cloudstate

import (
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file gives the events of an entity to the topic of its event log, for sinks (docs/design/cloudstate.md#exports-of-an-event-log),
// or to a source. An export is a follower without a service. It has one batch on its way, and moves with the answer.

const (
	exportPrefix = "sinks " // and the id of the export make the group
	headerExport = "export" // of a commit: that id

	// A batch is small, because each entity of the log may have one on its way. A larger event goes alone.
	exportEventsMax = 100
	exportBytesMax  = 64 << 10
)

// Exporter returns the consumer for the export with an id.
func Exporter(id string) Consumer { return Consumer{Group: exportPrefix + id} }

// ExportHeader returns the header with which a commit gives its events to an export. The body cannot have it,
// because the repeat of a request must have the same body.
func ExportHeader(id string) msg.Header { return msg.Header{Name: headerExport, Value: id} }

func (c *Consumer) isExporter() bool { return c.Service == "" && c.Group != "" }

// exporters returns the consumers that the headers of a commit add.
func (t *turn) exporters() (all []Consumer) {
	for _, h := range t.Message.Headers {
		if h.Name == headerExport && h.Value != "" {
			all = append(all, Exporter(h.Value))
		}
	}
	return all
}

// exportNext sends the events behind the position of an export, if there are any.
func (t *turn) exportNext(f *Follower, refusals uint32) error {
	var events []Any
	for n, bytes := f.Sent+1, 0; n <= f.Until && len(events) < exportEventsMax; n++ {
		event, err := t.event(n)
		if err != nil {
			return err
		}
		bytes += len(event.Type) + len(event.Value)
		if bytes > exportBytesMax && len(events) > 0 {
			break
		}
		events = append(events, event)
	}
	f.Busy = len(events) > 0
	if f.Busy {
		t.export(f, events, refusals)
	}
	t.change(msg.ChangePut, fieldFollowers, f.Consumer.Group, f)
	return nil
}

// export sends events to the topic of the log, or through the schema to a source.
func (t *turn) export(f *Follower, events []Any, refusals uint32) {
	app, id := SplitKey(t.Message.Target.Key)
	log := persistenceID(t.Message.Target.Key)
	export := strings.TrimPrefix(f.Consumer.Group, exportPrefix)
	if connect.IsOfSource(export) {
		l := connect.Logged{Export: export, Entity: t.Message.Target, ID: id, Sent: f.Sent, Until: f.Until, Refusals: refusals}
		for _, e := range events {
			l.Events = append(l.Events, connect.LoggedEvent{Type: e.Type, Data: e.Value})
		}
		t.send(SchemaRef(app), handlerConvert, &l)
		return
	}
	x := topic.Export{ID: export, Refusals: refusals}
	for n, e := range events {
		x.Events = append(x.Events, *loggedEvent(log, id, f.Sent+uint64(n)+1, e))
	}
	t.send(topic.Ref("events/"+app+"/"+log), topic.HandlerExport, &x)
}

func (t *turn) handleExported(a *topic.Exported) error {
	group := exportPrefix + a.ID
	f, err := t.follower(group)
	switch {
	case err != nil || !f.Busy: // an operator has deleted the entity
		return err
	case a.Ended:
		t.change(msg.ChangeRemove, fieldFollowers, group, nil)
		return nil
	case a.Suspended:
		f.Until = f.Sent // the next commit or list that names the export continues here
	}
	f.Sent += a.Taken
	return t.exportNext(&f, a.Refusals)
}
