package msg

// This file encodes the stored nouns. Their schema, with the meaning of every field,
// is proto/holdfast/log/v1/record.proto; a test compares the two. AppendX appends
// the fields of a noun, AppendXField appends the noun as a sub-message.

// AppendRecord appends the fields of a record. It does not allocate if b has enough
// capacity.
func AppendRecord(b []byte, r *Record) []byte {
	b = AppendUvarintField(b, 1, uint64(r.Kind))
	b = AppendUvarintField(b, 2, uint64(r.Partition))
	b = AppendUvarintField(b, 3, uint64(r.Index))
	b = AppendTimeField(b, 4, r.Time)
	b = AppendRefField(b, 5, &r.Instance)
	b = AppendMessageIDsField(b, 6, r.Consumed)
	if r.Accepted != nil {
		b = AppendMessageField(b, 7, r.Accepted)
	}
	b = AppendPackedField(b, 8, r.Finished)
	for i := range r.Changes {
		b = AppendChangeField(b, 9, &r.Changes[i])
	}
	for _, m := range r.Outbox {
		b = AppendMessageField(b, 10, m)
	}
	b = AppendMessageIDsField(b, 11, r.Acked)
	for i := range r.Remind {
		b = AppendReminderField(b, 12, &r.Remind[i])
	}
	for _, name := range r.Forget {
		b = AppendStringElement(b, 13, name)
	}
	for i := range r.Answers {
		b = appendAnswerOf(b, 14, &r.Answers[i], &r.Instance)
	}
	for i := range r.Attempts {
		b = appendAttemptCountField(b, 15, &r.Attempts[i])
	}
	return appendRareFields(b, r)
}

// appendRareFields appends the fields of a record whose tags take two bytes.
func appendRareFields(b []byte, r *Record) []byte {
	for i := range r.DeadLetters {
		b = AppendDeadLetterField(b, 16, &r.DeadLetters[i])
	}
	for _, id := range r.Discarded {
		b = AppendFixed16Element(b, 17, id)
	}
	b = AppendUvarintField(b, 18, uint64(r.Pruned))
	for i := range r.Kinds {
		b = AppendKindRuleField(b, 19, &r.Kinds[i])
	}
	b = AppendUvarintField(b, 20, uint64(r.Epoch))
	b = AppendStringField(b, 21, r.CodeVersion)
	if r.Workflow != nil {
		b = AppendWorkflowField(b, 32, r.Workflow)
	}
	for i := range r.Tasks {
		b = AppendTaskField(b, 33, &r.Tasks[i])
	}
	for i := range r.TasksEnded {
		b = appendTaskNameElement(b, 34, &r.TasksEnded[i])
	}
	for i := range r.Locks {
		b = appendLockChangeField(b, 35, &r.Locks[i])
	}
	if r.Prepared != nil {
		b = AppendPreparedField(b, 36, r.Prepared)
	}
	b = AppendFixed16Field(b, 37, r.Decided)
	for i := range r.Tickets {
		b = AppendTicketField(b, 38, &r.Tickets[i])
	}
	for i := range r.Released {
		b = appendTaskNameElement(b, 39, &r.Released[i])
	}
	for i := range r.Views {
		b = AppendHeaderField(b, 40, &r.Views[i])
	}
	if r.Expiry != nil {
		b = AppendExpiryField(b, 128, r.Expiry)
	}
	b = AppendBoolField(b, 1001, r.Dated)
	return AppendBoolField(b, 1002, r.Erases)
}

// AppendMessage appends the fields of a message.
func AppendMessage(b []byte, m *Message) []byte {
	b = AppendMessageIDField(b, 1, &m.ID)
	b = AppendUvarintField(b, 2, uint64(m.Kind))
	b = AppendRefField(b, 3, &m.Sender)
	b = AppendRefField(b, 4, &m.Target)
	b = AppendStringField(b, 5, m.Handler)
	b = AppendPayloadField(b, 6, &m.Payload)
	if len(m.Headers) > 0 || hasMarkHeaders(m.Marks, m.OnConflict) {
		b = appendHeaderFields(b, 7, m.Headers, m.Marks, m.OnConflict)
	}
	b = AppendStringField(b, 8, m.Traceparent)
	b = AppendTimeField(b, 9, m.Deadline)
	b = AppendTimeField(b, 10, m.NotBefore)
	b = AppendReplyToField(b, 11, &m.ReplyTo)
	b = AppendErrorField(b, 12, m.Err)
	b = AppendIdentityField(b, 13, &m.Identity)
	b = AppendFixed16Field(b, 14, m.Invocation)
	b = AppendStringField(b, 15, m.Reminder)
	b = AppendUvarintField(b, 16, uint64(m.OnConflict.stored()))
	b = AppendHolderField(b, 17, &m.Hold)
	for i := range m.Chain {
		b = appendHolderElement(b, 18, &m.Chain[i])
	}
	for i := range m.Keys {
		b = appendLockKeyElement(b, 19, &m.Keys[i])
	}
	b = AppendUvarintField(b, 20, uint64(m.Detour))
	b = AppendBoolField(b, 21, m.Sent)
	b = AppendBoolField(b, 22, m.Cancelling)
	b = AppendUvarintField(b, 23, uint64(m.Hops))
	b = AppendBoolField(b, 1410, m.Unawaited)
	return AppendBoolField(b, 1620, m.OldChild)
}

