package connect

import (
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// This file has the stored forms. The numbers of fields are in the log, and never change.

// root is the root of a source. Each receipt writes it, so the rule and the position are in a map.
type root struct {
	Serial      uint64 // last number of a read or a batch
	Reading     uint64 // serial of the read that counts; 0: there is none
	Open        uint64 // records that were sent and have no receipt, or that wait
	Bytes       uint64 // of their batches
	Letter      uint64 // last id of a dead letter
	LetterBytes uint64
	Repeats     uint64 // dead letters with Repeat
	Taken       uint64 // records that have taken effect
	Skipped     uint64 // tombstones, events of other types, debounced records, and repeats with the policy attach
	Behind      uint64 // events that the entities of a log have announced, and that are not taken
	Failures    uint32 // of reads, in a row
	Refusals    uint32 // rounds of waiting records since the last success
	Window      uint32 // waiting records for the next round; 0: a batch
	Paused      bool
	Lost        bool   // the source cannot continue at its position
	Retrying    bool   // the reminder for waiting records is set
	Problem     string // of the last read
	Warning     string // of the last batch
	Refusal     string // why records wait
	PassedOn    uint64 // see turn.passOn
	Deleted     bool   // the entity only keeps the position and the ids, for a later source with this name
	Revived     bool   // the position is from before a deletion, and no read has compared it with the topic
}

// Fields implements codec.Noun.
func (r *root) Fields(v *codec.Visitor) {
	for n, number := range [...]*uint64{&r.Serial, &r.Reading, &r.Open, &r.Bytes, &r.Letter, &r.LetterBytes, &r.Taken, &r.Skipped} {
		codec.Number(v, msg.FieldNumber(1+n), 64, number)
	}
	codec.Number(v, 9, 32, &r.Failures)
	codec.Number(v, 10, 32, &r.Refusals)
	v.Bool(11, &r.Paused)
	v.Bool(12, &r.Lost)
	v.Bool(13, &r.Retrying)
	v.Text(14, &r.Problem)
	v.Text(15, &r.Refusal)
	codec.Number(v, 16, 32, &r.Window)
	codec.Number(v, 17, 64, &r.Behind)
	v.Bool(18, &r.Deleted)
	v.Bool(19, &r.Revived)
	codec.Number(v, 1818, 64, &r.Repeats)
	v.Text(1819, &r.Warning)
	codec.Number(v, 1920, 64, &r.PassedOn)
}

// address has the parts of a rule that decide whose a record is. Release 0.4.0 has stored none.
type address struct{ To, Key string }

func (a *address) fields(v *codec.Visitor) {
	v.Text(1090, &a.To)
	v.Text(1091, &a.Key)
}

// sent counts the receipts that a batch lacks.
type sent struct {
	Records uint64
	To      string // the sort of the target. A topic has one receipt for all records
	Time    msg.Time
	Address address
}

// Fields implements codec.Noun.
func (s *sent) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 64, &s.Records)
	v.Text(2, &s.To)
	v.Time(3, &s.Time)
	s.Address.fields(v)
}

// letter is a record that has had no effect.
type letter struct {
	Record  broker.Record
	Reason  string
	Time    msg.Time
	Address address // by which it was last sent or refused
	Repeat  bool    // see turn.endRepeat
}

// Fields implements codec.Noun.
func (l *letter) Fields(v *codec.Visitor) {
	v.Sub(1, &l.Record)
	v.Text(2, &l.Reason)
	v.Time(3, &l.Time)
	l.Address.fields(v)
	v.Bool(1818, &l.Repeat)
}

// read is the input of the activity and, with its results, the output.
type read struct {
	Serial uint64
	From   string          // see SourceRule
	At     broker.Position // without an ID, the read only finds the start
	Newest bool            // is that start
	Probe  bool            // the read only checks the broker, so that an idle source loses its problem

	ID      string // of the topic
	Batch   broker.Batch
	Problem string
	Lost    bool
	Held    []uint64 // of the position behind the batch
}

