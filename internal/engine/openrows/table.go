package openrows

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/runrows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Group counts the rows of one kind and class.
type Group struct {
	Kind  string
	Class Class
	Rows  int // for Entity: the entities
	Sum   int // the timers or items in those rows; for Entity: the bytes of the states
}

// Table has the groups of one partition. The zero value needs Keys.
type Table struct {
	Keys  rows.Keys
	State runrows.State
	// CountedBefore is a key of rows.TableInstance. While the table is being built, only earlier entities are counted.
	CountedBefore string

	groups []Group // by kind and class; none is empty
}

func findGroup(groups []Group, kind string, class Class) (at int, found bool) {
	return slices.BinarySearchFunc(groups, class, func(g Group, class Class) int {
		return cmp.Or(strings.Compare(g.Kind, kind), cmp.Compare(g.Class, class))
	})
}

func (t *Table) add(kind string, class Class, count, sum int) {
	at, found := findGroup(t.groups, kind, class)
	if !found {
		t.groups = slices.Insert(t.groups, at, Group{Kind: strings.Clone(kind), Class: class})
	}
	g := &t.groups[at]
	g.Rows += count
	g.Sum += sum
	if g.Rows == 0 {
		t.groups = slices.Delete(t.groups, at, at+1)
	}
}

// Replace changes the rows of an instance through set, to which a nil value means a deletion.
func (t *Table) Replace(ref msg.Ref, old, next Entries, set func(key string, value []byte)) {
	if old == next {
		return
	}

	before := slices.AppendSeq(make([]Entry, 0, 4), old.all)
	remove := func() {
		e := before[0]
		before = before[1:]
		t.add(ref.Kind, e.Class, -1, -e.Count)
		set(t.Keys.Open(ref.Kind, byte(e.Class), e.Time, ref), nil)
	}

	// Both lists are in order, so one pass finds the rows that stay.
	for e := range next.all {
		for len(before) > 0 && before[0].compare(e) < 0 {
			remove()
		}
		switch {
		case len(before) == 0 || before[0].compare(e) > 0:
			t.add(ref.Kind, e.Class, 1, e.Count)
		case before[0] == e:
			before = before[1:]
			continue
		default:
			t.add(ref.Kind, e.Class, 0, e.Count-before[0].Count)
			before = before[1:]
		}
		set(t.Keys.Open(ref.Kind, byte(e.Class), e.Time, ref), binary.AppendUvarint(nil, uint64(e.Count)))
	}
	for len(before) > 0 {
		remove()
	}
}

// Size is the size of an entity's state. The zero value means that there is no entity. Each instance in memory has
// one, and seven bytes fit into the padding of its row.
type Size [7]byte

// SizeOf returns the Size of an entity that exists.
func SizeOf(bytes int) Size {
	var b [8]byte
	binary.LittleEndian.PutUint64(b[:], uint64(bytes)+1)
	return Size(b[:])
}

// Since returns by how many entities and bytes a size exceeds an older one.
func (s Size) Since(old Size) (entities, bytes int) {
	newCount, newBytes := s.split()
	oldCount, oldBytes := old.split()
	return newCount - oldCount, newBytes - oldBytes
}

func (s Size) split() (entities, bytes int) {
	if s == (Size{}) {
		return 0, 0
	}
	var b [8]byte
	copy(b[:], s[:])
	return 1, int(binary.LittleEndian.Uint64(b[:]) - 1)
}

// Resize counts the change of an entity, unless a build has yet to reach it.
func (t *Table) Resize(ref msg.Ref, old, next Size) {
	if old == next || t.State == runrows.Absent {
		return
	}
	if t.State == runrows.Complete || t.Keys.Of(rows.TableInstance, ref) < t.CountedBefore {
		entities, bytes := next.Since(old)
		t.add(ref.Kind, Entity, entities, bytes)
	}
}

// Entities yields the groups of the class Entity.
func (t *Table) Entities(yield func(Group) bool) {
	for _, g := range t.groups {
		if g.Class == Entity && !yield(g) {
			return
		}
	}
}

// Append appends the table as a field of the head, unless it is absent.
func (t *Table) Append(b []byte, number msg.FieldNumber) []byte {
	if t.State == runrows.Absent {
		return b
	}

	b, mark := msg.OpenMessage(b, number, 2+32*len(t.groups))
	b = msg.AppendUvarintField(b, 1, uint64(t.State))
	b = msg.AppendStringField(b, 2, t.CountedBefore)
	for n := range t.groups {
		b = t.groups[n].append(b, 3)
	}
	return msg.CloseMessage(b, mark)
}

func (g *Group) append(b []byte, number msg.FieldNumber) []byte {
	b, mark := msg.OpenMessage(b, number, 24+len(g.Kind))
	b = msg.AppendStringField(b, 1, g.Kind)
	b = msg.AppendUvarintField(b, 2, uint64(g.Class))
	b = msg.AppendUvarintField(b, 3, uint64(g.Rows))
	b = msg.AppendUvarintField(b, 4, uint64(g.Sum))
	return msg.CloseMessage(b, mark)
}

// Load reads the field that Append has written.
func (t *Table) Load(outer *msg.Decoder) {
	d := outer.Sub("index of open work")
	for d.Next() {
		switch d.Field() {
		case 1:
			t.State = runrows.State(d.Uvarint())
		case 2:
			t.CountedBefore = d.Text()
		case 3:
			t.groups = append(t.groups, decodeGroup(&d))
		default:
			d.Unknown()
		}
	}
	outer.Fail(d.Err())
}

func decodeGroup(outer *msg.Decoder) (g Group) {
	d := outer.Sub("group of open work")
	for d.Next() {
		switch d.Field() {
		case 1:
			g.Kind = d.Text()
		case 2:
			g.Class = Class(d.Uvarint())
		case 3:
			g.Rows = int(d.Uvarint())
		case 4:
			g.Sum = int(d.Uvarint())
		default:
			d.Unknown()
		}
	}
	outer.Fail(d.Err())
	return g
}
