package msg

// This file encodes the nouns of workflows and activities; see encode.go.

// AppendWorkflow appends the fields of the state of a workflow.
func AppendWorkflow(b []byte, w *Workflow) []byte {
	b = AppendUvarintField(b, 1, uint64(w.Run))
	b = AppendUvarintField(b, 2, uint64(w.Status))
	b = AppendBoolField(b, 3, w.Paused)
	b = AppendBoolField(b, 4, w.Cancelling)
	b = AppendFixed16Field(b, 5, w.Input)
	for i := range w.Begin {
		b = AppendDeliveryField(b, 6, &w.Begin[i])
	}
	for i := range w.Callers {
		b = appendReplyToElement(b, 7, &w.Callers[i])
	}
	b = AppendPackedField(b, 8, w.Promises)
	b = AppendStringField(b, 9, w.CodeVersion)
	b = AppendTimeField(b, 10, w.StartedAt)
	b = AppendTimeField(b, 11, w.EndedAt)
	b = AppendPayloadField(b, 12, &w.Output)
	b = AppendErrorField(b, 13, w.Err)
	for i := range w.Locks {
		b = appendLockKeyElement(b, 14, &w.Locks[i])
	}
	for i := range w.Chain {
		b = appendHolderElement(b, 15, &w.Chain[i])
	}
	b = AppendHolderField(b, 16, &w.Hold)
	b = AppendBoolField(b, 17, w.Tombstone)
	b = AppendBoolField(b, 18, w.Joined)
	b = AppendStringField(b, 19, w.Traceparent)
	b = AppendTimeField(b, 20, w.Due)
	b = AppendTimeField(b, 21, w.Deadline)
	b = AppendRefField(b, 22, &w.Next)
	b = AppendFixed16Field(b, 23, w.NextCaller)
	b = AppendBoolField(b, 24, w.Marked)
	b = appendLineageField(b, 25, w.Lineage)
	b = AppendBoolField(b, 26, w.Unfinished)
	b = AppendBoolField(b, 27, w.Queued)
	b = AppendStringField(b, 28, w.Permits)
	b = AppendBoolField(b, 29, w.Sent)
	b = AppendFixed16Field(b, 30, w.Seed)
	b = AppendBoolField(b, 31, w.Yielded)
	b = appendRunSignalsField(b, 40, w.Signals)
	b = AppendTimeField(b, 44, w.Approved)
	if w.Progress != nil {
		open, mark := OpenMessage(b, 1010, len(w.Progress.Body)) // also if it is empty
		b = CloseMessage(AppendBytesField(AppendStringField(open, 1, w.Progress.ContentType), 2, w.Progress.Body), mark)
	}
	attributes := w.storedAttributes()
	for i := range attributes {
		b = AppendHeaderField(b, 1011, &attributes[i])
	}
	b = AppendBoolField(b, 1012, w.GaveWay)
	b = AppendTimeField(b, 1013, w.InputAt)
	b = AppendUvarintField(b, 1030, uint64(w.Starter))
	b = AppendUvarintField(b, 1031, uint64(w.Closed))
	b = AppendBoolField(b, 1100, w.Follows)
	b = AppendBoolField(b, 1101, w.FromBackup)
	b = AppendUvarintField(b, 1102, uint64(w.FirstPass))
	b = AppendBoolField(b, 1620, w.Anew)
	b = AppendUvarintField(b, 1621, uint64(w.FarStarter))
	return AppendTimeField(b, 1622, w.FarSentAt)
}

// AppendWorkflowField appends the state of a workflow as a sub-message.
func AppendWorkflowField(b []byte, field FieldNumber, w *Workflow) []byte {
	b, mark := OpenMessage(b, field, 64+len(w.Output.Body))
	return CloseMessage(AppendWorkflow(b, w), mark)
}

// AppendEntry appends the fields of an entry of a journal.
func AppendEntry(b []byte, e *Entry) []byte {
	b = AppendTimeField(b, 1, e.Time)
	for i := range e.Deliveries {
		b = AppendDeliveryField(b, 2, &e.Deliveries[i])
	}
	for i := range e.Steps {
		b = appendStepField(b, 3, &e.Steps[i])
	}
	b = AppendPackedField(b, 4, e.AwaitsSteps)
	b = AppendUvarintField(b, 5, uint64(e.Cut))
	b = AppendBoolField(b, 6, e.Unfinished)
	b = appendDraws(b, 7, e.Draws)
	b = AppendUvarintField(b, 8, uint64(e.Rules))
	if e.Undoing != (Undo{}) {
		b = appendUndoElement(b, 9, &e.Undoing)
	}
	for _, signal := range e.AwaitsSignals {
		b = AppendStringElement(b, 1000, signal)
	}
	b = AppendBoolField(b, 1001, e.AwaitsFinish)
	if len(e.Unawaited) > 0 { // most entries are spared the call
		b = AppendPackedField(b, 1081, e.Unawaited)
	}
	return AppendBoolField(b, 1100, e.NoneReceived)
}