// Fields implements codec.Noun.
func (r *read) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 64, &r.Serial)
	v.Text(2, &r.From)
	v.Sub(3, &r.At)
	v.Bool(4, &r.Newest)
	v.Bool(5, &r.Probe)
	v.Text(6, &r.ID)
	v.Sub(7, &r.Batch)
	v.Text(8, &r.Problem)
	v.Bool(9, &r.Lost)
	v.Numbers(1000, &r.Held)
}

// request is the input of the handlers for operators, in JSON.
type request struct {
	Rule      *SourceRule    `json:"rule,omitempty"`
	Bounds    *broker.Bounds `json:"bounds,omitempty"` // of the topic; nil if the broker was not asked
	To        string         `json:"to,omitempty"`     // of a seek: Oldest, Newest, Nearest, or empty for Offset
	Offset    uint64         `json:"offset,omitempty"`
	Partition *uint32        `json:"partition,omitempty"`
	Force     bool           `json:"force,omitempty"`
	Startup   bool           `json:"startup,omitempty"`
	After     uint64         `json:"after,omitempty"` // the dead letters with ids above After, up to Until
	Until     uint64         `json:"until,omitempty"`
	Kind      string         `json:"kind,omitempty"`    // of an erasure
	Keys      []string       `json:"keys,omitempty"`    // of that kind, sorted
	Counted   []uint64       `json:"counted,omitempty"` // the receipts of open records that the erasure has counted already, sorted
}

// Source is a source as operators see it.
type Source struct {
	Name string `json:"name"`
	SourceRule
	Paused bool `json:"paused,omitempty"`
	// Lag counts the offsets that are not read, and the open records. It is nil if the broker does not answer.
	Lag         *uint64     `json:"lag,omitempty"`
	Open        uint64      `json:"open"`  // records that are read, and whose target has not run
	Taken       uint64      `json:"taken"` // records that have taken effect
	Skipped     uint64      `json:"skipped,omitempty"`
	PassedOn    uint64      `json:"passed_on,omitempty"` // repeated rows that went to the dead letters of the server
	DeadLetters int         `json:"dead_letters"`
	Problem     string      `json:"problem,omitempty"`
	TopicID     string      `json:"topic_id,omitempty"`
	Partitions  []Partition `json:"partitions,omitempty"`
}

// Partition is the position of a source in a partition.
type Partition struct {
	Partition int     `json:"partition"`
	Next      uint64  `json:"next"`
	End       *uint64 `json:"end,omitempty"` // nil if the broker does not answer
}

// Seek is a new position.
type Seek struct {
	// To is oldest, newest, nearest, an offset, or a time in RFC 3339. A sink takes the first two, or the
	// number of an event.
	To        string  `json:"to"`
	Partition *uint32 `json:"partition,omitempty"` // of a source; nil means all
}

// Letters is a page of the dead letters of a source.
type Letters struct {
	Letters []Letter `json:"letters"`
	More    bool     `json:"more,omitempty"`
}

// Letter is a dead letter with the bytes of its record.
type Letter struct {
	ID        uint64         `json:"id"`
	Time      time.Time      `json:"time"`
	Reason    string         `json:"reason"`
	Partition uint32         `json:"partition"`
	Offset    uint64         `json:"offset"`
	RecordID  string         `json:"record_id"`
	Key       []byte         `json:"key_base64,omitempty"`
	TargetKey string         `json:"target_key,omitempty"` // by the present rule, for a record without a key
	Value     []byte         `json:"value_base64,omitempty"`
	Null      bool           `json:"null,omitempty"`
	Headers   []LetterHeader `json:"headers,omitempty"`
}

// LetterHeader is a header of a record.
type LetterHeader struct {
	Name  string `json:"name"`
	Value []byte `json:"value_base64"`
}

// handled is the result of a turn that redelivers or discards dead letters.
type handled struct {
	Count int    `json:"count"`
	Last  uint64 `json:"last,omitempty"`  // id of the last one, if more follow
	Until uint64 `json:"until,omitempty"` // of those
}
