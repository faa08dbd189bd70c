package wire

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

type reply msg.Reply

func (r *reply) Fields(v *codec.Visitor) {
	v.Fingerprint(1, (*msg.Fingerprint)(&r.Invocation))
	codec.Stored(v, 2, &r.Payload, msg.AppendPayloadField, (*msg.Decoder).Payload)
	errorField(v, 3, &r.Err)
	v.Bool(4, &r.Found)
	codec.Number(v, 5, 64, &r.Version)
	codec.OptionalAs(v, 6, &r.State, func(s *msg.Snapshot) codec.Noun { return &snapshot{s} })
	codec.Enum(v, 7, "Status", msg.StatusFailed, &r.Status)
	v.Texts(8, &r.Keys)
	v.Text(9, &r.More)
	codec.Stored(v, 10, &r.Workflow, codec.Pointer(msg.AppendWorkflowField), (*msg.Decoder).Workflow)
	codec.StoredList(v, 11, &r.Workflows, codec.Pointer(msg.AppendWorkflowField), (*msg.Decoder).Workflow)
	codec.StoredList(v, 12, &r.Reminders, msg.AppendReminderField, (*msg.Decoder).Reminder)
	codec.RepeatedAs(v, 13, &r.Parked, func(p *msg.Parked) codec.Noun { return (*parked)(p) })
	codec.StoredList(v, 14, &r.DeadLetters, msg.AppendDeadLetterField, (*msg.Decoder).DeadLetter)
	codec.RepeatedAs(v, 15, &r.Locks, func(l *msg.Lock) codec.Noun { return (*lock)(l) })
	codec.RepeatedAs(v, 16, &r.Failing, func(f *msg.Failing) codec.Noun { return (*failing)(f) })
	codec.RepeatedAs(v, 17, &r.Pending, func(p *msg.Pending) codec.Noun { return (*pending)(p) })
	codec.OptionalAs(v, 18, &r.Unheard, func(u *msg.Unheard) codec.Noun { return (*unheard)(u) })
	codec.OptionalAs(v, 19, &r.Details, func(d *msg.Details) codec.Noun { return (*details)(d) })
	ticketField(v, 20, &r.Ticket)
	codec.Number(v, 21, 32, &r.Rules)
	codec.OptionalAs(v, 40, &r.Findings, func(f *msg.Findings) codec.Noun { return (*findings)(f) })
	v.Texts(1840, &r.Permits)
	if r.Err != nil {
		codec.Number(v, 2180, 32, &r.Err.Advice.PauseSeconds)
		v.Bool(2310, &r.Err.Advice.Refusal)
	}
}

type parked msg.Parked

func (p *parked) Fields(v *codec.Visitor) {
	codec.Stored(v, 1, &p.Target, msg.AppendRefField, (*msg.Decoder).Ref)
	v.Text(2, &p.Reason)
	v.Time(3, &p.Since)
	codec.Number(v, 4, 64, &p.Waiting)
	v.Bool(1000, &p.Unfit)
}

type lock msg.Lock

func (l *lock) Fields(v *codec.Visitor) {
	codec.Stored(v, 1, &l.Key, msg.AppendRefField, (*msg.Decoder).Ref)
	codec.StoredList(v, 2, &l.Holders, msg.AppendLockHolderField, (*msg.Decoder).LockHolder)
	codec.Number(v, 3, 64, &l.Waiting)
}

type failing msg.Failing

func (f *failing) Fields(v *codec.Visitor) {
	codec.Stored(v, 1, &f.Target, msg.AppendRefField, (*msg.Decoder).Ref)
	v.Text(2, &f.Activity)
	v.Text(3, &f.Handler)
	codec.Number(v, 4, 32, &f.Attempt)
	errorField(v, 5, &f.Err)
	v.Time(6, &f.Next)
}

type pending msg.Pending

