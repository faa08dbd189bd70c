package holdfast

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/program/service"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// Stream is a declared stream: a [Feed] to which activities write their output while they run, such as the tokens
// of a language model. The output of one activity is a part. Each execution of the activity begins the part again,
// and readers then discard what they have of it; see docs/guide/how-to/streams.md.
type Stream[T any] struct {
	feed  Feed[piece[T]]
	value *shape.Shape
}

// piece is an entry in the feed of a stream.
type piece[T any] struct {
	Part   string `json:"part"`
	Begin  bool   `json:"begin,omitempty"`
	Values []T    `json:"values,omitempty"`
	End    bool   `json:"end,omitempty"`
}

// NewStream declares a stream whose values are a T in JSON. Streams and feeds share their names. [Stream.Options] binds it.
func NewStream[T any](name string) Stream[T] {
	return Stream[T]{feed: NewFeed[piece[T]](name), value: new(shapeOf[T]().WithoutMessages())}
}

// Name returns the name of the stream.
func (s Stream[T]) Name() string { return s.feed.name }

// Drops is [Feed.Drops] for a stream. The path of a field of T begins with "values.", as in "values.Text".
func (s Stream[T]) Drops(fields ...string) Stream[T] {
	s.feed = s.feed.Drops(fields...)
	return s
}

// Options returns the part that makes an app serve the stream. Keep counts pieces, and its default is 10,000.
func (s Stream[T]) Options(o FeedOptions) Part {
	bound := feed(s.feed).bound(o, position())
	bound.Stream = true
	return part{bound}
}

// Open begins the part of the activity that runs in ctx, and returns when the beginning is durable. An earlier
// writer of that part and key can then add nothing.
//
// If Open fails, Write and Close return its error. Outside of an activity, and in a [Step] or [Local] one, that
// is [ErrUnavailable].
func (s Stream[T]) Open(ctx context.Context, key string) *StreamWriter[T] {
	w := &StreamWriter[T]{stream: s}
	attempt, conn := workflow.AttemptOf(ctx), client.FromContext(ctx)
	switch {
	case s.value == nil:
		w.refused = ErrInvalidArgument.Withf("the stream is not declared: make it with NewStream")
	case attempt == nil || conn == nil:
		w.refused = ErrUnavailable.Withf("stream %s is opened outside of an activity, or in a Step or Local one: "+
			"open it in an activity without Local", s.Name())
	default:
		key = strings.Clone(key)
		c := &ClientContext{Context: ctx, conn: conn} // not ClientFrom: writes have numbers of their own
		w.writer = service.OpenStream(ctx, s.Name(), key, conn, func(write []byte) error {
			_, err := c.invoke(client.Request{Operation: client.WriteStream, Kind: s.Name(), Key: key, Body: write})
			return retriedIfSuperseded(err)
		})
	}
	return w
}

// retriedIfSuperseded keeps ErrSuperseded from becoming the outcome of an activity. The execution may be the only one
// left, as after the deletion of its key, and the next attempt begins the part again.
func retriedIfSuperseded(err error) error {
	if failure, ok := errors.AsType[*Error](err); ok && failure.Is(ErrSuperseded) {
		failure.Class = Unavailable
	}
	return err
}

// StreamWriter writes one part of a stream. It is safe for concurrent use.
//
// After an error it sends nothing more, and each call returns that error. So it is enough to check that of Close.
// The error is [ErrSuperseded] if the part was begun again or its key was deleted. An activity that returns this
// error is retried.
type StreamWriter[T any] struct {
	stream  Stream[T]
	writer  *service.StreamWriter
	refused error // of Open, if there is no writer

	mutex sync.Mutex
	cut   string // the first bytes of a character, with which the last string has ended
}

