package object

// This file writes and reads the state. A snapshot is snapshotMark, a header, and the parts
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

// header has the types of a snapshot's writer, and the fields whose data it may have lost.
type header struct {
	Value, Command, Result codec.Layout
	Lost                   []string
}

func (h header) types() types { return types{h.Value, h.Command, h.Result} }

// roots returns the parts of the state. The value is a root of its own, so that it can have pointers to itself.
func (s *state[V, R]) roots() []any { return []any{&s.Value, &s.Last, &s.Since, &s.Floor} }

// growth predicts the size of the next snapshot, because a buffer that is too small is copied several times as it grows.
type growth struct {
	appliedBytes int     // of the entries since the last snapshot
	share        float64 // of the entries before it that has stayed in the state
}

// expect returns a little more than the likely size of a snapshot, given that of the last one.
func (g *growth) expect(lastBytes int) int {
	size := lastBytes + int(g.share*float64(g.appliedBytes))
	return size + size/32
}

// note learns from the sizes of two snapshots in a row.
func (g *growth) note(lastBytes, bytes int) {
	*g = growth{share: min(max(float64(bytes-lastBytes)/float64(g.appliedBytes+1), 0), 1)}
}

// snapshot encodes the state.
func (o *Object[V, C, R]) snapshot() []byte {
	o.noteLosses()
	present := o.types.present
	encoded := append(make([]byte, 0, o.growth.expect(o.stateBytes)), snapshotMark...)
	encoded, err := codec.Append(encoded, header{present.Value, present.Command, present.Result, o.lost})
	o.must(err)
	o.state.Last, o.state.Since = o.names.stored()
	encoded, err = codec.AppendSnapshot(encoded, o.state.roots()...)
	o.state.Last, o.state.Since = nil, nil
	o.must(err)
	o.growth.note(o.stateBytes, len(encoded))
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
		o.must(o.types.admitSnapshot(written.types()))
		o.must(codec.DecodeSnapshot(rest, o.state.roots()...))
		o.inheritLosses(written)
	}
	o.stateBytes = len(snapshot)
	o.names.restore(o.state.Last, o.state.Since)
	o.state.Last, o.state.Since = nil, nil
}

// cutTypes splits a snapshot into its header and the state.
func cutTypes(snapshot []byte) (written header, rest []byte, err error) {
	rest, isKnown := bytes.CutPrefix(snapshot, []byte(snapshotMark))
	size, n := binary.Uvarint(rest)
	if !isKnown || n <= 0 || size > uint64(len(rest)-n) {
		return written, nil, errors.New("a snapshot has an unknown encoding: upgrade this node")
	}
	end := n + int(size)
	err = codec.Decode(rest[:end], &written)
	return written, rest[end:], err
}
