package replicated

import (
	"bytes"
	"maps"
	"math"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

// Value is the value of an entity, or of a key in it. The first delta gives it its type.
type Value struct {
	Type    Type
	Number  uint64 // as in Delta
	Content []byte
	Entries map[string]*Value
	// HasVotes means that the value is a Vote, or has had one in it.
	HasVotes bool
}

// Apply applies a delta. It reports false if a part of it had no effect: it has another type, a
// missing key, or an old clock.
func (v *Value) Apply(d *Delta) bool { return v.apply(d, false) }

// Adopt applies a delta as a user function does, which has no clocks.
func (v *Value) Adopt(d *Delta) { v.apply(d, true) }

// ApplyEncoded applies an encoded delta.
func (v *Value) ApplyEncoded(encoded []byte) error {
	var d Delta
	err := codec.Decode("Delta", encoded, &d)
	if err == nil {
		v.Apply(&d)
	}
	return err
}

func (v *Value) apply(d *Delta, wins bool) bool {
	isNew := v.Type == None
	if !isNew && v.Type != d.Type {
		return d.Type == None
	}
	switch v.Type = d.Type; v.Type {
	case None:
	case GCounter:
		room := math.MaxUint64 - v.Number
		v.Number += min(d.Number, room)
	case PNCounter:
		v.Number += d.Number
	case Flag:
		v.Number |= d.Number
	case LWWRegister:
		return v.write(d, isNew, wins || d.Wins)
	default:
		return v.applyEntries(d, wins)
	}
	return true
}

func (v *Value) write(d *Delta, isNew, wins bool) bool {
	switch clock := int64(v.Number); {
	case isNew || int64(d.Number) > clock:
		v.Number = d.Number
	case !wins:
		return false
	case clock < math.MaxInt64:
		v.Number++
	}
	v.Content = d.Content
	return true
}

func (v *Value) applyEntries(d *Delta, wins bool) bool {
	if d.Cleared || v.Entries == nil {
		v.Entries, v.HasVotes = map[string]*Value{}, v.Type == Vote
	}
	for _, e := range d.Removed {
		delete(v.Entries, string(e.Key))
	}
	whole := true
	for n, e := range slices.Concat(d.Updated, d.Added) {
		part := v.Entries[string(e.Key)]
		if n >= len(d.Updated) && (part == nil || part.Type != e.Delta.Type) {
			part = new(Value)
			v.Entries[string(e.Key)] = part
		}
		whole = part != nil && part.apply(&e.Delta, wins) && whole
		v.HasVotes = v.HasVotes || part != nil && part.HasVotes
	}
	return whole
}

// Keys returns the keys of the entries, sorted.
func (v *Value) Keys() []string { return slices.Sorted(maps.Keys(v.Entries)) }

// Whole returns the delta that makes an empty value equal to this one.
func (v *Value) Whole() Delta {
	d := Delta{Type: v.Type, Number: v.Number, Content: v.Content}
	for _, key := range v.Keys() {
		d.Added = append(d.Added, Entry{[]byte(key), v.Entries[key].Whole()})
	}
	return d
}

// Diff returns the delta between two values, and reports whether their type allows it. It has each
// changed Vote as a whole, and with recount also the others.
func Diff(from, to *Value, recount bool) (d Delta, ok bool) {
	switch {
	case from.Type == None:
		return to.Whole(), true
	case from.Type != to.Type:
		return d, false
	case to.Type == LWWRegister:
		if !bytes.Equal(from.Content, to.Content) {
			d = to.Whole()
		}
		return d, true
	case from.Number != to.Number:
		return Delta{Type: to.Type, Number: to.Number - from.Number}, to.Type == PNCounter || to.Number > from.Number
	}
	switch d = diffEntries(from, to, recount); {
	case to.Type == Vote && (recount || d.hasEntries()), to.Type == ORSet && len(d.Removed)+len(d.Added) > len(to.Entries):
		d = to.Whole()
		d.Cleared = true
	case d.hasEntries():
		d.Type = to.Type
	}
	return d, to.Type != GSet || len(d.Removed) == 0
}

func diffEntries(from, to *Value, recount bool) (d Delta) {
	for key := range from.Entries {
		if to.Entries[key] == nil {
			d.Removed = append(d.Removed, Entry{Key: []byte(key)})
		}
	}
	for key, part := range to.Entries {
		if before := from.Entries[key]; before == nil {
			d.Added = append(d.Added, Entry{[]byte(key), part.Whole()})
		} else if change, ok := Diff(before, part, recount); !ok {
			d.Removed, d.Added = append(d.Removed, Entry{Key: []byte(key)}), append(d.Added, Entry{[]byte(key), part.Whole()})
		} else if change.Type != None {
			d.Updated = append(d.Updated, Entry{[]byte(key), change})
		}
	}
	for _, list := range [][]Entry{d.Removed, d.Updated, d.Added} {
		slices.SortFunc(list, func(a, b Entry) int { return bytes.Compare(a.Key, b.Key) })
	}
	return d
}

// Withdrawal returns the delta that removes chosen voters from each Vote in the value.
func (v *Value) Withdrawal(chosen func(vote *Value, voter string) bool) (d Delta) {
	if !v.HasVotes {
		return d
	}
	for _, key := range v.Keys() {
		if v.Type == Vote && chosen(v, key) {
			d.Type, d.Removed = v.Type, append(d.Removed, Entry{Key: []byte(key)})
		} else if change := v.Entries[key].Withdrawal(chosen); change.Type != None {
			d.Type, d.Updated = v.Type, append(d.Updated, Entry{[]byte(key), change})
		}
	}
	return d
}
