package workflow

import (
	"fmt"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file has the part of a run's end that concerns the next pass. It adds no wait, step or mark, so no replay depends on it.

// EncodeAtEnd names the function that encodes the state of a loop. If cleanups or strands can still change that state, the
// run calls it after them, for the input of its tail call or else for its result.
func (x *Context) EncodeAtEnd(encode func() (msg.Payload, error)) {
	if r := x.usable(); len(r.end.cleanups) > 0 || r.strands.others() > 0 {
		r.end.encodeState = encode
	}
}

// lastState calls the function of EncodeAtEnd, and returns the result of the run. If that state cannot be stored, the run
// parks: it is too late to compensate, and an earlier state would lack signals and requests that the code has received.
func (r *run) lastState(output msg.Payload) msg.Payload {
	stored, limit := &output, r.writer.ResultBytesMax()
	if r.end.tail != nil {
		stored, limit = &r.end.tail.Payload, r.writer.BytesMax()
	}
	state, err := r.end.encodeState()
	if err == nil && limit != 0 && len(state.Body) > max(limit, len(stored.Body)) { // The engine refuses a state that was too large before.
		err = msg.TooLarge("the state of "+r.target.String(), len(state.Body), limit)
	}
	if err != nil {
		r.fail(fmt.Errorf("store the state of the loop after its cleanups and strands: %w", err))
	}
	*stored = state
	return output
}

// warnOfLateReceipt follows the receipt of a signal or request after Tail.
func (r *run) warnOfLateReceipt() {
	if e := &r.end; e.encodeState == nil && e.tail.Target.Kind == r.target.Kind && r.strands.current != e.coroutine {
		r.warnOnce("a strand has received a signal or request after Tail, so the next run lacks it: use a Loop, or stop the strand first")
	}
}

// answerWaiting answers the queries that a pass has put off until its end. The others wait for a later pass.
func (r *run) answerWaiting(queries msg.WaitingQueries) {
	for n := range queries {
		if q := &queries[n]; r.queries[q.Message.Handler] != nil && r.inbox.hasReceivedAllBut(q.PassedBy) {
			q.Answer = new(msg.Outcome)
			r.answerQuery(&q.Message, q.Answer)
		}
	}
}