// AppendDeliveryField appends a delivery as a sub-message.
func AppendDeliveryField(b []byte, field FieldNumber, d *Delivery) []byte {
	b, mark := OpenMessage(b, field, len(d.Payload.Body))
	b = AppendUvarintField(b, 1, uint64(d.Kind))
	b = AppendUvarintField(b, 2, uint64(d.Step))
	b = AppendStringField(b, 3, d.Name)
	b = AppendPayloadField(b, 4, &d.Payload)
	b = AppendErrorField(b, 5, d.Err)
	if d.Retries != nil {
		b = appendRetriesField(b, 6, d.Retries)
	}
	b = appendOriginField(b, 7, d.By)
	b = appendRestartField(b, 8, d.Restart)
	if len(d.Headers) > 0 || hasMarkHeaders(d.Marks, d.OnConflict) {
		b = appendHeaderFields(b, 9, d.Headers, d.Marks, d.OnConflict)
	}
	b = AppendBoolField(b, 1620, d.OldChild)
	return CloseMessage(b, mark)
}

func appendRetriesField(b []byte, field FieldNumber, r *Retries) []byte {
	b, mark := OpenMessage(b, field, 0)
	b = AppendUvarintField(b, 1, uint64(r.Count))
	b = AppendPackedField(b, 2, r.FailedAt)
	b = AppendErrorField(b, 3, r.Err)
	return CloseMessage(b, mark)
}

func appendStepField(b []byte, field FieldNumber, s *Step) []byte {
	b, mark := OpenMessage(b, field, len(s.Output.Body)+len(s.Input.Body)+len(s.Label))
	b = AppendUvarintField(b, 1, uint64(s.Kind))
	b = AppendStringField(b, 2, s.Name)
	b = AppendFixed16Field(b, 3, s.Hash)
	b = AppendPayloadField(b, 4, &s.Output)
	b = AppendErrorField(b, 5, s.Err)
	if s.Retries != nil {
		b = appendRetriesField(b, 6, s.Retries)
	}
	if s.Undo != (Undo{}) {
		b = appendUndoElement(b, 7, &s.Undo)
	}
	b = AppendVarintField(b, 8, int64(s.Took))
	b = AppendPayloadField(b, 1000, &s.Input)
	b = AppendUvarintField(b, 1001, s.InputBytes)
	b = AppendFixed16Field(b, 1002, s.ValueHash)
	b = AppendStringField(b, 1400, s.Label)
	return CloseMessage(b, mark)
}

// AppendTask appends the fields of a task.
func AppendTask(b []byte, t *Task) []byte {
	b = AppendUvarintField(b, 1, uint64(t.Run))
	b = AppendUvarintField(b, 2, uint64(t.Step))
	b = AppendStringField(b, 3, t.Activity)
	b = AppendPayloadField(b, 4, &t.Input)
	b = AppendTaskHeaders(b, 5, t)
	b = AppendStringField(b, 6, t.Traceparent)
	b = AppendVarintField(b, 7, int64(t.Timeout))
	b = AppendTimeField(b, 8, t.Deadline)
	b = AppendVarintField(b, 9, int64(t.Heartbeat))
	b = appendRetryField(b, 10, &t.Retry)
	b = AppendUvarintField(b, 11, uint64(t.Attempt))
	b = AppendTimeField(b, 12, t.Due)
	b = AppendTimeField(b, 13, t.Asked)
	b = AppendPayloadField(b, 14, &t.Detail)
	b = AppendErrorField(b, 15, t.Err)
	b = AppendBoolField(b, 16, t.Silent)
	b = AppendStringField(b, 17, t.Handler)
	b = AppendPackedField(b, 18, t.FailedAt)
	b = appendClaimField(b, 19, t.Claim)
	b = AppendUvarintField(b, 20, t.Nonce)
	for n := range t.Streams {
		b = AppendRefElement(b, 21, &t.Streams[n])
	}
	b = AppendUvarintField(b, 22, uint64(t.Once))
	b = AppendUvarintField(b, 23, uint64(t.WorkerKey))
	b = AppendBoolField(b, 24, t.OneAttempt)
	b = AppendStringField(b, 25, t.Place)
	b = AppendTimeField(b, 1401, t.StoppedAt)
	b = AppendUvarintField(b, 1470, uint64(t.ScopeTimer))
	return AppendUvarintField(b, 2393, uint64(t.TokenStep))
}

// AppendTaskField appends a task as a sub-message.
func AppendTaskField(b []byte, field FieldNumber, t *Task) []byte {
	b, mark := OpenMessage(b, field, 64+len(t.Input.Body))
	return CloseMessage(AppendTask(b, t), mark)
}

func appendRetryField(b []byte, field FieldNumber, r *Retry) []byte {
	b, mark := OpenMessage(b, field, 0)
	b = AppendVarintField(b, 1, int64(r.First))
	b = AppendVarintField(b, 2, int64(r.Max))
	b = AppendUvarintField(b, 3, uint64(r.FactorPercent))
	b = AppendUvarintField(b, 4, uint64(r.Attempts))
	for _, code := range r.Never {
		b = AppendStringElement(b, 5, code)
	}
	return CloseMessageField(b, mark)
}

func appendTaskNameElement(b []byte, field FieldNumber, n *TaskName) []byte {
	b, mark := OpenMessage(b, field, 0)
	b = AppendUvarintField(b, 1, uint64(n.Run))
	b = AppendUvarintField(b, 2, uint64(n.Step))
	return CloseMessage(b, mark)
}
