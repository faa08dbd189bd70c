package msg

import (
	"cmp"
	"time"
)

// This file is the inverse of encode.go. Decoded values share no memory with the
// encoded bytes.

// DecodeRecord decodes the fields that AppendRecord appends.
func DecodeRecord(b []byte) (*Record, error) {
	d := NewDecoder("Record", b)
	r := new(Record)
	for d.Next() {
		r.decodeField(&d)
	}
	if d.Err() != nil {
		return nil, d.Err()
	}
	return r, nil
}

func (r *Record) decodeField(d *Decoder) {
	switch d.Field() {
	case 1:
		r.Kind = RecordKind(d.Uint8())
	case 2:
		r.Partition = Partition(d.Uint16())
	case 3:
		r.Index = Index(d.Uvarint())
	case 4:
		r.Time = d.Time()
	case 5:
		r.Instance = d.Ref()
	case 6:
		r.Consumed = d.MessageIDs(r.Consumed)
	case 7:
		r.Accepted = d.Message()
	case 8:
		r.Finished = DecodePacked(d, r.Finished)
	case 9:
		r.Changes = append(r.Changes, d.Change())
	case 10:
		r.Outbox = append(r.Outbox, d.Message())
	case 11:
		r.Acked = d.MessageIDs(r.Acked)
	case 12:
		r.Remind = append(r.Remind, d.Reminder())
	case 13:
		r.Forget = append(r.Forget, d.Text())
	case 14:
		r.Answers = append(r.Answers, d.answerOf(r.Instance))
	case 15:
		r.Attempts = append(r.Attempts, d.attemptCount())
	default:
		r.decodeRareField(d)
	}
}

func (r *Record) decodeRareField(d *Decoder) {
	switch d.Field() {
	case 16:
		r.DeadLetters = append(r.DeadLetters, d.DeadLetter())
	case 17:
		r.Discarded = append(r.Discarded, d.Fixed16())
	case 18:
		r.Pruned = Index(d.Uvarint())
	case 19:
		r.Kinds = append(r.Kinds, d.KindRule())
	case 20:
		r.Epoch = Epoch(d.Uvarint())
	case 21:
		r.CodeVersion = d.Text()
	case 32:
		r.Workflow = d.Workflow()
	case 33:
		r.Tasks = append(r.Tasks, d.Task())
	case 34:
		r.TasksEnded = append(r.TasksEnded, d.taskName())
	case 35:
		r.Locks = append(r.Locks, d.lockChange())
	case 36:
		r.Prepared = d.Prepared()
	case 37:
		r.Decided = d.Fixed16()
	case 38:
		r.Tickets = append(r.Tickets, d.Ticket())
	case 39:
		r.Released = append(r.Released, d.taskName())
	case 40:
		r.Views = append(r.Views, d.Header())
	case 128:
		r.Expiry = d.Expiry()
	case 1001:
		r.Dated = d.Bool()
	case 1002:
		r.Erases = d.Bool()
	default:
		d.Unknown()
	}
}

// PartitionOfRecord returns the partition of an encoded record, without decoding the
// rest.
func PartitionOfRecord(b []byte) (Partition, error) {
	d := NewDecoder("Record", b)
	for d.Next() && d.Field() <= 2 {
		if d.Field() == 2 {
			p := Partition(d.Uint16())
			return p, d.Err()
		}
	}
	return 0, d.Err()
}

// Message returns the current field as a message.
func (d *Decoder) Message() *Message {
	m := new(Message)
	for s := range d.nested("Message") {
		switch s.Field() {
		case 1:
			m.ID = s.MessageID()
		case 2:
			m.Kind = MessageKind(s.Enum(uint8(MessageVerdictAck)))
		case 3:
			m.Sender = s.Ref()
		case 4:
			m.Target = s.Ref()
		case 5:
			m.Handler = s.Text()
		case 6:
			m.Payload = s.Payload()
		case 7:
			m.Headers = append(m.Headers, s.Header())
		case 8:
			m.Traceparent = s.Text()
		case 9:
			m.Deadline = s.Time()
		case 10:
			m.NotBefore = s.Time()
		case 11:
			m.ReplyTo = s.ReplyTo()
		case 12:
			m.Err = s.ErrorValue()
		case 13:
			m.Identity = s.Identity()
		case 14:
			m.Invocation = s.Fixed16()
		case 15:
			m.Reminder = s.Text()
		case 16:
			m.OnConflict = ConflictPolicy(s.Enum(uint8(ConflictRenew)))
		case 17:
			m.Hold = s.Holder()
		case 18:
			m.Chain = append(m.Chain, s.Holder())
		case 19:
			m.Keys = append(m.Keys, s.lockKey())
		case 20:
			m.Detour = s.Uint32()
		case 21:
			m.Sent = s.Bool()
		case 22:
			m.Cancelling = s.Bool()
		case 23:
			m.Hops = s.Uint32()
		case 1410:
			m.Unawaited = s.Bool()
		case 1620:
			m.OldChild = s.Bool()
		default:
			s.Unknown()
		}
	}
	if len(m.Headers) > 0 {
		m.Headers, m.Marks, m.OnConflict = DecodeHeaders(m.Headers, m.OnConflict)
	}
	return m
}

