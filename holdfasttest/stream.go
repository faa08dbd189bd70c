package holdfasttest

import (
	"github.com/holdfast-io/holdfast"
)

// StreamPart is the output of one activity, as a reader of a stream has it.
type StreamPart[T any] struct {
	Part       string // the Attempt.ID of the activity
	Values     []T    // since the last beginning
	Ended      bool   // the last execution has called Close
	Beginnings int    // more than one after a retry or a crash
}

// Streamed returns the parts of a key whose beginnings are kept, in the order in which they first began. It panics if the
// stream is not bound, or a value is no T.
func Streamed[T any](s State, stream holdfast.Stream[T], key string) (parts []StreamPart[T]) {
	places := map[string]int{}
	for _, entry := range Appended(s, holdfast.NewFeed[holdfast.StreamPiece[T]](stream.Name()), key) {
		piece := entry.Value
		place, known := places[piece.Part]
		switch {
		case piece.Begin && known:
			parts[place] = StreamPart[T]{Part: piece.Part, Beginnings: parts[place].Beginnings + 1}
		case piece.Begin:
			places[piece.Part] = len(parts)
			parts = append(parts, StreamPart[T]{Part: piece.Part, Beginnings: 1})
		case known:
			parts[place].Values = append(parts[place].Values, piece.Values...)
			parts[place].Ended = piece.End
		}
	}
	return parts
}
