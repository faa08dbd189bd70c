package topic

import (
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/post"
)

// The numbers of fields are in the log, and never change.

// Root is the root of a topic.
type Root struct {
	Next    uint64 // number of the next event, from 0
	First   uint64 // number of the oldest event that the topic keeps
	Bytes   uint64 // size of the events that the topic keeps
	Deleted bool   // only the subscriptions are left: they get events that are published later
	Paced   bool   // a source feeds it, so actors acknowledge some events
	Export  string // id of the last export of an event log; see Export
	Lagging bool   // it is in LaggingMap

	Erasures uint64        // counts them, so that each has a record
	AgeMax   time.Duration // of an event; 0: any
	AgeSince msg.Time      // when the topic first had an AgeMax; it replaces a missing Event.Stored
	Expiry   msg.Time      // of the reminder that erases old events; 0: each turn looks for them
}

// Fields implements codec.Noun.
func (r *Root) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 64, &r.Next)
	codec.Number(v, 2, 64, &r.First)
	codec.Number(v, 3, 64, &r.Bytes)
	v.Bool(1000, &r.Deleted)
	v.Bool(1001, &r.Paced)
	v.Text(1002, &r.Export)
	codec.Number(v, 1003, 64, &r.Erasures)
	codec.Number(v, 1004, 64, &r.AgeMax)
	v.Time(1005, &r.AgeSince)
	v.Time(1006, &r.Expiry)
	v.Bool(1810, &r.Lagging)
}

// Event is an event that a topic takes, keeps or delivers.
type Event struct {
	Topic        string // the topic sets it
	Subscription string // of a delivery: the name, or the id at an actor
	Number       uint64 // the topic sets it
	ContentType  string
	Body         []byte
	Ticket       string       // of a delivery that needs an Ack
	URL          string       // of a delivery to a URL
	Attributes   []msg.Header // of CloudEvents, without "ce-"; see Complete
	Form         Form         // may be 0; see Data
	Literals     []string     // names of the attributes that are numbers or bools in the JSON format
	Base64       bool         // the data was published as data_base64
	Stored       msg.Time     // the topic sets it; 0 up to release 0.3.0
	Secrets      Secrets      // of a delivery to a URL
	Hashed       bool         // without Attributes: its id for URLs and brokers ends with a hash; see idHash
	Receipt      string       // of a delivery to a URL: post.ReceiptRequired or empty
	Trace        string       // of its cause, as in msg.Message.Traceparent; a topic keeps it only with tracing

	// Of the record from which a source has made the event, for sinks.
	Key    []byte       // empty: see recordKey
	Others []msg.Header // its headers that are no attributes
	Null   bool         // its value; an event with attributes has "tombstone" instead

	EmptyKey, NullKey bool     // in place of Key
	NullOthers        []uint64 // ascending indexes of the Others whose values are null
}

// Fields implements codec.Noun.
func (e *Event) Fields(v *codec.Visitor) {
	v.Text(1, &e.Topic)
	v.Text(2, &e.Subscription)
	codec.Number(v, 3, 64, &e.Number)
	v.Text(4, &e.ContentType)
	v.Bytes(5, &e.Body)
	v.Text(6, &e.Ticket)
	v.Text(7, &e.URL)
	v.Headers(1000, &e.Attributes) // an older version may do without them
	codec.Number(v, 1001, 8, &e.Form)
	v.Texts(1002, &e.Literals)
	v.Bytes(1003, &e.Key)
	v.Headers(1004, &e.Others)
	v.Bool(1005, &e.Null)
	v.Bool(1006, &e.EmptyKey)
	v.Bool(1007, &e.NullKey)
	v.Numbers(1008, &e.NullOthers)
	v.Time(1009, &e.Stored)
	v.Text(1010, &e.Secrets.Secret)
	v.Text(1011, &e.Secrets.OldSecret)
	v.Text(1120, &e.Trace)
	v.Bool(1110, &e.Base64)
	v.Bool(1301, &e.Hashed)
	v.Text(1310, &e.Receipt)
}

// Secrets sign the deliveries to a URL. No answer has them. Their JSON is stored.
type Secrets struct {
	Secret    string `json:"secret,omitempty"`
	OldSecret string `json:"old_secret,omitempty"`
}

