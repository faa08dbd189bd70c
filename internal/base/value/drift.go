package value

import (
	"bytes"
	"math"
	"strconv"
	"time"
)

// This file recognises the differences that a machine causes by its time zone or its processor
// (docs/design/changing-workflows.md#time-zones-and-rounding).

// floatDriftMax is the part of their size by which two floats may differ. A fused multiply-add saves one rounding
// of about 1e-16, so this allows for some dozens of them.
const floatDriftMax = 1e-14

// isDrift reports whether two texts are one instant in two zones, or floats that differ only by rounding.
// The type may be nil.
func (t *Type) isDrift(old, now []byte) bool {
	switch {
	case t == nil:
		return false
	case t.Time:
		return isSameInstant(old, now)
	case t.Float:
		return isRounding(old, now)
	}
	return false
}

func isSameInstant(old, now []byte) bool {
	// UnmarshalJSON would take null for the zero time.
	var a, b time.Time
	return a.UnmarshalText(bare(old)) == nil && b.UnmarshalText(bare(now)) == nil && a.Equal(b)
}

func isRounding(old, now []byte) bool {
	a, oldErr := strconv.ParseFloat(string(bare(old)), 64)
	b, nowErr := strconv.ParseFloat(string(bare(now)), 64)
	if oldErr != nil || nowErr != nil {
		return false
	}

	// Whole numbers may be ids or counts. The integers of a protobuf message have the type of floats, too.
	if a == math.Trunc(a) && b == math.Trunc(b) {
		return false
	}
	return math.Abs(a-b) <= floatDriftMax*min(math.Abs(a), math.Abs(b))
}

// bare removes the quotes of a time, or those that the option "string" gives a number.
func bare(text []byte) []byte { return bytes.Trim(text, `"`) }

// member returns the type of a member of an object, or nil. The type may be nil.
func (t *Type) member(m *Value) *Type {
	if t == nil || !t.Struct {
		return t.element()
	}
	if m.field != nil {
		return m.field.Type
	}
	if f := t.field(appendString(nil, m.name), 0); f != nil {
		return f.Type
	}
	return nil
}