// AppendMessageField appends a message as a sub-message.
func AppendMessageField(b []byte, field FieldNumber, m *Message) []byte {
	// 100: ids, kinds and keys of a typical message.
	b, mark := OpenMessage(b, field, 100+len(m.Payload.Body))
	return CloseMessage(AppendMessage(b, m), mark)
}

// AppendReminder appends the fields of a reminder.
func AppendReminder(b []byte, r *Reminder) []byte {
	b = AppendStringField(b, 1, r.Name)
	b = AppendStringField(b, 2, r.Handler)
	b = AppendPayloadField(b, 3, &r.Payload)
	b = AppendTimeField(b, 4, r.Due)
	b = AppendVarintField(b, 5, int64(r.Schedule.Every))
	b = AppendStringField(b, 6, r.Schedule.Cron)
	return AppendStringField(b, 7, r.Traceparent)
}

// AppendReminderField appends a reminder as a sub-message.
func AppendReminderField(b []byte, field FieldNumber, r *Reminder) []byte {
	b, mark := OpenMessage(b, field, len(r.Payload.Body))
	return CloseMessage(AppendReminder(b, r), mark)
}

// AppendAnswer appends the fields of an answer.
func AppendAnswer(b []byte, a *Answer) []byte {
	b = AppendRefField(appendUntargeted(b, a), 10, &a.Target)
	b = AppendUvarintField(b, 1070, a.Verbatim)
	return AppendBoolField(b, 1620, a.OldChild)
}

// appendAnswerOf appends an answer in a record about an instance. An empty target stands for that instance.
// Release 0.3.0 reads it as no target, so only the output of a session's call has it: 0.3.0 stores none for that.
func appendAnswerOf(b []byte, field FieldNumber, a *Answer, instance *Ref) []byte {
	if a.Status != StatusCompleted || a.Submitted || !a.Idempotency.IsZero() || a.Target.Kind == "" || !a.Target.Is(instance) {
		return AppendAnswerField(b, field, a)
	}
	b, mark := OpenMessage(b, field, len(a.Payload.Body))
	return CloseMessage(appendHead(appendUntargeted(b, a), 10, wireBytes, 0), mark)
}

// appendUntargeted appends the fields of an answer before its target.
func appendUntargeted(b []byte, a *Answer) []byte {
	b = AppendFixed16Field(b, 1, a.Invocation)
	b = AppendUvarintField(b, 2, uint64(a.Status))
	b = AppendPayloadField(b, 3, &a.Payload)
	b = AppendErrorField(b, 4, a.Err)
	b = AppendFixed16Field(b, 5, a.Session)
	b = AppendUvarintField(b, 6, a.SessionNumber)
	b = AppendFixed16Field(b, 7, a.Idempotency)
	b = AppendFixed16Field(b, 8, a.Body)
	return AppendBoolField(b, 9, a.Submitted)
}

// AppendAnswerField appends an answer as a sub-message.
func AppendAnswerField(b []byte, field FieldNumber, a *Answer) []byte {
	b, mark := OpenMessage(b, field, len(a.Payload.Body))
	return CloseMessage(AppendAnswer(b, a), mark)
}

// AppendDeadLetter appends the fields of a dead letter.
func AppendDeadLetter(b []byte, l *DeadLetter) []byte {
	b = AppendFixed16Field(b, 1, l.ID)
	b, mark := OpenMessage(b, 2, len(l.Message.Payload.Body))
	b = CloseMessageField(AppendMessage(b, &l.Message), mark)
	b = AppendStringField(b, 3, l.Reason)
	b = AppendTimeField(b, 4, l.Time)
	return AppendPayloadField(b, 5, &l.State)
}

