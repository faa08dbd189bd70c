package cloudstate

import (
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file gives the events of an entity to the topic of its event log, for sinks (docs/adr/0070). An export is a
// follower without a service. It has one batch on its way, and moves with the topic's answer.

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
func (t *turn) exporters() []Consumer {
	if id := msg.HeaderOf(t.Message.Headers, headerExport); id != "" {
		return []Consumer{Exporter(id)}
	}
	return nil
}

// exportNext sends the events behind the position of an export, if there are any.
func (t *turn) exportNext(f *Follower, refusals uint32) error {
	app, id := SplitKey(t.Message.Target.Key)
	log := persistenceID(t.Message.Target.Key)
	x := topic.Export{ID: strings.TrimPrefix(f.Consumer.Group, exportPrefix), Refusals: refusals}
	for n, bytes := f.Sent+1, 0; n <= f.Until && len(x.Events) < exportEventsMax; n++ {
		event, err := t.event(n)
		if err != nil {
			return err
		}
		if bytes += len(event.Type) + len(event.Value); bytes > exportBytesMax && len(x.Events) > 0 {
			break
		}
		x.Events = append(x.Events, *loggedEvent(log, id, n, event))
	}
	if f.Busy = len(x.Events) > 0; f.Busy {
		t.send(topic.Ref("events/"+app+"/"+log), topic.HandlerExport, &x)
	}
	t.change(msg.ChangePut, fieldFollowers, f.Consumer.Group, f)
	return nil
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
	}
	f.Sent += a.Taken
	return t.exportNext(&f, a.Refusals)
}
