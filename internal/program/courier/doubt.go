package courier

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// This file keeps the requests that may be repeats, but that the other application cannot recognise
// (docs/design/calls-between-applications.md#requests-in-doubt). Such a request has an activity that sends nothing, and fails with
// the cause. So the lists, the overview and the command that ends a request treat it as they treat any request that waits.

// doubt is the stored cause for which a request is in doubt. The zero value means none.
type doubt string

const (
	doubtInput   doubt = "input"   // its generated key has had another input
	doubtBehind  doubt = "behind"  // it has waited behind such a request, and its key is from the same run
	doubtExpired doubt = "expired" // an attempt may have arrived before the other application's oldest key
)

// doubtType is the content type of the result of a delivery that has found a doubt.
const doubtType = "application/vnd.holdfast.doubt"

// doubtPause is the time between two attempts of that activity. They change nothing, and each costs a record.
const doubtPause = 24 * time.Hour

// doubted is the input of that activity.
type doubted struct {
	request
	Doubt doubt `json:"doubt"`
}

func (d doubt) payload() msg.Payload { return msg.Payload{ContentType: doubtType, Body: []byte(d)} }

// doubtIn returns the doubt in the result of a delivery, or "".
func doubtIn(result msg.Payload) doubt {
	if result.ContentType != doubtType {
		return ""
	}
	return doubt(result.Body)
}

// doubtAfter returns the doubt that follows from an answer, or "". The error of a handler is final, and is none.
func (e *outboxEntry) doubtAfter(answer *client.Error) doubt {
	switch {
	case answer.Final:
		return ""
	case answer.Code == msg.CodeUnprocessable && e.Run != 0:
		return doubtInput
	case answer.Code == msg.CodeOutcomeUnknown && e.Aged:
		return doubtExpired
	}
	return ""
}

// noteStepKey notes that the idempotency key follows from a step of a turn's run.
func (r *request) noteStepKey(t *msg.Turn) { r.Run = t.Workflow.Run }

// origin names the run that has generated the key. A restart is another one, so it gets past the requests in doubt.
func (r *request) origin() string { return fmt.Sprint(r.Sender, " ", r.Run) }

// hold keeps the first entry until an operator ends its activity.
func (l outbox) hold(root *outboxRoot, e *outboxEntry, cause doubt) {
	root.Doubt = cause
	l.start(verbDoubt, e, encode(&doubted{request: e.request, Doubt: cause}))
}

// giveUp answers the first entry, which is in doubt, with an unknown outcome.
func (l outbox) giveUp(root *outboxRoot, e *outboxEntry) {
	// The run has numbered its requests in another order than before, so a later one may have had this key's effect.
	isMisnumbered := root.Doubt != doubtExpired
	if isMisnumbered {
		if root.Suspects == nil {
			root.Suspects = map[string]uint64{}
		}
		root.Suspects[e.origin()] = root.Tail
	}

	failure := l.to.errorOfDoubt(&e.request, root.Doubt, "an operator has ended it")
	l.outcome.Replies = []msg.LateReply{{To: e.ReplyTo.replyTo(), Err: failure}}
	if e.Sent {
		l.bury(e, failure, isMisnumbered)
	}
}

// showDoubt is the activity of a request in doubt.
func (c *callee) showDoubt(_ context.Context, input msg.Payload) workflow.Verdict {
	r, err := decode[doubted](input.Body)
	if err != nil {
		return c.retried(err)
	}
	cause := c.errorOfDoubt(&r.request, r.Doubt, "look for its effect there, and end it with holdfast waiting end")
	return workflow.Verdict{Err: cause, Retryable: true, Pause: doubtPause}
}

// errorOfDoubt returns an error that names a request and the cause of its doubt, and ends with a remark.
func (c *callee) errorOfDoubt(r *request, cause doubt, remark string) *msg.Error {
	reason := "an earlier attempt may have arrived, and the keys of that time have passed the --retention there"
	switch cause {
	case doubtInput:
		reason = "its generated key has had another input, as after a restore"
	case doubtBehind:
		reason = "an earlier key of its run has had another input, so it may have taken effect under that one"
	}

	err := msg.Errorf(msg.CodeOutcomeUnknown, "%s of %s/%s in application %s is in doubt: %s; %s", r.subject(), r.Kind, r.Key, c.Name, reason, remark)
	err.Class = msg.ClassConflict
	return err
}
