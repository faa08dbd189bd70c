package topic

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

// The numbers of fields are in the log, and never change.

// Output is the definition of a sink.
type Output struct {
	To          string // BROKER/TOPIC
	ExactlyOnce bool
	Raw         bool // a record has only the body of its event
	Newest      bool // it has begun behind the events that the topic had
}

// Fields implements codec.Noun.
func (o *Output) Fields(v *codec.Visitor) {
	v.Text(1, &o.To)
	v.Bool(2, &o.ExactlyOnce)
	v.Bool(3, &o.Raw)
	v.Bool(4, &o.Newest)
}

// Sink is the part of a subscription that makes it a sink.
type Sink struct {
	Output
	Incarnation string   // within one, a number names one event, and the position only grows
	Since       msg.Time // a restore after this time pauses the sink
	Paused      bool
	Reason      string // of a pause that no operator has asked for
	Writing     bool   // the ticket is that of a task
	Hashes      bool   // the ids of its records have a hash; false until a batch has ended that an earlier release began without
}

// Fields implements codec.Noun.
func (k *Sink) Fields(v *codec.Visitor) {
	v.Sub(1, &k.Output)
	v.Text(2, &k.Incarnation)
	v.Time(3, &k.Since)
	v.Bool(4, &k.Paused)
	v.Text(5, &k.Reason)
	v.Bool(6, &k.Writing)
	v.Bool(1180, &k.Hashes)
}

// SinkRequest is the input of the handlers of sinks.
type SinkRequest struct {
	Name   string
	Output Output  // to set
	Notice *Notice // is sent if the sink is new; may be nil
	Oldest bool    // of a seek
	To     *Place  // of a seek; with neither, the sink moves behind the newest event

	Shown Refusal // of a skip

	Exports  bool // the topic is that of an event log
	Restored bool // a new sink counts as older than the last restore
}

// Fields implements codec.Noun.
func (r *SinkRequest) Fields(v *codec.Visitor) {
	v.Text(1, &r.Name)
	v.Sub(2, &r.Output)
	codec.Optional(v, 3, &r.Notice)
	v.Bool(4, &r.Oldest)
	codec.Optional(v, 5, &r.To)
	v.Bool(6, &r.Exports)
	v.Bool(7, &r.Restored)
	codec.Optional(v, 8, &r.Shown.Event)
	v.Text(9, &r.Shown.Problem)
}

// Refusal names the event or row that an operator wants to skip. A row has no number, so its problem stands for it.
type Refusal struct {
	Event   *Place // nil means any
	Problem string // empty means any
}

// Check returns an error unless a sink is still stopped at the event or row. Event is nil for a row.
func (r Refusal) Check(sink string, event *Place, problem string) *msg.Error {
	if (r.Event == nil || (event != nil && *r.Event == *event)) && (r.Problem == "" || r.Problem == problem) {
		return nil
	}
	return msg.Errorf(msg.CodeConflict, "sink %s has moved on to another event or row: look at its present problem first", sink)
}

// Notice is a message for the list of sinks, or for a source.
type Notice struct {
	Target  msg.Ref
	Handler string
	Body    []byte
}

// Fields implements codec.Noun.
func (n *Notice) Fields(v *codec.Visitor) {
	v.Text(1, &n.Target.Kind)
	v.Text(2, &n.Target.Key)
	v.Text(3, &n.Handler)
	v.Bytes(4, &n.Body)
}

// SinkStatus is a sink with its progress.
type SinkStatus struct {
	Sink
	Next    uint64 // number of the first event that the broker has not acknowledged
	Lag     uint64
	Problem string
	Refused bool // the Problem is that of one event or row, which can be skipped
}

// Fields implements codec.Noun.
func (s *SinkStatus) Fields(v *codec.Visitor) {
	v.Sub(1, &s.Sink)
	codec.Number(v, 2, 64, &s.Next)
	codec.Number(v, 3, 64, &s.Lag)
	v.Text(4, &s.Problem)
	v.Bool(1000, &s.Refused)
}

// write is the input of ActivityWrite.
type write struct {
	receiver string // for spans, if Sink is the ticket of a redelivery; not stored

	Sink        string
	Output      Output
	Incarnation string
	Ticket      string
	First       uint64 // number of the first event
	Events      []encodedEvent
	Hashes      bool // see Sink
}

// Fields implements codec.Noun.
func (w *write) Fields(v *codec.Visitor) {
	v.Text(1, &w.Sink)
	v.Sub(2, &w.Output)
	v.Text(3, &w.Incarnation)
	v.Text(4, &w.Ticket)
	codec.Number(v, 5, 64, &w.First)
	codec.Repeated(v, 6, &w.Events)
	v.Bool(1180, &w.Hashes)
}

// encodedEvent is an Event as the topic keeps it. A turn need not decode it.
type encodedEvent []byte

func (e encodedEvent) isErased() bool { return len(e) == 0 }

// Fields implements codec.Noun.
func (e *encodedEvent) Fields(v *codec.Visitor) { v.Bytes(1, (*[]byte)(e)) }
