// Package shared has the types with which entries and snapshots pass through package codec without a copy.
//
// Invariants:
//
//  1. No type changes an encoding: the bytes are those of the plain value.
//  2. Bytes never change, so any number of messages, records and logs may refer to them.
package shared

// Bytes is a []byte that never changes. Decoded, it is a part of the input, and keeps all of that in memory.
type Bytes []byte

// Encoded stands for the value whose encoding it is. It is not for decoding.
type Encoded []byte

// Split is encoded as its Value, but without the contents of its long Bytes. Pass a pointer to it.
type Split struct {
	Value any
	Cuts  []Cut // the encoder appends them, in order
}

// Cut has the bytes that belong at an offset in the encoder's buffer.
type Cut struct {
	At    int
	Bytes []byte
}

// Reset lets go of the value and its bytes, for another use.
func (s *Split) Reset() {
	clear(s.Cuts)
	s.Value, s.Cuts = nil, s.Cuts[:0]
}

// Parts returns the slices that make the whole encoding, given the encoder's buffer.
func (s *Split) Parts(buffer []byte) [][]byte {
	parts := make([][]byte, 0, 2*len(s.Cuts)+1)
	from := 0
	for _, c := range s.Cuts {
		parts = append(parts, buffer[from:c.At], c.Bytes)
		from = c.At
	}
	return append(parts, buffer[from:])
}

// Summary is a record that says no more than the earlier records of its store. If Store.Replace gets only such a record,
// package live may write it later, and a crash may bring back the earlier records in its place.
type Summary interface{ IsSummary() }
