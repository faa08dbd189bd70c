package openrows

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Class is the sort of work that a row stands for. It is stored.
type Class uint8

// The classes.
const (
	Reminder        Class = iota + 1 // of an entity, at its due time
	Timer                            // of a run
	Start                            // a delayed one
	Delayed                          // a message, which is a timer only until its time
	UncountedTimers                  // any number of those four, at any times
	Item                             // at the time of its arrival
	UncountedItems
	Trouble // of an entity, which the overview has to examine
	Entity  // only a group: the entities that exist
)

// Classes is a set of classes.
type Classes uint16

// Has reports whether the set has a class.
func (s Classes) Has(c Class) bool { return s&(1<<c) != 0 }

// uncounted has the classes whose rows have no time, and stand for no known number of timers or items.
const uncounted Classes = 1<<UncountedTimers | 1<<UncountedItems | 1<<Trouble

// Entry is a row: the work of an instance with one class and time.
type Entry struct {
	Class Class
	Time  msg.Time
	Count int
}

func (e Entry) compare(o Entry) int {
	return cmp.Or(cmp.Compare(e.Class, o.Class), cmp.Compare(e.Time, o.Time))
}

// Entries has the entries of an instance in order, each as three varints. It is stored.
type Entries string

// all yields the entries.
func (s Entries) all(yield func(Entry) bool) {
	next := func() uint64 {
		value, size := binary.Uvarint([]byte(s[:min(len(s), binary.MaxVarintLen64)]))
		s = s[min(max(size, 1), len(s)):]
		return value
	}
	for s != "" && yield(Entry{Class: Class(next()), Time: msg.Time(next()), Count: int(next())}) {
	}
}

// TimesMax bounds the rows of an instance for its timers, and those for its items. A batch compares them all. The
// activities of one turn share a time, so a wide run needs few.
const TimesMax = 64

// Builder collects the entries of one instance after the other.
type Builder struct {
	entries []Entry
	first   int // of the entries of the present list
	encoded []byte
}

// Add adds a timer or an item to the present list. It reports false if the list has too many times.
func (b *Builder) Add(class Class, at msg.Time) bool {
	if at < 0 { // no list shows it
		return true
	}

	// Search backwards, because neighbours often share a time.
	for n := len(b.entries) - 1; n >= b.first; n-- {
		if e := &b.entries[n]; e.Class == class && e.Time == at {
			e.Count++
			return true
		}
	}
	b.entries = append(b.entries, Entry{class, at, 1})
	return len(b.entries)-b.first <= TimesMax
}

// EndList ends the present list. Unless that is complete, one row of an uncounted class replaces it.
func (b *Builder) EndList(isComplete bool, instead Class) {
	if !isComplete {
		b.entries = append(b.entries[:b.first], Entry{Class: instead})
	}
	b.first = len(b.entries)
}

// Take returns the entries of all lists, and empties the Builder. It allocates only if they differ from the old ones.
func (b *Builder) Take(old Entries) Entries {
	slices.SortFunc(b.entries, Entry.compare)
	b.encoded = b.encoded[:0]
	for _, e := range b.entries {
		b.encoded = binary.AppendUvarint(b.encoded, uint64(e.Class))
		b.encoded = binary.AppendUvarint(b.encoded, uint64(e.Time))
		b.encoded = binary.AppendUvarint(b.encoded, uint64(e.Count))
	}
	b.entries, b.first = b.entries[:0], 0

	if string(b.encoded) == string(old) {
		return old
	}
	return Entries(b.encoded)
}
