//go:build integration

package invocations

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/frames"
)

// This file does what an SDK does in one attempt: it replays commands, and waits for notifications.

// signal is added to the number of a signal, so that it differs from all completion ids.
const signal = 1 << 32

const cancelSignal = signal + frames.SignalCancel

// The panics that end a handler.
type (
	hangUp    struct{} // the attempt is over
	cancelled struct{}
)

// notification is a completion or a signal.
type notification struct {
	id     uint64
	value  string
	status int // of a failure, whose message is the value
}

// sdk is the service's side of one attempt.
type sdk struct {
	ctx context.Context
	in  *bufio.Reader
	out io.Writer

	start, input []byte
	recorded     []frames.Frame // the commands that the handler has not repeated yet
	notified     []notification
	completions  uint64
	isCancelled  bool // the handler has got the cancellation

	onNotification func(position int, n notification)
	onMismatch     func(detail string)
}

// readReplay reads the frame Start and the journal.
func (s *sdk) readReplay() {
	s.start = s.read().Body
	s.input = s.read().Body
	for range number(s.start, 3) - 1 {
		if f := s.read(); f.Type.IsCommand() {
			s.recorded = append(s.recorded, f)
		} else {
			s.notified = append(s.notified, notificationOf(f))
		}
	}
}

func (s *sdk) read() frames.Frame {
	f, err := frames.Read(s.in, 1<<20)
	if err != nil {
		panic(hangUp{})
	}
	return f
}

func (s *sdk) write(t frames.Type, body []byte) {
	if _, err := s.out.Write(frames.Append(nil, frames.Frame{Type: t, Body: body})); err != nil {
		panic(hangUp{})
	}
}

func notificationOf(f frames.Frame) notification {
	n := notification{id: number(f.Body, 1), value: text(f.Body, 5, 1) + text(f.Body, 6, 2) + text(f.Body, 16)}
	n.status = int(number([]byte(text(f.Body, 6)), 1))
	if f.Type == frames.TypeSignal {
		n.id = signal + number(f.Body, 2)
	}
	return n
}

// command sends a command, or takes it from the replay. It returns the one that counts, whose time may be earlier.
func (s *sdk) command(t frames.Type, body frames.Message) *frames.Command {
	asked := decode(frames.Frame{Type: t, Body: body})
	if len(s.recorded) == 0 {
		s.write(t, body)
		return asked
	}
	recorded := decode(s.recorded[0])
	s.recorded = s.recorded[1:]
	asked.Milliseconds = recorded.Milliseconds
	if got, want := fmt.Sprint(*recorded), fmt.Sprint(*asked); got != want && t != frames.TypeOutput {
		s.onMismatch(fmt.Sprintf("the journal has %s, want %s", got, want))
		panic(hangUp{})
	}
	return recorded
}

func decode(f frames.Frame) *frames.Command {
	c, err := frames.Decode(f)
	if err != nil {
		panic(err)
	}
	return c
}

func (s *sdk) nextCompletion() uint64 {
	s.completions++
	return s.completions
}

// find returns the first notification with one of some ids.
func (s *sdk) find(ids ...uint64) (notification, bool) {
	at := slices.IndexFunc(s.notified, func(n notification) bool { return slices.Contains(ids, n.id) })
	if at < 0 {
		return notification{}, false
	}
	return s.notified[at], true
}

// await is awaitOnly, but the first cancellation interrupts it.
func (s *sdk) await(ids ...uint64) notification {
	if s.isCancelled {
		return s.awaitOnly(ids...)
	}
	n := s.awaitOnly(append(ids, cancelSignal)...)
	if n.id == cancelSignal {
		s.isCancelled = true
		panic(cancelled{})
	}
	return n
}

// awaitOnly returns the first notification with one of some ids. It suspends at the end of the request.
func (s *sdk) awaitOnly(ids ...uint64) notification {
	for {
		if n, ok := s.find(ids...); ok {
			return n
		}
		if _, err := s.in.Peek(1); err != nil {
			s.write(frames.TypeSuspension, suspensionOf(ids))
			panic(hangUp{})
		}
		n := notificationOf(s.read())
		s.onNotification(len(s.notified), n)
		s.notified = append(s.notified, n)
	}
}

func suspensionOf(ids []uint64) frames.Message {
	var completions, signals []byte
	for _, id := range ids {
		if id < signal {
			completions = binary.AppendUvarint(completions, id)
		} else {
			signals = binary.AppendUvarint(signals, id-signal)
		}
	}
	return frames.Message{}.Bytes(4, frames.Message{}.Bytes(1, completions).Bytes(2, signals))
}

// work takes time, unless the connection closes.
func (s *sdk) work(d time.Duration) {
	select {
	case <-time.After(d):
	case <-s.ctx.Done():
		panic(hangUp{})
	}
}

func value(content string) frames.Message { return frames.Message{}.Text(1, content) }

// field returns the varint or the bytes of a field in a well-formed message.
func field(b []byte, want uint64) (uint64, []byte) {
	for len(b) > 0 {
		tag, first := binary.Uvarint(b)
		n, second := binary.Uvarint(b[first:])
		var body []byte
		if b = b[first+second:]; tag&7 == 2 {
			body, b = b[:n], b[n:]
		}
		if tag>>3 == want {
			return n, body
		}
	}
	return 0, nil
}

func number(b []byte, want uint64) uint64 {
	n, _ := field(b, want)
	return n
}

// text returns the bytes at a path of nested fields.
func text(b []byte, path ...uint64) string {
	for _, want := range path {
		_, b = field(b, want)
	}
	return string(b)
}
