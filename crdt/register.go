package crdt

import (
	"encoding/binary"
	"math"
)

// Flag is a bool that stays true once it is true.
type Flag struct{ enabled bool }

// Enable makes the flag true, and returns the delta.
func (f *Flag) Enable() *Flag { return applied(f, &Flag{true}) }

// Value reports whether a replica has enabled the flag.
func (f *Flag) Value() bool { return f.enabled }

// Merge implements [Value].
func (f *Flag) Merge(other *Flag) { f.enabled = f.enabled || other.enabled }

// Bytes implements [Value].
func (f *Flag) Bytes() []byte {
	if f.enabled {
		return []byte{tagFlag, 1}
	}
	return []byte{tagFlag, 0}
}

// MarshalBinary returns Bytes, and no error.
func (f *Flag) MarshalBinary() ([]byte, error) { return f.Bytes(), nil }

// UnmarshalBinary implements [Value].
func (f *Flag) UnmarshalBinary(b []byte) error {
	return decode(f, b, func(f *Flag, in *reader) { f.enabled = in.number() == 1 })
}

// LWWRegister is a string whose last writer wins: the write with the greatest clock or, among
// equal clocks, with the greatest string.
type LWWRegister struct {
	written bool
	clock   int64
	value   string
}

// Set writes a value, and returns the delta. The clock of the write is now, or else just after the
// present one, so a replica whose time is behind can still write.
func (r *LWWRegister) Set(value string, now int64) *LWWRegister {
	if r.written {
		now = max(now, min(r.clock, math.MaxInt64-1)+1)
	}
	return r.SetAt(value, now)
}

// SetAt is Set with an exact clock, so the write may lose at once. With negated times, the first
// writer wins.
func (r *LWWRegister) SetAt(value string, clock int64) *LWWRegister {
	return applied(r, &LWWRegister{true, clock, value})
}

// Value returns the value, and reports whether there was a write.
func (r *LWWRegister) Value() (string, bool) { return r.value, r.written }

// Clock returns the clock of the value.
func (r *LWWRegister) Clock() int64 { return r.clock }

// Merge implements [Value].
func (r *LWWRegister) Merge(other *LWWRegister) {
	if other.written && (!r.written || other.clock > r.clock || other.clock == r.clock && other.value > r.value) {
		*r = *other
	}
}

// Bytes implements [Value].
func (r *LWWRegister) Bytes() []byte {
	if !r.written {
		return []byte{tagLWWRegister}
	}
	return appendText(binary.AppendUvarint([]byte{tagLWWRegister}, uint64(r.clock)), r.value)
}

// MarshalBinary returns Bytes, and no error.
func (r *LWWRegister) MarshalBinary() ([]byte, error) { return r.Bytes(), nil }

// UnmarshalBinary implements [Value].
func (r *LWWRegister) UnmarshalBinary(b []byte) error {
	return decode(r, b, func(r *LWWRegister, in *reader) {
		if len(in.rest) > 0 {
			*r = LWWRegister{true, int64(in.number()), in.text()}
		}
	})
}
