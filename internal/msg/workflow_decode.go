package msg

import (
	"slices"
	"time"
)

// This file is the inverse of workflow_encode.go; see decode.go.

// Workflow returns the current field as the state of a workflow.
func (d *Decoder) Workflow() *Workflow {
	w := new(Workflow)
	for s := range d.nested("Workflow") {
		w.decodeField(s)
	}
	return w
}

func (w *Workflow) decodeField(d *Decoder) {
	switch d.Field() {
	case 1:
		w.Run = Index(d.Uvarint())
	case 2:
		w.Status = WorkflowStatus(d.Enum(uint8(WorkflowTerminated)))
	case 3:
		w.Paused = d.Bool()
	case 4:
		w.Cancelling = d.Bool()
	case 5:
		w.Input = d.Fixed16()
	case 6:
		w.Begin = append(w.Begin, d.Delivery())
	case 7:
		w.Callers = append(w.Callers, d.ReplyTo())
	case 8:
		w.Promises = DecodePacked(d, w.Promises)
	case 9:
		w.CodeVersion = d.Text()
	case 10:
		w.StartedAt = d.Time()
	case 11:
		w.EndedAt = d.Time()
	case 12:
		w.Output = d.Payload()
	case 13:
		w.Err = d.ErrorValue()
	case 14:
		w.Locks = append(w.Locks, d.lockKey())
	case 15:
		w.Chain = append(w.Chain, d.Holder())
	case 16:
		w.Hold = d.Holder()
	case 17:
		w.Tombstone = d.Bool()
	case 18:
		w.Joined = d.Bool()
	case 19:
		w.Traceparent = d.Text()
	case 20:
		w.Due = d.Time()
	case 21:
		w.Deadline = d.Time()
	case 22:
		w.Next = d.Ref()
	case 23:
		w.NextCaller = d.Fixed16()
	case 24:
		w.Marked = d.Bool()
	case 25:
		w.Lineage = d.lineage()
	case 26:
		w.Unfinished = d.Bool()
	case 27:
		w.Queued = d.Bool()
	case 28:
		w.Permits = d.Text()
	case 29:
		w.Sent = d.Bool()
	case 30:
		w.Seed = d.Fixed16()
	case 31:
		w.Yielded = d.Bool()
	case 40:
		w.Signals = d.runSignals()
	default:
		w.decodeOptional(d)
	}
}

// decodeOptional decodes the fields that an earlier release may skip.
func (w *Workflow) decodeOptional(d *Decoder) {
	switch d.Field() {
	case 1010:
		w.Progress = new(d.Payload())
	case 1011:
		w.addStoredAttribute(d.Header())
	case 1012:
		w.GaveWay = d.Bool()
	case 1013:
		w.InputAt = d.Time()
	case 1030:
		w.Starter = Starter(d.Uvarint())
	case 1031:
		w.Closed = StepNumber(d.Uvarint())
	case 1100:
		w.Follows = d.Bool()
	case 1101:
		w.FromBackup = d.Bool()
	case 1102:
		w.FirstPass = Index(d.Uvarint())
	case 44:
		w.Approved = d.Time()
	case 1620:
		w.Anew = d.Bool()
	case 1621:
		w.FarStarter = Starter(d.Uvarint())
	case 1622:
		w.FarSentAt = d.Time()
	default:
		d.Unknown()
	}
}

// DecodeEntry decodes the fields that AppendEntry appends.
func DecodeEntry(b []byte) (e Entry, err error) {
	err = e.Decode(b)
	return e, err
}

// Decode replaces the entry by the decoded one. It uses the memory of the lists
// again, so that one Entry is enough to read a journal.
func (e *Entry) Decode(b []byte) error { return e.decode(b, false) }

// DecodeShared is Decode without copies of the payloads, which point into b.
func (e *Entry) DecodeShared(b []byte) error { return e.decode(b, true) }

func (e *Entry) decode(b []byte, shared bool) error {
	*e = Entry{Deliveries: e.Deliveries[:0], Steps: e.Steps[:0], Draws: e.Draws[:0], AwaitsSteps: e.AwaitsSteps[:0], AwaitsSignals: e.AwaitsSignals[:0]}
	d := Decoder{message: "Entry", rest: b, shared: shared}
	for d.Next() {
		switch d.Field() {
		case 1:
			e.Time = d.Time()
		case 2:
			e.Deliveries = append(e.Deliveries, d.Delivery())
		case 3:
			e.Steps = append(e.Steps, d.step())
		case 4:
			e.AwaitsSteps = DecodePacked(&d, e.AwaitsSteps)
		case 5:
			e.Cut = Index(d.Uvarint())
		case 6:
			e.Unfinished = d.Bool()
		case 7:
			e.Draws = append(e.Draws, d.draw())
		case 8:
			e.Rules = Rules(d.Uint32())
		case 9:
			e.Undoing = d.undo()
		case 1000:
			e.AwaitsSignals = append(e.AwaitsSignals, d.Text())
		case 1001:
			e.AwaitsFinish = d.Bool()
		case 1081:
			e.Unawaited = DecodePacked(&d, e.Unawaited)
		case 1100:
			e.NoneReceived = d.Bool()
		default:
			d.Unknown()
		}
	}
	return d.Err()
}