// AppendDeadLetterField appends a dead letter as a sub-message.
func AppendDeadLetterField(b []byte, field FieldNumber, l *DeadLetter) []byte {
	b, mark := OpenMessage(b, field, len(l.Message.Payload.Body)+len(l.State.Body))
	return CloseMessage(AppendDeadLetter(b, l), mark)
}

// AppendKindRule appends the fields of an entry of the kind table.
func AppendKindRule(b []byte, k *KindRule) []byte {
	b = AppendStringField(b, 1, k.Kind)
	b = AppendStringField(b, 2, k.Affinity)
	b = AppendUvarintField(b, 3, uint64(k.HashKind))
	b = AppendUvarintField(b, 4, uint64(k.Partition))
	return AppendUvarintField(b, 5, uint64(k.Form))
}

// AppendKindRuleField appends an entry of the kind table as a sub-message.
func AppendKindRuleField(b []byte, field FieldNumber, k *KindRule) []byte {
	b, mark := OpenMessage(b, field, 0)
	return CloseMessage(AppendKindRule(b, k), mark)
}

// AppendChangeField appends a change as a sub-message.
func AppendChangeField(b []byte, field FieldNumber, c *Change) []byte {
	b, mark := OpenMessage(b, field, len(c.Value))
	b = AppendUvarintField(b, 1, uint64(c.Kind))
	b = AppendStringField(b, 2, c.Field)
	b = AppendStringField(b, 3, c.Key)
	b = AppendBytesField(b, 4, c.Value)
	b = AppendStringField(b, 5, c.ContentType)
	b = AppendUvarintField(b, 6, uint64(c.StateVersion))
	b = AppendUvarintField(b, 7, uint64(c.Base))
	b = AppendUvarintField(b, 8, uint64(c.Offset))
	b = AppendUvarintField(b, 9, uint64(c.Remove))
	return CloseMessage(b, mark)
}

// AppendRefField appends a ref as a sub-message, unless it is zero.
func AppendRefField(b []byte, field FieldNumber, r *Ref) []byte {
	if r.isZero() {
		return b
	}
	return AppendRefElement(b, field, r)
}

// AppendRefElement appends one element of a list of refs.
func AppendRefElement(b []byte, field FieldNumber, r *Ref) []byte {
	b, mark := OpenMessage(b, field, 0)
	return CloseMessage(appendRef(b, r), mark)
}

// Is reports whether two refs are equal. It copies neither, and tests the key first.
func (r *Ref) Is(o *Ref) bool {
	return r.Key == o.Key && r.Kind == o.Kind && (len(r.Namespace)|len(o.Namespace) == 0 || r.Namespace == o.Namespace)
}

func (r *Ref) isZero() bool { return r.Kind == "" && r.Key == "" && r.Namespace == "" }

func appendRef(b []byte, r *Ref) []byte {
	b = AppendStringField(b, 1, r.Namespace)
	b = AppendStringField(b, 2, r.Kind)
	return AppendStringField(b, 3, r.Key)
}

// AppendPayloadField appends a payload as a sub-message, unless it is zero.
func AppendPayloadField(b []byte, field FieldNumber, p *Payload) []byte {
	if len(p.Body) == 0 && p.ContentType == "" {
		return b
	}
	return appendPayloadElement(b, field, p)
}

func appendPayloadElement(b []byte, field FieldNumber, p *Payload) []byte {
	b, mark := OpenMessage(b, field, len(p.Body))
	b = AppendStringField(b, 1, p.ContentType)
	b = AppendBytesField(b, 2, p.Body)
	return CloseMessage(b, mark)
}

// AppendErrorField appends an error as a sub-message, unless it is nil.
func AppendErrorField(b []byte, field FieldNumber, e *Error) []byte {
	if e == nil {
		return b
	}
	return appendErrorElement(b, field, e)
}

func appendErrorElement(b []byte, field FieldNumber, e *Error) []byte {
	b, mark := OpenMessage(b, field, e.Size())
	b = AppendStringField(b, 1, e.Code)
	b = AppendUvarintField(b, 2, uint64(e.Class))
	b = AppendStringField(b, 3, e.Message)
	b = AppendBytesField(b, 4, e.Detail)
	for _, code := range e.EncodedAlso() {
		b = AppendStringElement(b, 5, code)
	}
	b = AppendUvarintField(b, 1030, uint64(e.Impact))
	b = AppendPackedField(b, 1031, e.Steps)
	b = AppendUvarintField(b, 1080, uint64(e.PrivateFrom))
	b = AppendStringField(b, 1500, e.Log)
	b = appendTaskTokenField(b, 2390, e.Token)
	b = AppendBoolField(b, 2392, e.Stored)
	b = AppendUvarintField(b, 2394, uint64(e.Compensations))
	return CloseMessage(b, mark)
}

