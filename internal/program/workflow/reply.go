package workflow

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/journal"
)

// Reply answers the request that a future has taken. It is a local step, whose recorded result is the reply, so
// the answer is stored with the turn. A replay does not compare the value. A cancellation does not prevent it.
//
// A signal that was sent under the same name has no caller, and only leaves the step.
func (x *Context) Reply(name string, to *Future, output msg.Payload, err *msg.Error) {
	r := x.live()
	_, step := r.addStep(journal.Request{Kind: msg.StepLocal, Name: [3]string{"reply to " + name}, Hash: msg.ReplyHash})
	if r.cursor.Replaying() {
		return
	}
	output, err = r.writer.Limited("request", name, output, err, nil)
	step.Output, step.Err = output, err
	if id := to.Origin().RequestID(); !id.IsZero() {
		o := r.writer.Outcome()
		o.Replies = append(o.Replies, msg.LateReply{To: msg.ReplyTo{Origin: id.Partition(), Invocation: id}, Payload: output, Err: err})
	}
}
