package service

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/loss"
)

// HandOn lets a pass whose function has succeeded end with the last value of its state, which is a pointer. The
// state is the result of the loop if done is set, and else the input of the next pass.
func (r *Run) HandOn(loop *Handler, state any, done bool) {
	encode := loop.Input.Encode
	if done {
		encode = loop.Output.Encode
	}
	r.EncodeAtEnd(func() (msg.Payload, error) {
		payload, err := encode(state)
		if loss.Is(err) { // earlier releases ignored a late change, so it must not stop their programs
			r.WarnOnce("a cleanup or strand has changed a part of a loop's state that is not stored", "error", err)
			return payload, nil
		}
		return payload, err
	})
}
