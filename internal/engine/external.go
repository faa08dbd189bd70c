package engine

import (
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// external is an input from outside, a request or the outcome of an activity, with its
// message. A delivered input uses only the first part.
type external struct {
	input   input
	message msg.Message
}

// externals holds the memory of consumed inputs for the next ones.
type externals struct{ spare []*external }

// externalsMax bounds the spare inputs of a partition: 32 of 1 KiB each are enough for 2,048
// callers of 64 partitions.
const externalsMax = 32

// take returns an empty input.
func (s *externals) take() (e *external) {
	last := len(s.spare) - 1
	if last < 0 {
		return new(external)
	}
	e, s.spare[last], s.spare = s.spare[last], nil, s.spare[:last]
	return e
}

// inputFor returns an empty input for a delivered message. Only those that usually get a turn of their own are reused,
// and only while few others wait: a backlog would hold an unused message for each.
func (s *externals) inputFor(kind msg.MessageKind, waiting int) *input {
	if waiting > externalsMax || kind != msg.MessageCall && kind != msg.MessageSend && kind != msg.MessageTailCall {
		return new(input)
	}
	e := s.take()
	e.input.memory = e
	return &e.input
}

// free ends the use of an input if its first turn has consumed it and was returned. Other inputs
// are left to the garbage collector: an abandoned handler may read them, or an inbox has
// their message.
func (s *externals) free(in *input, returned *msg.Turn) {
	if in == nil || in.memory == nil || returned != &in.turn || !in.consumed || in.inbox > 0 {
		return
	}
	e := in.memory
	if *e = (external{}); !invariant.Enabled && len(s.spare) < externalsMax { // otherwise a later use finds nil
		s.spare = append(s.spare, e)
	}
}
