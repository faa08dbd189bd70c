package engine

import (
	"encoding/binary"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestErasureReadsAnInvocationWithFieldsOfEachType(t *testing.T) {
	field := func(wire uint64, value ...byte) []byte {
		return append(binary.AppendUvarint(nil, 2000<<3|wire), value...)
	}
	for name, later := range map[string][]byte{
		"number":  field(0, 1),
		"64 bits": field(1, make([]byte, 8)...),
		"bytes":   field(2, 1, 'x'),
		"32 bits": field(5, make([]byte, 4)...),
	} {
		for _, key := range []string{"", "k"} {
			body := msg.AppendStringField(later, invocationIdempotencyKey, key)
			body = msg.AppendStringField(body, invocationArgument, "7")
			argument, shared := readInvocation(msg.Payload{Body: body})
			if string(argument.Body) != "7" || shared != (key != "") {
				t.Errorf("%s, key %q: got the argument %q, shared: %t; want 7, shared only with a key", name, key, argument.Body, shared)
			}
		}
	}
}

func TestErasureTakesAnUnreadableInvocationForShared(t *testing.T) {
	body := msg.AppendStringField(nil, invocationArgument, "700")
	if _, shared := readInvocation(msg.Payload{Body: body[:len(body)-1]}); !shared {
		t.Error("got an id that only the parent can make, want a shared one")
	}
}