// Check returns an error if a secret is malformed.
func (s Secrets) Check() error { return post.CheckSecrets(s.Secret, s.OldSecret) }

// Receiver is the body of the request that sets a subscription.
type Receiver struct {
	answer.Receiver
	Secrets
}

// Batch has events that are published together.
type Batch struct{ Events []Event }

// Fields implements codec.Noun.
func (b *Batch) Fields(v *codec.Visitor) { codec.Repeated(v, 1, &b.Events) }

// Subscription has a receiver and its position. Without URL, Target and Sink, the receiver is an actor of
// KAR, whose own fields have the numbers 1 to 4.
type Subscription struct {
	Oldest bool // start with the oldest event that the topic keeps
	URL    string
	// Target gets the data of each event. Without a key, the subject of the event is the key. A hidden
	// kind gets the Event instead, and answers with an Ack.
	Target  msg.Ref
	Handler string // of Target
	Sink    *Sink  // not nil: a broker gets the events, in batches
	Receipt string // of a URL: see post.CheckReceipt; a stored one is never post.ReceiptNone
	Secrets
	Position
}

// Position is the progress of a subscription. It is zero while the receiver has all events, so such
// a subscription is not written for each one.
type Position struct {
	Next     uint64 // number of the first event that the receiver does not have
	Ticket   string // of the Ack for which the subscription waits
	Failures uint32 // of the deliveries of that event
	Problem  string // of the last one
	Refused  bool   // the receiver does not have that event, and will not take it as it is
	Erasing  bool   // the delivery with the Ticket may have a copy of an erased event
}

// Fields implements codec.Noun.
func (s *Subscription) Fields(v *codec.Visitor) {
	v.Bool(5, &s.Oldest)
	v.Text(6, &s.URL)
	v.Text(7, &s.Target.Kind)
	v.Text(8, &s.Target.Key)
	v.Text(9, &s.Handler)
	codec.Number(v, 10, 64, &s.Next)
	v.Text(11, &s.Ticket)
	codec.Number(v, 12, 32, &s.Failures)
	v.Text(13, &s.Problem)
	codec.Optional(v, 14, &s.Sink)
	v.Bool(1000, &s.Refused)
	v.Bool(1001, &s.Erasing)
	v.Text(1002, &s.Secret)
	v.Text(1003, &s.OldSecret)
	v.Text(1310, &s.Receipt)
}

// Subscriber names a subscription, to set or remove it. One that exists keeps its position.
type Subscriber struct {
	Actor        string // key of an actor of KAR; may be empty
	Name         string // has no slash, unless there is an actor
	Subscription Subscription
	From         *Place // moves the position; of a skip: the event that must be the next one. It may be nil
}

// Fields implements codec.Noun.
func (s *Subscriber) Fields(v *codec.Visitor) {
	v.Text(1, &s.Actor)
	v.Text(2, &s.Name)
	v.Sub(3, &s.Subscription)
	codec.Optional(v, 4, &s.From)
}

// Place is the number of an event.
type Place struct{ Number uint64 }

// Fields implements codec.Noun.
func (p *Place) Fields(v *codec.Visitor) { codec.Number(v, 1, 64, &p.Number) }

// Ack lets a subscription continue.
type Ack struct {
	Ticket    string
	Delivered bool   // the receiver has the event
	Problem   string // why the delivery has failed; with neither, a pause has ended

	// Of the write of a sink, in place of Delivered.
	Incarnation string // empty: nothing was tried
	Next        uint64 // number behind the batch, which the broker has
	Diverged    bool   // the broker has other events with these numbers

	Busy bool // the Problem is only that the receiver is slow, so it is not logged

	Refused      bool   // the Problem lasts; for a sink it is that of the event Next
	PauseSeconds uint32 // for which the receiver has asked
}

// Fields implements codec.Noun.
func (a *Ack) Fields(v *codec.Visitor) {
	v.Text(1, &a.Ticket)
	v.Bool(2, &a.Delivered)
	v.Text(3, &a.Problem)
	v.Text(4, &a.Incarnation)
	codec.Number(v, 5, 64, &a.Next)
	v.Bool(6, &a.Diverged)
	v.Bool(7, &a.Busy)
	v.Bool(1000, &a.Refused)
	codec.Number(v, 1001, 32, &a.PauseSeconds)
}