// RunOf returns the run that made the first of some entries: the one in the next Entry.Cut, or else
// the present run.
func RunOf(entries [][]byte, present Index) Index {
	for _, entry := range entries {
		for d := NewDecoder("Entry", entry); d.Next(); {
			if d.Field() == 5 {
				return Index(d.Uvarint())
			}
		}
	}
	return present
}

// Delivery returns the current field as a delivery.
func (d *Decoder) Delivery() (v Delivery) {
	for s := range d.nested("Delivery") {
		switch s.Field() {
		case 1:
			v.Kind = DeliveryKind(s.Enum(uint8(DeliveryAccept)))
		case 2:
			v.Step = StepNumber(s.Uvarint())
		case 3:
			v.Name = s.Text()
		case 4:
			v.Payload = s.Payload()
		case 5:
			v.Err = s.ErrorValue()
		case 6:
			v.Retries = s.retries()
		case 7:
			v.By = s.origin()
		case 8:
			v.Restart = s.restart()
		case 9:
			v.Headers = append(v.Headers, s.Header())
		case 1620:
			v.OldChild = s.Bool()
		default:
			s.Unknown()
		}
	}
	if len(v.Headers) > 0 {
		v.decodeHeaders()
	}
	return v
}

func (d *Decoder) retries() *Retries {
	v := new(Retries)
	for s := range d.nested("Retries") {
		switch s.Field() {
		case 1:
			v.Count = s.Uint32()
		case 2:
			v.FailedAt = DecodePacked(s, v.FailedAt)
		case 3:
			v.Err = s.ErrorValue()
		default:
			s.Unknown()
		}
	}
	return v
}

func (d *Decoder) step() (v Step) {
	for s := range d.nested("Step") {
		switch s.Field() {
		case 1:
			v.Kind = StepKind(s.Enum(uint8(StepFinish)))
		case 2:
			v.Name = s.Text()
		case 3:
			v.Hash = s.Fixed16()
		case 4:
			v.Output = s.Payload()
		case 5:
			v.Err = s.ErrorValue()
		case 6:
			v.Retries = s.retries()
		case 7:
			v.Undo = s.undo()
		case 8:
			v.Took = time.Duration(s.Varint())
		case 1000:
			v.Input = s.Payload()
		case 1001:
			v.InputBytes = s.Uvarint()
		case 1002:
			v.ValueHash = s.Fixed16()
		case 1400:
			v.Label = s.Text()
		default:
			s.Unknown()
		}
	}
	return v
}

// Task returns the current field as a task.
func (d *Decoder) Task() (t Task) {
	for s := range d.nested("Task") {
		switch s.Field() {
		case 1:
			t.Run = Index(s.Uvarint())
		case 2:
			t.Step = StepNumber(s.Uvarint())
		case 3:
			t.Activity = s.Text()
		case 4:
			t.Input = s.Payload()
		case 5:
			s.TaskHeader(&t)
		case 6:
			t.Traceparent = s.Text()
		case 7:
			t.Timeout = time.Duration(s.Varint())
		case 8:
			t.Deadline = s.Time()
		case 9:
			t.Heartbeat = time.Duration(s.Varint())
		case 10:
			t.Retry = s.retry()
		case 11:
			t.Attempt = s.Uint32()
		case 12:
			t.Due = s.Time()
		case 13:
			t.Asked = s.Time()
		case 14:
			t.Detail = s.Payload()
		case 15:
			t.Err = s.ErrorValue()
		case 16:
			t.Silent = s.Bool()
		case 17:
			t.Handler = s.Text()
		case 18:
			t.FailedAt = DecodePacked(s, t.FailedAt)
		case 19:
			t.Claim = s.claim()
		case 20:
			t.Nonce = s.Uvarint()
		case 21:
			t.Streams = append(t.Streams, s.Ref())
		case 22:
			t.Once = Once(s.Enum(uint8(OnceBegun)))
		case 23:
			t.WorkerKey = s.Uint32()
		case 24:
			t.OneAttempt = s.Bool()
		case 25:
			t.Place = s.Text()
		case 1401:
			t.StoppedAt = s.Time()
		case 1470:
			t.ScopeTimer = StepNumber(s.Uvarint())
		case 2393:
			t.TokenStep = StepNumber(s.Uvarint())
		default:
			s.Unknown()
		}
	}
	return t
}

// SharedTask is Task without a copy of the input, which points into the decoded bytes.
func (d *Decoder) SharedTask() Task {
	before := d.shared
	d.shared = true
	t := d.Task()
	d.shared = before

	// A stopped task drops its input, and its detail must not keep those bytes in memory.
	t.Detail.Body = slices.Clone(t.Detail.Body)
	t.Input.Body = slices.Clip(t.Input.Body)
	return t
}

func (d *Decoder) retry() (r Retry) {
	for s := range d.nested("Retry") {
		switch s.Field() {
		case 1:
			r.First = time.Duration(s.Varint())
		case 2:
			r.Max = time.Duration(s.Varint())
		case 3:
			r.FactorPercent = s.Uint32()
		case 4:
			r.Attempts = s.Uint32()
		case 5:
			r.Never = append(r.Never, s.Text())
		default:
			s.Unknown()
		}
	}
	return r
}

func (d *Decoder) taskName() (n TaskName) {
	for s := range d.nested("TaskName") {
		switch s.Field() {
		case 1:
			n.Run = Index(s.Uvarint())
		case 2:
			n.Step = StepNumber(s.Uvarint())
		default:
			s.Unknown()
		}
	}
	return n
}
