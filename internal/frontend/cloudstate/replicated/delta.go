// Package replicated has the values of CRDT entities, as folds of deltas (docs/adr/0031).
//
// Invariants:
//
//  1. The same deltas in the same order give the same value. No delta is invalid.
//  2. Adopting Diff(a, b) makes a show what b shows.
//
// The entity gives all deltas one order, so a value needs nothing for each replica, unlike those of
// package crdt.
package replicated

import "github.com/holdfast-io/holdfast/internal/msg/codec"

// Type is a type of CRDT. The numbers are stored.
type Type uint8

// The types.
const (
	None Type = iota
	GCounter
	PNCounter
	GSet
	ORSet
	LWWRegister
	Flag
	ORMap
	Vote // the set of the proxies that say yes
)

func (t Type) String() string {
	return [...]string{"none", "GCounter", "PNCounter", "GSet", "ORSet", "LWWRegister", "Flag", "ORMap", "Vote"}[t]
}

// Delta is a change of a value. The zero Delta changes nothing.
type Delta struct {
	Type    Type
	Number  uint64 // the change of a counter, 1 for a flag, or the clock of a register; may be an int64
	Content []byte // of a register
	Wins    bool   // the clock is raised above that of the register, if need be

	// These apply in their order.
	Cleared bool
	Removed []Entry
	Updated []Entry // a missing key stays missing
	Added   []Entry // a present key of the same type is updated
}

// Entry is an element of a set, or a key of a map with the change of its value.
type Entry struct {
	Key   []byte
	Delta Delta
}

// Fields implements codec.Noun.
func (d *Delta) Fields(v *codec.Visitor) {
	codec.Enum(v, 1, "Type", Vote, &d.Type)
	codec.Number(v, 2, 64, &d.Number)
	v.Bytes(3, &d.Content)
	v.Bool(4, &d.Wins)
	v.Bool(5, &d.Cleared)
	codec.Repeated(v, 6, &d.Removed)
	codec.Repeated(v, 7, &d.Updated)
	codec.Repeated(v, 8, &d.Added)
}

// Fields implements codec.Noun.
func (e *Entry) Fields(v *codec.Visitor) {
	v.Bytes(1, &e.Key)
	v.Sub(2, &e.Delta)
}

func (d *Delta) hasEntries() bool { return len(d.Removed)+len(d.Updated)+len(d.Added) > 0 }