// Reminder returns the current field as a reminder.
func (d *Decoder) Reminder() (r Reminder) {
	for s := range d.nested("Reminder") {
		switch s.Field() {
		case 1:
			r.Name = s.Text()
		case 2:
			r.Handler = s.Text()
		case 3:
			r.Payload = s.Payload()
		case 4:
			r.Due = s.Time()
		case 5:
			r.Schedule.Every = time.Duration(s.Varint())
		case 6:
			r.Schedule.Cron = s.Text()
		case 7:
			r.Traceparent = s.Text()
		default:
			s.Unknown()
		}
	}
	return r
}

// Answer returns the current field as an answer.
func (d *Decoder) Answer() Answer { return d.answerOf(Ref{}) }

// answerOf is the inverse of appendAnswerOf.
func (d *Decoder) answerOf(instance Ref) (a Answer) {
	for s := range d.nested("Answer") {
		switch s.Field() {
		case 1:
			a.Invocation = s.Fixed16()
		case 2:
			a.Status = Status(s.Enum(uint8(StatusFailed)))
		case 3:
			a.Payload = s.Payload()
		case 4:
			a.Err = s.ErrorValue()
		case 5:
			a.Session = s.Fixed16()
		case 6:
			a.SessionNumber = s.Uvarint()
		case 7:
			a.Idempotency = s.Fixed16()
		case 8:
			a.Body = s.Fixed16()
		case 9:
			a.Submitted = s.Bool()
		case 10:
			a.Target = cmp.Or(s.Ref(), instance)
		case 1070:
			a.Verbatim = s.Uvarint()
		case 1620:
			a.OldChild = s.Bool()
		default:
			s.Unknown()
		}
	}
	return a
}

// DeadLetter returns the current field as a dead letter.
func (d *Decoder) DeadLetter() (l DeadLetter) {
	for s := range d.nested("DeadLetter") {
		switch s.Field() {
		case 1:
			l.ID = s.Fixed16()
		case 2:
			l.Message = *s.Message()
		case 3:
			l.Reason = s.Text()
		case 4:
			l.Time = s.Time()
		case 5:
			l.State = s.Payload()
		default:
			s.Unknown()
		}
	}
	return l
}

// KindRule returns the current field as an entry of the kind table.
func (d *Decoder) KindRule() (k KindRule) {
	for s := range d.nested("KindRule") {
		switch s.Field() {
		case 1:
			k.Kind = s.Text()
		case 2:
			k.Affinity = s.Text()
		case 3:
			k.HashKind = s.Uint32()
		case 4:
			k.Partition = s.Uint32()
		case 5:
			k.Form = Form(s.Enum(uint8(FormMachine)))
		default:
			s.Unknown()
		}
	}
	return k
}

// Change returns the current field as a change.
func (d *Decoder) Change() (c Change) {
	for s := range d.nested("Change") {
		switch s.Field() {
		case 1:
			c.Kind = ChangeKind(s.Enum(uint8(ChangeBury)))
		case 2:
			c.Field = s.Text()
		case 3:
			c.Key = s.Text()
		case 4:
			c.Value = s.Bytes()
		case 5:
			c.ContentType = s.Text()
		case 6:
			c.StateVersion = s.Uint32()
		case 7:
			c.Base = Index(s.Uvarint())
		case 8:
			c.Offset = s.Uint32()
		case 9:
			c.Remove = s.Uint32()
		default:
			s.Unknown()
		}
	}
	return c
}

// Ref returns the current field as a ref.
func (d *Decoder) Ref() (r Ref) {
	for s := range d.nested("Ref") {
		switch s.Field() {
		case 1:
			r.Namespace = s.Text()
		case 2:
			r.Kind = s.Text()
		case 3:
			r.Key = s.Text()
		default:
			s.Unknown()
		}
	}
	return r
}

