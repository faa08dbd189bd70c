package runrows

import (
	"cmp"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Class is the msg.Condition of a run, with marks. It is stored. 0 means that there is no row.
type Class uint8

// The marks of a class.
const (
	Unreceived Class = 1 << 5 // the run has ended with unreceived signals, which only RulesDefaults record
	Troubled   Class = 1 << 6 // the run has failed, or retries an activity
	Scheduled  Class = 1 << 7 // its start is delayed
)

// Condition returns the class without its marks.
func (c Class) Condition() msg.Condition {
	return msg.Condition(c &^ (Unreceived | Troubled | Scheduled))
}

// HasValue reports whether the rows of the class have a Value.
func (c Class) HasValue() bool {
	hasOutcome := c.Condition() > msg.ConditionRunning && c.Condition() <= msg.ConditionTerminated
	return c&Troubled != 0 || hasOutcome || c.Condition() == msg.ConditionErased
}

// Listing names the row of a run. The zero value names none.
type Listing struct {
	Started msg.Time
	Bytes   uint32 // of the journal
	Class   Class
}

// Value is the value of a row.
type Value struct {
	Since msg.Time // the end of the run, or the beginning of its trouble

	// With a trouble.
	Cause    msg.Cause
	Activity string
	Attempts int
	Due      msg.Time
}

func (v *Value) encode() []byte {
	b := msg.AppendTimeField(make([]byte, 0, 16), 1, v.Since)
	b = msg.AppendUvarintField(b, 2, uint64(v.Cause))
	b = msg.AppendStringField(b, 3, v.Activity)
	b = msg.AppendUvarintField(b, 4, uint64(v.Attempts))
	return msg.AppendTimeField(b, 5, v.Due)
}

func decodeValue(encoded []byte) (v Value, err error) {
	d := msg.NewDecoder("row of a run", encoded)
	for d.Next() {
		switch d.Field() {
		case 1:
			v.Since = d.Time()
		case 2:
			v.Cause = msg.Cause(d.Uvarint())
		case 3:
			v.Activity = d.Text()
		case 4:
			v.Attempts = int(d.Uvarint())
		case 5:
			v.Due = d.Time()
		default:
			d.Unknown()
		}
	}
	return v, d.Err()
}

// Group counts the rows of one workflow and class.
type Group struct {
	Kind         string
	Class        Class
	Count, Bytes int
	Longest      msg.Time // no Value.Since is later than the start of its run by more
}

// State says which runs have rows. It is stored.
type State uint8

// The states, in the order in which a table has them.
const (
	Absent   State = iota // none
	Building              // those that a batch has saved since
	Complete
)

// Table has the groups of one partition. The zero value needs Keys.
type Table struct {
	Keys   rows.Keys
	State  State
	groups []Group // by kind and class; none is empty
}

// Size returns the number of groups, and that of their rows.
func (t *Table) Size() (groups, runs int) {
	for n := range t.groups {
		runs += t.groups[n].Count
	}
	return len(t.groups), runs
}

func findGroup(groups []Group, kind string, class Class) (at int, found bool) {
	return slices.BinarySearchFunc(groups, class, func(g Group, class Class) int {
		return cmp.Or(strings.Compare(g.Kind, kind), cmp.Compare(g.Class, class))
	})
}

// Replace changes the row of a run through set, to which a nil value means a deletion.
func (t *Table) Replace(ref msg.Ref, old, next Listing, v *Value, set func(key string, value []byte)) {
	moves := old.Class != next.Class || old.Started != next.Started
	if next.Class != 0 {
		t.add(ref.Kind, next, v)
	}
	if old.Class != 0 {
		t.remove(ref.Kind, old)
	}
	if old.Class != 0 && moves {
		set(t.Keys.Run(ref.Kind, byte(old.Class), old.Started, ref), nil)
	}
	if next.Class != 0 && (moves || next.Class.HasValue()) {
		set(t.Keys.Run(ref.Kind, byte(next.Class), next.Started, ref), v.encode())
	}
}

func (t *Table) add(kind string, l Listing, v *Value) {
	at, found := findGroup(t.groups, kind, l.Class)
	if !found {
		t.groups = slices.Insert(t.groups, at, Group{Kind: strings.Clone(kind), Class: l.Class})
	}
	g := &t.groups[at]
	g.Count++
	g.Bytes += int(l.Bytes)
	g.Longest = max(g.Longest, v.Since-l.Started)
}

func (t *Table) remove(kind string, l Listing) {
	at, found := findGroup(t.groups, kind, l.Class)
	if !found {
		return
	}
	g := &t.groups[at]
	g.Bytes -= int(l.Bytes)
	g.Count--
	if g.Count == 0 {
		t.groups = slices.Delete(t.groups, at, at+1)
	}
}

// Append appends the table as a field of the head, unless it is absent.
func (t *Table) Append(b []byte, number msg.FieldNumber) []byte {
	if t.State == Absent {
		return b
	}
	b, mark := msg.OpenMessage(b, number, 2+48*len(t.groups))
	b = msg.AppendUvarintField(b, 1, uint64(t.State))
	for n := range t.groups {
		b = t.groups[n].append(b, 2)
	}
	return msg.CloseMessage(b, mark)
}

func (g *Group) append(b []byte, number msg.FieldNumber) []byte {
	b, mark := msg.OpenMessage(b, number, 32+len(g.Kind))
	b = msg.AppendStringField(b, 1, g.Kind)
	b = msg.AppendUvarintField(b, 2, uint64(g.Class))
	b = msg.AppendUvarintField(b, 3, uint64(g.Count))
	b = msg.AppendUvarintField(b, 4, uint64(g.Bytes))
	b = msg.AppendUvarintField(b, 5, uint64(g.Longest))
	return msg.CloseMessage(b, mark)
}

// Load reads the field that Append has written.
func (t *Table) Load(outer *msg.Decoder) {
	d := outer.Sub("index of runs")
	for d.Next() {
		switch d.Field() {
		case 1:
			t.State = State(d.Uvarint())
		case 2:
			t.groups = append(t.groups, decodeGroup(&d))
		default:
			d.Unknown()
		}
	}
	outer.Fail(d.Err())
}

func decodeGroup(outer *msg.Decoder) (g Group) {
	d := outer.Sub("group of runs")
	for d.Next() {
		switch d.Field() {
		case 1:
			g.Kind = d.Text()
		case 2:
			g.Class = Class(d.Uvarint())
		case 3:
			g.Count = int(d.Uvarint())
		case 4:
			g.Bytes = int(d.Uvarint())
		case 5:
			g.Longest = msg.Time(d.Uvarint())
		default:
			d.Unknown()
		}
	}
	outer.Fail(d.Err())
	return g
}
