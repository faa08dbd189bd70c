package workflow

import (
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Reply answers the request that a future has taken. It is a local step, whose recorded result is the reply, so
// the answer is stored with the turn. A replay does not compare the value. A cancellation does not prevent it.
//
// A signal that was sent under the same name has no caller, and only leaves the step.
func (x *Context) Reply(name string, to *Future, output msg.Payload, err *msg.Error) {
	r := x.live()
	r.addStep(stepRequest{kind: msg.StepLocal, name: [3]string{"reply to " + name}, hash: msg.ReplyHash})
	if r.replaying {
		return
	}
	if r.bytesMax != 0 {
		output, err = msg.Limited("request", name, output, err, r.bytesMax)
	}
	step := &r.outcome.Steps[len(r.outcome.Steps)-1]
	step.Output, step.Err = output, err
	if id := to.Origin().RequestID(); !id.IsZero() {
		r.outcome.Replies = append(r.outcome.Replies, msg.LateReply{To: msg.ReplyTo{Origin: id.Partition(), Invocation: id}, Payload: output, Err: err})
	}
}
