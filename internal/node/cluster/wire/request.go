package wire

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

type request msg.Request

func (r *request) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 8, &r.Operation)
	codec.Stored(v, 2, &r.Target, msg.AppendRefField, (*msg.Decoder).Ref)
	v.Text(3, &r.Handler)
	codec.Stored(v, 4, &r.Payload, msg.AppendPayloadField, (*msg.Decoder).Payload)
	v.Headers(5, &r.Headers)
	v.Text(6, &r.Traceparent)
	codec.Stored(v, 7, &r.Identity, msg.AppendIdentityField, (*msg.Decoder).Identity)
	v.Time(8, &r.NotBefore)
	v.Time(9, &r.Deadline)
	v.Fingerprint(10, (*msg.Fingerprint)(&r.Invocation))
	v.Text(11, &r.After)
	codec.Number(v, 12, 64, &r.Limit)
	v.Bool(13, &r.Wait)
	codec.Number(v, 14, 8, &r.Mode)
	codec.Enum(v, 15, "ConflictPolicy", msg.ConflictRenew, &r.OnConflict)
	v.Sub(16, (*promiseID)(&r.Promise))
	errorField(v, 17, &r.Err)
	codec.Enum(v, 18, "WorkflowStatus", msg.WorkflowScheduled, &r.Status)
	v.Bool(19, &r.Parked)
	codec.StoredList(v, 20, &r.Refs, msg.AppendRefElement, (*msg.Decoder).Ref)
	codec.Stored(v, 21, &r.Holder, msg.AppendHolderField, (*msg.Decoder).Holder)
	codec.Packed(v, 22, &r.Steps)
	v.Bool(23, &r.Exact)
	v.Bool(24, &r.Anonymous)
	codec.Number(v, 25, 64, &r.Version)
	v.Bool(26, &r.Hidden)
	v.Bool(27, &r.Bare)
	codec.Number(v, 30, 32, &r.Restart)
	codec.OptionalAs(v, 31, &r.Plan, func(p *msg.RestartPlan) codec.Noun { return (*restartPlan)(p) })
	v.Bool(35, &r.IfStarted)
	codec.OptionalAs(v, 40, &r.Survey, func(s *msg.Survey) codec.Noun { return (*survey)(s) })
	v.Time(1400, &r.At)
	v.Bool(2400, &r.Lasting)
	v.Bool(2450, &r.Lossless)
	v.Bool(2451, &r.OnlyRepeat)
	codec.Number(v, 2440, 32, &r.AgeSeconds)
	if r.Err != nil {
		v.Bool(2441, &r.Err.Advice.Refusal)
	}
}

type restartPlan msg.RestartPlan

func (p *restartPlan) Fields(v *codec.Visitor) {
	v.Fingerprint(1, &p.Basis)
	codec.RepeatedAs(v, 2, &p.Verdicts, func(r *msg.RunVerdict) codec.Noun { return (*runVerdict)(r) })
}

type runVerdict msg.RunVerdict

func (r *runVerdict) Fields(v *codec.Visitor) {
	codec.Stored(v, 1, &r.Run, msg.AppendHolderField, (*msg.Decoder).Holder)
	codec.Number(v, 2, 32, &r.Verdict.Unread)
	v.Bool(3, &r.Verdict.Repeats)
	v.Bool(4, &r.Verdict.Covered)
}

type promiseID msg.PromiseID

func (p *promiseID) Fields(v *codec.Visitor) {
	codec.Stored(v, 1, &p.Target, msg.AppendRefField, (*msg.Decoder).Ref)
	codec.Number(v, 2, 64, &p.Run)
	codec.Number(v, 3, 64, &p.Step)
	codec.Number(v, 4, 64, &p.Tag)
}

// errorField visits an error, which may be nil.
func errorField(v *codec.Visitor, field msg.FieldNumber, err **msg.Error) {
	codec.Stored(v, field, err, codec.Pointer(msg.AppendErrorField), (*msg.Decoder).ErrorValue)
}
