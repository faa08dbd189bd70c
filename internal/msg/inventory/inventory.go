// Package inventory defines the pages in which a partition lists the stored values that a program has to read.
//
// Invariants:
//
//  1. A page ends with the first value that takes it beyond PageBytes. A journal counts as one value, and so do the recent runs of a workflow.
//  2. The pages from the zero Cursor on, with those of fields that have a Rest, have each value that stays in its place meanwhile.
//
// Nothing here is stored, but the reader may be of a later release than the server.
package inventory

import (
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

// PageBytes is the size of a full page. A loop encodes it between two steps.
const PageBytes = 256 << 10

// Path is the route of the pages.
const Path = "/v1/inventory"

// Part is a place of stored values.
type Part uint8

// The parts, in the order of the pages. Those from PartState to PartReminder are repeated for each instance.
const (
	PartRules Part = iota
	PartOutbox
	PartDeadLetter
	PartState
	PartInbox
	PartTask
	PartReminder
	PartField   // only the entries of Cursor.Field
	PartRecent  // only Page.Recent, from Cursor.Ref on
	PartJournal // only Page.Ended, with Cursor.Runs

	lastPart = PartJournal
)

// Cursor is the place of the first value of a page.
type Cursor struct {
	Part         Part
	Ref          msg.Ref
	Field, Key   string
	Major, Minor uint64 // of a message, task or item

	Since msg.Time // PartRecent: the earliest start
	Runs  []Wanted // PartJournal

	Samples bool // the reader accepts Page.Sampled. Page.Next does not repeat this
}

// Fields implements codec.Noun.
func (c *Cursor) Fields(v *codec.Visitor) {
	codec.Enum(v, 1, "Part", lastPart, &c.Part)
	codec.Stored(v, 2, &c.Ref, msg.AppendRefField, (*msg.Decoder).Ref)
	v.Text(3, &c.Field)
	v.Text(4, &c.Key)
	codec.Number(v, 5, 64, &c.Major)
	codec.Number(v, 6, 64, &c.Minor)
	v.Time(7, &c.Since)
	codec.Repeated(v, 8, &c.Runs)
	v.Bool(9, &c.Samples)
}

// Page has some values of a partition.
type Page struct {
	Partitions int
	Rules      []msg.KindRule // of the log group, in the first page
	Instances  []Instance
	Inputs     []Input
	Field      Field   // PartField
	Next       *Cursor // nil in the last page

	Ended     []Instance    // the runs whose functions have returned, if their workflows have queries, or if the cursor names them
	HasEnded  bool          // the pages have all of those or a sample, unlike those of release 0.9.0 with checkpoints
	Retention time.Duration // of the runs of a workflow that sets none

	HasRecent bool     // the server knows PartRecent, PartJournal and Cursor.Samples, unlike one of release 0.9.0
	Now       msg.Time // by the clock of the partition; without a server, the time of its last record
	Recent    []Recent // the pages have at least those that Newest keeps of each workflow
	TooLarge  []string // the workflows of which a journal has exceeded its Wanted.BytesMax
	Sampled   []string // the workflows with queries of which Ended has only a sample
}

// Fields implements codec.Noun.
func (p *Page) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 32, &p.Partitions)
	codec.StoredList(v, 2, &p.Rules, msg.AppendKindRuleField, (*msg.Decoder).KindRule)
	codec.Repeated(v, 3, &p.Instances)
	codec.Repeated(v, 4, &p.Inputs)
	v.Sub(5, &p.Field)
	codec.Optional(v, 6, &p.Next)
	// Field 1090 is reserved: release 0.10.0 sends it.
	codec.Repeated(v, 1100, &p.Ended)
	v.Bool(1101, &p.HasEnded)
	codec.Number(v, 1102, 63, &p.Retention)
	v.Bool(1103, &p.HasRecent)
	v.Time(1104, &p.Now)
	codec.Repeated(v, 1105, &p.Recent)
	v.Texts(1106, &p.TooLarge)
	v.Texts(1107, &p.Sampled)
}

// Instance is an entity or a run.
type Instance struct {
	Ref          msg.Ref
	StateVersion uint32
	Root         msg.Payload
	Workflow     *msg.Workflow // of a run, or of the initialiser of an entity
	Collections  []Field
}

// Fields implements codec.Noun.
func (i *Instance) Fields(v *codec.Visitor) {
	codec.Stored(v, 1, &i.Ref, msg.AppendRefField, (*msg.Decoder).Ref)
	codec.Number(v, 2, 32, &i.StateVersion)
	codec.Stored(v, 3, &i.Root, msg.AppendPayloadField, (*msg.Decoder).Payload)
	codec.Stored(v, 4, &i.Workflow, codec.Pointer(msg.AppendWorkflowField), (*msg.Decoder).Workflow)
	codec.Repeated(v, 5, &i.Collections)
}

// Field has some entries of a map, or items of a list.
type Field struct {
	Name    string
	List    bool
	Length  int // of the whole field
	Entries []Entry
	Rest    *Cursor // nil: no entry follows
}

// Fields implements codec.Noun.
func (f *Field) Fields(v *codec.Visitor) {
	v.Text(1, &f.Name)
	v.Bool(2, &f.List)
	codec.Number(v, 3, 63, &f.Length)
	codec.Repeated(v, 4, &f.Entries)
	codec.Optional(v, 5, &f.Rest)
}

// Entry is an entry of a map or, without a key, an item of a list.
type Entry struct {
	Key   string
	Value []byte
}

// Fields implements codec.Noun.
func (e *Entry) Fields(v *codec.Visitor) {
	v.Text(1, &e.Key)
	v.Bytes(2, &e.Value)
}

// Input is a value that waits for a handler, an activity or a run.
type Input struct {
	Part    Part
	Message *msg.Message
	Time    msg.Time // see msg.Message.InputTime
}

// Fields implements codec.Noun.
func (in *Input) Fields(v *codec.Visitor) {
	codec.Enum(v, 1, "Part", PartField, &in.Part)
	codec.Stored(v, 2, &in.Message, codec.Pointer(msg.AppendMessageField), (*msg.Decoder).Message)
	v.Time(3, &in.Time)
}