// AppendMessageIDsField appends a list of message ids. Successive ids on one channel
// share a sub-message, in which a number that is one above the last takes one byte.
func AppendMessageIDsField(b []byte, field FieldNumber, list []MessageID) []byte {
	if len(list) == 0 {
		return b
	}
	return appendMessageIDRuns(b, field, list)
}

func appendMessageIDRuns(b []byte, field FieldNumber, list []MessageID) []byte {
	for len(list) > 0 {
		run := channelRun(list)
		b = appendMessageIDRun(b, field, list[:run])
		list = list[run:]
	}
	return b
}

// channelRun returns how many ids at the front of the list are on the same channel.
func channelRun(list []MessageID) int {
	for i := range list {
		if list[i].Source != list[0].Source || list[i].Destination != list[0].Destination {
			return i
		}
	}
	return len(list)
}

func appendMessageIDRun(b []byte, field FieldNumber, run []MessageID) []byte {
	b, mark := OpenMessage(b, field, len(run))
	b = appendMessageID(b, run[0])
	if len(run) > 1 {
		var steps Mark
		b, steps = OpenMessage(b, 4, len(run))
		for i := range run[1:] {
			b = appendVarint(b, zigzag(int64(run[i+1].Number-run[i].Number)))
		}
		b = CloseMessage(b, steps)
	}
	return CloseMessage(b, mark)
}

func appendMessageID(b []byte, id MessageID) []byte {
	b = AppendUvarintField(b, 1, uint64(id.Source))
	b = AppendUvarintField(b, 2, uint64(id.Destination))
	return AppendUvarintField(b, 3, uint64(id.Number))
}

// AppendMessageIDField appends a message id as a sub-message, unless it is zero.
func AppendMessageIDField(b []byte, field FieldNumber, id *MessageID) []byte {
	b, mark := OpenMessage(b, field, 0)
	return CloseMessageField(appendMessageID(b, *id), mark)
}

func appendAttemptCountField(b []byte, field FieldNumber, a *AttemptCount) []byte {
	b, mark := OpenMessage(b, field, 0)
	b = AppendFixed16Field(b, 1, a.Input)
	b = AppendUvarintField(b, 2, uint64(a.Count))
	return CloseMessage(b, mark)
}

// AppendHeaderField appends a header as a sub-message.
func AppendHeaderField(b []byte, field FieldNumber, h *Header) []byte {
	b, mark := OpenMessage(b, field, 0)
	b = AppendStringField(b, 1, h.Name)
	b = AppendStringField(b, 2, h.Value)
	return CloseMessage(b, mark)
}

// AppendReplyToField appends the receiver of a reply as a sub-message, unless it is zero.
func AppendReplyToField(b []byte, field FieldNumber, r *ReplyTo) []byte {
	if r.Invocation.IsZero() && r.Target.isZero() && r.Origin == 0 && r.Run == 0 && r.Step == 0 {
		return b
	}
	return appendReplyToElement(b, field, r)
}

func appendReplyToElement(b []byte, field FieldNumber, r *ReplyTo) []byte {
	b, mark := OpenMessage(b, field, 0)
	return CloseMessage(appendReplyTo(b, r), mark)
}

func appendReplyTo(b []byte, r *ReplyTo) []byte {
	b = AppendUvarintField(b, 1, uint64(r.Origin))
	b = AppendFixed16Field(b, 2, r.Invocation)
	b = AppendRefField(b, 3, &r.Target)
	b = AppendUvarintField(b, 4, uint64(r.Run))
	return AppendUvarintField(b, 5, uint64(r.Step))
}

// AppendIdentityField appends an identity as a sub-message, unless it is zero.
func AppendIdentityField(b []byte, field FieldNumber, i *Identity) []byte {
	if i.IsZero() && i.SessionNumber == 0 {
		return b
	}
	b, mark := OpenMessage(b, field, 0)
	b = AppendStringField(b, 1, i.IdempotencyKey)
	b = AppendFixed16Field(b, 2, i.Session)
	b = AppendUvarintField(b, 3, i.SessionNumber)
	return CloseMessage(b, mark)
}