// Write buffers a value, which is sent within 50 ms, or as soon as the previous values are durable. It waits
// while 1 MiB is buffered. A value with more than 32 KiB of JSON is [ErrTooLarge], unless it is a string without
// its own encoding: that becomes several values in a row.
//
// A string may end inside a character, whose bytes then begin the next value. Close fails if its rest never comes.
func (w *StreamWriter[T]) Write(value T) error {
	if w.refused != nil {
		return w.refused
	}

	text := reflect.ValueOf(&value).Elem()
	if text.Kind() == reflect.String {
		whole, isCut := w.wholeCharacters(text.String())
		if whole == "" && isCut {
			return w.writer.Refuse(nil) // returns an earlier error
		}
		text.SetString(whole)
	}

	form := w.stream.value
	data, err := form.Encode(&value)
	switch {
	case err != nil:
		return w.writer.Refuse(ErrInvalidArgument.Withf("encode a value of stream %s, a %v: %w", w.stream.Name(), form.TypeName(), err))
	case len(data.Body) > service.StreamValueBytesMax && text.Kind() == reflect.String && form.Flat:
		return w.writer.Add(service.SplitStreamText(text.String())...)
	case len(data.Body) > service.StreamValueBytesMax:
		return w.writer.Refuse(ErrTooLarge.Withf("a value of stream %s has %d bytes: split it into values of at most %d",
			w.stream.Name(), len(data.Body), service.StreamValueBytesMax))
	case form.Void:
		data.Body = []byte("{}")
	}
	return w.writer.Add(data.Body)
}

// wholeCharacters returns the characters that are complete after a piece of a text, and reports whether bytes are left.
func (w *StreamWriter[T]) wholeCharacters(piece string) (whole string, isCut bool) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	text := w.cut + piece
	end := max(len(text)-utf8.UTFMax+1, 0)
	for end < len(text) && utf8.FullRuneInString(text[end:]) {
		end++
	}
	w.cut = strings.Clone(text[end:])
	return text[:end], w.cut != ""
}

// Close ends the part, and returns nil when the end and all values are durable. It may be called again. If the
// activity returns without it, the buffered values are still sent, but the part has no end.
func (w *StreamWriter[T]) Close() error {
	if w.refused != nil {
		return w.refused
	}
	if _, isCut := w.wholeCharacters(""); isCut {
		return w.writer.Refuse(ErrInvalidArgument.Withf("the text of stream %s ends inside a character: write its rest, or use []byte", w.stream.Name()))
	}
	return w.writer.Close()
}

// StreamPiece is a piece of a part, or a reset. It has one of Begin, Values, End and Reset.
type StreamPiece[T any] struct {
	ID   string // the position after it
	Part string // the Attempt.ID of the activity; empty in a reset

	Begin  bool // an execution has begun the part: discard the earlier values of the part
	Values []T  // the next values of that execution
	End    bool // it has called Close; if its result is not recorded, the part begins again
	Reset  bool // pieces were trimmed, deleted or lost: discard all parts; all kept pieces follow
}

// Follow yields the pieces of a key after an id, as [Feed.Follow] yields entries. The pieces of several parts may
// alternate. A reader that has not seen the beginning of a part lacks its first values.
//
//go:noinline
func (s Stream[T]) Follow(c *ClientContext, key, after string) iter.Seq2[StreamPiece[T], error] {
	return func(yield func(StreamPiece[T], error) bool) {
		for entry, err := range s.feed.Follow(c, key, after) {
			p := entry.Value
			if err == nil && !entry.Reset && p.Part == "" {
				err = fmt.Errorf("entry %s of feed %s is no piece of a stream", entry.ID, s.Name())
			}
			if !yield(StreamPiece[T]{ID: entry.ID, Part: p.Part, Begin: p.Begin, Values: p.Values, End: p.End, Reset: entry.Reset}, err) {
				return
			}
		}
	}
}

// Delete is [Feed.Delete] for a stream. The open writers of the key get [ErrSuperseded].
func (s Stream[T]) Delete(c *ClientContext, key string) error { return s.feed.Delete(c, key) }

// Erase is [Feed.Erase] for a stream. First end the activities that write to the key, or they begin their parts again.
func (s Stream[T]) Erase(c *ClientContext, key string) error { return s.feed.Erase(c, key) }