// Payload returns the current field as a payload.
func (d *Decoder) Payload() (p Payload) {
	for s := range d.nested("Payload") {
		switch s.Field() {
		case 1:
			p.ContentType = s.Text()
		case 2:
			if s.shared {
				p.Body = s.View()
			} else {
				p.Body = s.Bytes()
			}
		default:
			s.Unknown()
		}
	}
	return p
}

// ErrorValue returns the current field as an error. (Err returns the decoder's own.)
func (d *Decoder) ErrorValue() *Error {
	e := new(Error)
	for s := range d.nested("Error") {
		switch s.Field() {
		case 1:
			e.Code = s.Text()
		case 2:
			e.Class = Class(s.Uint8())
		case 3:
			e.Message = s.Text()
		case 4:
			e.Detail = s.Bytes()
		case 5:
			e.DecodeAlso(s.Text())
		case 1030:
			e.Impact = Impact(s.Uint16())
		case 1031:
			e.Steps = DecodePacked(s, e.Steps)
		case 1080:
			e.PrivateFrom = s.Uint32()
		case 1500:
			e.Log = s.Text()
		case 2390:
			e.Token = s.taskToken()
		case 2392:
			e.Stored = s.Bool()
		case 2394:
			e.Compensations = Compensations(s.Uint16())
		default:
			s.Unknown()
		}
	}
	return e
}

// MessageIDs appends the ids in the current field to list. AppendMessageIDsField
// writes one field for each run of ids on one channel.
func (d *Decoder) MessageIDs(list []MessageID) []MessageID {
	var id MessageID
	var steps []byte
	for s := range d.nested("MessageIDs") {
		switch s.Field() {
		case 1:
			id.Source = Partition(s.Uint16())
		case 2:
			id.Destination = Partition(s.Uint16())
		case 3:
			id.Number = Number(s.Uvarint())
		case 4:
			steps = s.View()
		default:
			s.Unknown()
		}
	}
	return d.stepMessageIDs(list, id, steps)
}

// stepMessageIDs appends id and the ids that follow it; each step is the difference
// between two numbers.
func (d *Decoder) stepMessageIDs(list []MessageID, id MessageID, steps []byte) []MessageID {
	if list == nil {
		list = make([]MessageID, 0, 1+countVarints(steps))
	}
	list = append(list, id)
	s := NewDecoder("MessageIDs.steps", steps)
	for len(s.rest) > 0 && s.err == nil {
		if step, ok := s.varint(); ok {
			id.Number += Number(unzigzag(step))
			list = append(list, id)
		}
	}
	d.Fail(s.err)
	return list
}

// MessageID returns the current field as a message id.
func (d *Decoder) MessageID() (id MessageID) {
	for s := range d.nested("MessageID") {
		switch s.Field() {
		case 1:
			id.Source = Partition(s.Uint16())
		case 2:
			id.Destination = Partition(s.Uint16())
		case 3:
			id.Number = Number(s.Uvarint())
		default:
			s.Unknown()
		}
	}
	return id
}

func (d *Decoder) attemptCount() (a AttemptCount) {
	for s := range d.nested("AttemptCount") {
		switch s.Field() {
		case 1:
			a.Input = s.Fixed16()
		case 2:
			a.Count = s.Uint32()
		default:
			s.Unknown()
		}
	}
	return a
}

// Header reads a header.
func (d *Decoder) Header() (h Header) {
	for s := range d.nested("Header") {
		switch s.Field() {
		case 1:
			h.Name = s.Text()
		case 2:
			h.Value = s.Text()
		default:
			s.Unknown()
		}
	}
	return h
}

// ReplyTo returns the current field as the receiver of a reply.
func (d *Decoder) ReplyTo() (r ReplyTo) {
	for s := range d.nested("ReplyTo") {
		switch s.Field() {
		case 1:
			r.Origin = Partition(s.Uint16())
		case 2:
			r.Invocation = s.Fixed16()
		case 3:
			r.Target = s.Ref()
		case 4:
			r.Run = Index(s.Uvarint())
		case 5:
			r.Step = StepNumber(s.Uvarint())
		default:
			s.Unknown()
		}
	}
	return r
}

// Identity returns the current field as an identity.
func (d *Decoder) Identity() (i Identity) {
	for s := range d.nested("Identity") {
		switch s.Field() {
		case 1:
			i.IdempotencyKey = s.Text()
		case 2:
			i.Session = s.Fixed16()
		case 3:
			i.SessionNumber = s.Uvarint()
		default:
			s.Unknown()
		}
	}
	return i
}
