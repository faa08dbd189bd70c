package msg

import (
	"slices"
	"strings"
)

// This file defines carried headers: those that an application lets follow its work (docs/design/workflows.md#carried-headers).

// The limits of carried headers. Each open task and message has a copy, so they add about 3 KiB to it at most.
const (
	CarriedMax      = 8
	CarriedBytesMax = 256 // of one value
)

// Carried has the names of an application's carried headers, sorted and in lower case.
type Carried []string

// Of returns the carried headers that have a value, or nil.
func (c Carried) Of(headers []Header) (values []Header) {
	for _, name := range c {
		if value := HeaderOf(headers, name); value != "" {
			values = append(values, Header{Name: name, Value: value})
		}
	}
	return values
}

// Check returns an error if a carried header is too long.
func (c Carried) Check(headers []Header) *Error {
	for _, name := range c {
		if size := len(HeaderOf(headers, name)); size > CarriedBytesMax {
			return Invalid("the carried header %s has %d bytes: want at most %d", name, size, CarriedBytesMax)
		}
	}
	return nil
}

// Inherit returns the own headers with the inherited ones whose names they lack. It changes neither list, and may
// return one of them.
func Inherit(own, inherited []Header) []Header {
	if len(inherited) == 0 {
		return own
	}
	all := slices.Concat(own, inherited)
	slices.SortStableFunc(all, func(a, b Header) int { return strings.Compare(a.Name, b.Name) })
	return slices.CompactFunc(all, func(a, b Header) bool { return a.Name == b.Name })
}

func headersSize(headers []Header) (total int) {
	for _, h := range headers {
		total += len(h.Name) + len(h.Value)
	}
	return total
}
