//go:build linux || darwin || windows

package object

// This file takes a command from its caller to its entry, and encodes it once on that way.

import (
	"encoding"
	"fmt"
	"reflect"
	"sync"

	"github.com/holdfast-io/holdfast/replica/codec"
	"github.com/holdfast-io/holdfast/replica/internal/shared"
)

const (
	// plainDepthMax bounds the levels of a plain type. A recursive type exceeds it.
	plainDepthMax = 16
	// Each value takes a byte of an encoding. So these keep a decoded command at half of the codec's 1 GiB.
	plainSizeMax  = 512
	plainBytesMax = 1 << 20
)

// commandBuffers hold the encoded commands that have no entry yet.
var commandBuffers = sync.Pool{New: func() any { return new([]byte) }}

// commandEncoder makes the calls of Do.
type commandEncoder[C, R any] struct {
	bytesMax int
	isPlain  bool
}

func newCommandEncoder[C, R any](bytesMax int) commandEncoder[C, R] {
	return commandEncoder[C, R]{bytesMax, isPlain(reflect.TypeFor[C](), plainDepthMax)}
}

// newCall returns a call that shares no memory with the command. It refuses a command that would stop each
// node that decodes it.
func (e commandEncoder[C, R]) newCall(command C) (*commandCall[C, R], error) {
	buffer := commandBuffers.Get().(*[]byte)
	encoded, err := codec.Append((*buffer)[:0], command)
	if err != nil {
		return nil, err
	}
	if len(encoded) > e.bytesMax {
		return nil, fmt.Errorf("the command has %d bytes, want at most %d: see Config.CommandBytesMax", len(encoded), e.bytesMax)
	}
	if !e.isPlain || len(encoded) > plainBytesMax {
		if err := codec.DecodeShallow(encoded, new(C), commandDepthMax); err != nil {
			return nil, err
		}
	}

	*buffer = encoded
	return &commandCall[C, R]{call: newCall[R](), command: buffer, bytes: len(encoded) + envelopeBytes}, nil
}

// isPlain reports whether each short encoding of a type decodes: it is shallow, and runs no code of the program.
func isPlain(t reflect.Type, depth int) bool {
	if depth == 0 || t.Size() > plainSizeMax || reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.BinaryUnmarshaler]()) {
		return false
	}
	switch t.Kind() {
	case reflect.Struct:
		for field := range t.Fields() {
			if !isPlain(field.Type, depth-1) {
				return false
			}
		}
		return true
	case reflect.Map:
		return isPlain(t.Key(), depth-1) && isPlain(t.Elem(), depth-1)
	case reflect.Slice, reflect.Array, reflect.Pointer:
		return isPlain(t.Elem(), depth-1)
	default:
		return true
	}
}

// takeEntry returns the entry of the call's command, with the name and number of its client.
func (c *commandCall[C, R]) takeEntry() ([]byte, error) {
	request := Request[shared.Encoded]{Client: c.client.name, Number: c.client.number, Command: *c.command, Since: c.client.since}
	entry, err := codec.Append(make([]byte, 0, c.bytes), request)
	commandBuffers.Put(c.command)
	c.command = nil
	return entry, err
}
