package frames

import (
	"encoding/binary"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Message is a body that is being encoded. Its methods also write empty values.
type Message []byte

// Number appends a varint.
func (m Message) Number(field int, v uint64) Message {
	return binary.AppendUvarint(binary.AppendUvarint(m, uint64(field)<<3), v)
}

// Bytes appends bytes or a nested message.
func (m Message) Bytes(field int, v []byte) Message {
	return append(binary.AppendUvarint(binary.AppendUvarint(m, uint64(field)<<3|2), uint64(len(v))), v...)
}

// Text appends a string, which must be UTF-8.
func (m Message) Text(field int, v string) Message { return m.Bytes(field, []byte(v)) }

func (m Message) headers(field int, list []msg.Header) Message {
	for _, h := range list {
		m = m.Bytes(field, Message{}.Text(1, h.Name).Text(2, h.Value))
	}
	return m
}

func (m Message) result(r Result) Message {
	switch f := r.Failure; {
	case f != nil:
		return m.Bytes(6, Message{}.Number(1, uint64(f.Status)).Text(2, f.Message).headers(3, f.Metadata))
	case r.HasValue:
		return m.Bytes(5, Message{}.Bytes(1, r.Value))
	}
	return m.Bytes(4, nil)
}

// Input returns the first command of a journal.
func Input(headers []msg.Header, argument []byte) Frame {
	return Frame{Type: TypeInput, Body: Message{}.headers(1, headers).Bytes(14, Message{}.Bytes(1, argument))}
}

// Complete returns the notification with the result of a command.
func Complete(command Type, completion uint32, r Result) Frame {
	return Frame{Type: command.Completion(), Body: Message{}.Number(1, uint64(completion)).result(r)}
}

// InvocationID returns the notification with the id of a callee.
func InvocationID(completion uint32, id string) Frame {
	return Frame{Type: TypeInvocationID, Body: Message{}.Number(1, uint64(completion)).Text(16, id)}
}

// StateKeys returns the notification with the keys of a state.
func StateKeys(completion uint32, keys []string) Frame {
	var list Message
	for _, key := range keys {
		list = list.Text(1, key)
	}
	return Frame{Type: TypeGetStateKeys.Completion(), Body: Message{}.Number(1, uint64(completion)).Bytes(17, list)}
}

// Signal returns the notification of a signal. The name counts if the number is 0.
func Signal(number uint32, name string, r Result) Frame {
	if number == 0 {
		return Frame{Type: TypeSignal, Body: Message{}.Text(3, name).result(r)}
	}
	return Frame{Type: TypeSignal, Body: Message{}.Number(2, uint64(number)).result(r)}
}

// Ack returns the acknowledgement of a proposal.
func Ack(completion uint32) Frame {
	return Frame{Type: TypeProposalAck, Body: Message{}.Number(1, uint64(completion))}
}

// StartState appends an entry of the state to the body of a Start.
func (m Message) StartState(key string, value []byte) Message {
	return m.Bytes(4, Message{}.Text(1, key).Bytes(2, value))
}

// StartPartial appends to the body of a Start that its state is not complete.
func (m Message) StartPartial() Message { return m.Number(5, 1) }
