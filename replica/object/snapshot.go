package object

// This file writes and reads the state. A snapshot is snapshotMark, the types of its writer, and the parts
// of the state as codec.AppendSnapshot writes them.

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/holdfast-io/holdfast/replica/codec"
)

// snapshotMark is a zero and the number of the encoding. A snapshot of release 0.9.0 or earlier is a state
// from codec.Append, which begins with its size. Those releases take the zero for an empty state, and stop at
// the bytes after it.
const snapshotMark = "\x00\x02"

// roots returns the parts of the state. The value is a root of its own, so that it can have pointers to itself.
func (s *state[V, R]) roots() []any { return []any{&s.Value, &s.Last, &s.Since, &s.Floor} }

// snapshot encodes the state. Its buffer begins a little larger than the last one, because a buffer
// that grows from nothing allocates five times its final size.
func (o *Object[V, C, R]) snapshot() []byte {
	encoded := append(make([]byte, 0, o.stateBytes+o.stateBytes/32), snapshotMark...)
	encoded, err := codec.Append(encoded, o.types.present)
	o.must(err)
	encoded, err = codec.AppendSnapshot(encoded, o.state.roots()...)
	o.must(err)
	o.stateBytes = len(encoded)

	// The log may keep the snapshot, so a state that has shrunk must not hold on to a large buffer.
	if len(encoded) < cap(encoded)/2 {
		return slices.Clone(encoded)
	}
	return encoded
}

// restore replaces the state. If it stops the node, the step stores nothing.
func (o *Object[V, C, R]) restore(snapshot []byte) {
	if len(snapshot) > 0 && snapshot[0] != 0 {
		o.must(o.types.admitAll())
		o.must(codec.Decode(snapshot, &o.state))
	} else {
		written, rest, err := cutTypes(snapshot)
		o.must(err)
		o.must(o.types.admitSnapshot(written))
		o.must(codec.DecodeSnapshot(rest, o.state.roots()...))
	}
	o.stateBytes = len(snapshot)
	o.orderNames()
}

// cutTypes splits a snapshot into the types of its writer and the state.
func cutTypes(snapshot []byte) (written types, rest []byte, err error) {
	rest, isKnown := bytes.CutPrefix(snapshot, []byte(snapshotMark))
	size, n := binary.Uvarint(rest)
	if !isKnown || n <= 0 || size > uint64(len(rest)-n) {
		return written, nil, errors.New("a snapshot has an unknown encoding: upgrade this node")
	}
	end := n + int(size)
	err = codec.Decode(rest[:end], &written)
	return written, rest[end:], err
}