func (p *pending) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 64, &p.Step)
	codec.Enum(v, 2, "Obstacle", msg.ObstacleHeld, &p.Obstacle)
	v.Text(3, &p.Reason)
	codec.Number(v, 4, 64, &p.Ahead)
	codec.StoredList(v, 5, &p.Holders, msg.AppendLockHolderField, (*msg.Decoder).LockHolder)
	codec.Number(v, 6, 32, &p.Attempt)
	errorField(v, 7, &p.Err)
	v.Time(8, &p.Due)
	codec.Stored(v, 9, &p.Task, func(b []byte, field msg.FieldNumber, t **msg.Task) []byte {
		if *t == nil {
			return b
		}
		return msg.AppendTaskField(b, field, *t)
	}, func(d *msg.Decoder) *msg.Task { return new(d.Task()) })
	ticketField(v, 10, &p.Ticket)
	codec.Stored(v, 1000, &p.At, msg.AppendRefField, (*msg.Decoder).Ref)
	codec.Stored(v, 1500, &p.Outcome, func(b []byte, field msg.FieldNumber, d **msg.Delivery) []byte {
		if *d == nil {
			return b
		}
		return msg.AppendDeliveryField(b, field, *d)
	}, func(d *msg.Decoder) *msg.Delivery { return new(d.Delivery()) })
	v.Time(2090, &p.Began)
	codec.OptionalAs(v, 2091, &p.Beat, func(b *msg.Beat) codec.Noun { return (*beat)(b) })
}

type beat msg.Beat

func (b *beat) Fields(v *codec.Visitor) {
	codec.Stored(v, 1, &b.Detail, msg.AppendPayloadField, (*msg.Decoder).Payload)
	codec.Number(v, 2, 64, &b.Bytes)
	v.Time(3, &b.Changed)
}

func ticketField(v *codec.Visitor, field msg.FieldNumber, t **msg.Ticket) {
	codec.Stored(v, field, t, codec.Pointer(msg.AppendTicketField), func(d *msg.Decoder) *msg.Ticket { return new(d.Ticket()) })
}

type unheard msg.Unheard

func (u *unheard) Fields(v *codec.Visitor) {
	codec.Stored(v, 1, &u.Target, msg.AppendRefField, (*msg.Decoder).Ref)

	// The texts have the sort, too. Only a decoder changes them.
	ownHandler, ownText := (*msg.Unheard)(u).Texts()
	handler, text := ownHandler, ownText
	v.Text(2, &handler)
	v.Text(3, &text)
	if handler != ownHandler || text != ownText {
		(*msg.Unheard)(u).SetTexts(handler, text)
	}
}

type details msg.Details

func (d *details) Fields(v *codec.Visitor) {
	v.Time(1, &d.Touched)
	codec.Number(v, 2, 64, &d.Waiting)
	codec.RepeatedAs(v, 3, &d.Queue, func(q *msg.Queued) codec.Noun { return (*queued)(q) })
	codec.RepeatedAs(v, 4, &d.Revisions, func(r *msg.Revision) codec.Noun { return (*revision)(r) })
}

type queued msg.Queued

func (q *queued) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 8, &q.Kind)
	v.Text(2, &q.Handler)
	codec.Stored(v, 3, &q.Sender, msg.AppendRefField, (*msg.Decoder).Ref)
	v.Time(4, &q.Since)
	codec.Number(v, 5, 32, &q.Attempts)
	codec.Enum(v, 6, "Obstacle", msg.ObstacleTold, &q.Obstacle)
}

type revision msg.Revision

func (r *revision) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 64, &r.Version)
	v.Time(2, &r.Time)
	v.Text(3, &r.Handler)
	codec.Stored(v, 4, &r.Sender, msg.AppendRefField, (*msg.Decoder).Ref)
	codec.Stored(v, 5, &r.Before, msg.AppendPayloadField, (*msg.Decoder).Payload)
	codec.Stored(v, 6, &r.After, msg.AppendPayloadField, (*msg.Decoder).Payload)
	codec.StoredList(v, 7, &r.Changes, msg.AppendChangeField, (*msg.Decoder).Change)
	v.Bool(8, &r.Partial)
}
