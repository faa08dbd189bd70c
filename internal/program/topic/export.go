package topic

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

// This file takes the events of an event log for its sinks (docs/design/cloudstate.md#exports-of-an-event-log). An export begins with
// the first sink of the log's topic, and ends with the last one. Within an export, each event is published once.

// The handlers of exports.
const (
	HandlerExport     = "export"      // Export, from an entity
	HandlerExportShow = "export-show" // ExportStatus; reads
	HandlerExported   = "exported"    // of that entity: Exported
)

// Export has the next events of an entity.
type Export struct {
	ID       string
	Events   []Event
	Refusals uint32 // see Exported
}

// Fields implements codec.Noun.
func (e *Export) Fields(v *codec.Visitor) {
	v.Text(1, &e.ID)
	codec.Repeated(v, 2, &e.Events)
	codec.Number(v, 3, 32, &e.Refusals)
}

// Exported answers an Export. The answer of a full topic comes after a pause.
type Exported struct {
	ID       string
	Taken    uint64 // all events, or none
	Refusals uint32 // in a row
	Ended    bool   // the topic takes no more events of this export

	Suspended bool // a deleted source takes none unless it returns, so the entity keeps its place and stops asking
}

// Fields implements codec.Noun.
func (e *Exported) Fields(v *codec.Visitor) {
	v.Text(1, &e.ID)
	codec.Number(v, 2, 64, &e.Taken)
	codec.Number(v, 3, 32, &e.Refusals)
	v.Bool(4, &e.Ended)
	v.Bool(5, &e.Suspended)
}

// ExportStatus describes the export of a topic.
type ExportStatus struct {
	ID   string // empty: there is none
	Busy bool   // the topic is a tenth full, so older events should wait
}

// Fields implements codec.Noun.
func (s *ExportStatus) Fields(v *codec.Visitor) {
	v.Text(1, &s.ID)
	v.Bool(2, &s.Busy)
}

func (t *turn) export() string {
	if !t.hasSink() {
		return ""
	}
	return t.root.Export
}

func (t *turn) handleExport(e *Export) (err error) {
	a := Exported{ID: e.ID}
	m := msg.Outgoing{Target: t.Message.Sender, Handler: HandlerExported}
	t.outcome.Exempt = true
	switch {
	case e.ID != t.export():
		a.Ended = true
		t.root.Deleted = t.root.Deleted || !t.State.Exists
	case t.isFull():
		a.Refusals = e.Refusals + 1
		m.NotBefore = t.Now.Add(PauseAfter(a.Refusals))
	default:
		a.Taken = uint64(len(e.Events))
		err = t.handleBatch(&Batch{e.Events})
	}

	m.Payload = payload(&a)
	t.outcome.Sends = append(t.outcome.Sends, m)
	return err
}

func (t *turn) handleExportShow() error {
	c, r := &t.program.config, &t.root
	busy := r.Next-r.First > c.EventsKept+c.EventsMax/10 || r.Bytes > bytesKept+bytesMax/10
	t.outcome.Output = payload(&ExportStatus{ID: t.export(), Busy: busy})
	return nil
}
