package engine

import (
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file decides about the requests that may be repeats, and must not be taken for new ones. See docs/adr/0244.

// transitMax is the longest time between the moment at which a request gets its age, and its arrival. Its sender gives
// up the attempt after that.
const transitMax = 30 * time.Second

// answerOnlyRepeat serves a request whose input the program refuses. An earlier program may have accepted it.
func (q request) answerOnlyRepeat() {
	refusal := q.Err
	q.Request = new(*q.Request)
	q.Err = nil // It is no part of the body.

	if !q.isAnyRepeat() && !q.refuseInDoubt() {
		q.refuse(refusal)
	}
}

// isAnyRepeat is isRepeat for a call, a submission, a request to a run or an event.
func (q request) isAnyRepeat() bool {
	body := q.body()
	if q.Operation == msg.OperationRaise {
		return q.isRepeat(answers.IdentityOf(q.Request, q.Handler), body)
	}

	h := q.handler()
	if h == nil {
		return false
	}
	id := q.identity(h)
	if q.Operation == msg.OperationAsk {
		return q.isRepeatedAsk(id, body)
	}
	if q.Remote && q.Operation == msg.OperationSubmit && q.answerRemoteRepeat(h, id, body) {
		return true
	}
	return q.isRepeat(id, body)
}

// refuseInDoubt refuses a request with an unknown key if an earlier attempt of it may be among the dropped answers. It
// reports whether it has.
func (q request) refuseInDoubt() bool {
	if q.AgeSeconds == 0 {
		return false
	}

	// With a short retention, the whole margin would put each repeat in doubt.
	age := time.Duration(q.AgeSeconds) * time.Second
	margin := min(transitMax, q.p.config.Limits.Retention/4)
	if dropped := q.p.answers.Dropped; dropped == 0 || dropped < q.p.now.Add(-age-margin) {
		return false
	}

	err := msg.Errorf(msg.CodeOutcomeUnknown, "an attempt may have arrived %v ago: the keys of that time have expired", age)
	err.Class = msg.ClassConflict
	q.refuse(err)
	return true
}
