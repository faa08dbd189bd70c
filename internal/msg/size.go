package msg

import (
	"fmt"
	"strings"
)

// Size returns the bytes that a message counts for against bounds.
func (m *Message) Size() int {
	const fixed = 256 // the struct and its place in a queue
	n := fixed + len(m.Target.Kind) + len(m.Target.Key) + len(m.Handler) + len(m.Payload.Body) + len(m.Traceparent) + m.Err.Size()
	for _, h := range m.Headers {
		n += len(h.Name) + len(h.Value)
	}
	if hasMarkHeaders(m.Marks, m.OnConflict) {
		n += marksSize(m.Marks, m.OnConflict)
	}
	return n + keysSize(m.Keys)
}

func keysSize(keys []LockKey) (total int) {
	for n := range keys {
		total += changeBytes + len(keys[n].Ref.Kind) + len(keys[n].Ref.Key)
	}
	return total
}

// Size returns the bytes that an error counts for against bounds. A nil error has
// none.
func (e *Error) Size() int {
	if e == nil {
		return 0
	}
	n := len(e.Code) + len(e.Message) + len(e.Detail) + len(e.Log)
	for _, code := range e.EncodedAlso() {
		n += len(code)
	}
	return n
}

// Size returns about how many bytes a turn writes, without Begin.
func (o *Outcome) Size() int {
	total := len(o.Output.Body) + o.Err.Size()
	if o.Root != nil {
		total += len(o.Root.Body)
	}
	total += changesSize(o.Changes) + changesSize(o.Rows) + remindersSize(o.Remind)
	if len(o.Steps)+len(o.Sends)+len(o.Tasks) > 0 { // most updates are spared the call
		total += RequestsSize(o.Steps, o.Sends, o.Tasks)
	}
	if o.Tail != nil {
		total += o.Tail.size()
	}
	for _, name := range o.Forget {
		total += changeBytes + len(name)
	}
	total += drawBytes * len(o.Draws)
	if o.Lock != nil {
		total += keysSize(o.Lock.Keys)
	}
	for n := range o.Replies {
		total += sendBytes + len(o.Replies[n].Payload.Body) + o.Replies[n].Err.Size()
	}
	return total
}

// WorkSize returns the part of Record.Size for reminders and tasks.
func (r *Record) WorkSize() int { return remindersSize(r.Remind) + tasksSize(r.Tasks) }

// RequestsSize returns the part of Outcome.Size for some steps, messages and activities.
func RequestsSize(steps []Step, sends []Outgoing, tasks []Task) int {
	total := tasksSize(tasks)
	for n := range sends {
		total += sends[n].size()
	}
	for n := range steps {
		total += steps[n].size()
	}
	return total
}

func changesSize(list []Change) (total int) {
	for n := range list {
		total += changeBytes + len(list[n].Field) + len(list[n].Key) + len(list[n].Value)
	}
	return total
}

func remindersSize(list []Reminder) (total int) {
	for n := range list {
		total += changeBytes + len(list[n].Name) + len(list[n].Handler) + len(list[n].Payload.Body) + len(list[n].Traceparent)
	}
	return total
}

func tasksSize(list []Task) (total int) {
	for n := range list {
		total += list[n].size()
	}
	return total
}

// changeBytes and sendBytes are the bytes that a change and a message need in a record
// beside their values.
const (
	changeBytes = 16
	sendBytes   = 128
)

func (o *Outgoing) size() int {
	total := sendBytes + len(o.Target.Kind) + len(o.Target.Key) + len(o.Handler) + len(o.Payload.Body) + len(o.Traceparent) +
		len(o.Identity.IdempotencyKey)
	for _, h := range o.Headers {
		total += len(h.Name) + len(h.Value)
	}
	if hasMarkHeaders(o.Marks, o.OnConflict) {
		total += marksSize(o.Marks, o.OnConflict)
	}
	for n := range o.Refs {
		total += changeBytes + len(o.Refs[n].Kind) + len(o.Refs[n].Key)
	}
	return total
}

func (s *Step) size() int {
	return 2*changeBytes + len(s.Name) + len(s.Label) + len(s.Input.Body) + len(s.Output.Body) + s.Err.Size() + s.Retries.size()
}

func (r *Retries) size() int {
	if r == nil {
		return 0
	}
	return changeBytes + 9*len(r.FailedAt) + r.Err.Size()
}

func (t *Task) size() int {
	total := sendBytes + len(t.Activity) + len(t.Handler) + len(t.Input.Body) + len(t.Traceparent) + len(t.Detail.Body) + t.Err.Size()
	total += len(t.Detail.ContentType) // it may hold the counters of requests
	total += t.inputFieldsSize()
	for _, h := range t.Headers {
		total += len(h.Name) + len(h.Value)
	}
	for _, code := range t.Retry.Never {
		total += len(code)
	}
	if t.Claim != nil { // it is also in the ticket and in the message to the queue
		total += 2*sendBytes + 3*(len(t.Claim.Queue)+len(t.Claim.Key))
	}
	return total
}

// Size returns about how many bytes a delivery needs in a journal.
func (d *Delivery) Size() int {
	total := changeBytes + len(d.Name) + len(d.Payload.Body) + d.Err.Size() + d.Retries.size() + d.By.Size() + headersSize(d.Headers) + d.Restart.tokensSize()
	if hasMarkHeaders(d.Marks, d.OnConflict) {
		total += marksSize(d.Marks, d.OnConflict)
	}
	return total
}

// SizeOf returns about how many bytes deliveries need in a journal.
func SizeOf(deliveries []Delivery) (total int) {
	for n := range deliveries {
		total += deliveries[n].Size()
	}
	return total
}

// Size returns about how many bytes the values in a record have.
func (r *Record) Size() int {
	total := changesSize(r.Changes) + r.WorkSize()
	if r.Accepted != nil {
		total += r.Accepted.Size()
	}
	for _, m := range r.Outbox {
		total += m.Size()
	}
	for n := range r.Answers {
		total += len(r.Answers[n].Payload.Body) + r.Answers[n].Err.Size()
	}
	for n := range r.DeadLetters {
		total += r.DeadLetters[n].Message.Size() + len(r.DeadLetters[n].Reason)
	}
	if w := r.Workflow; w != nil {
		total += SizeOf(w.Begin) + len(w.Output.Body) + w.Err.Size() + w.ProgressBytes()
	}
	if e := r.Prepared; e != nil {
		total += (&Record{Changes: e.Changes, Outbox: e.Sends, Remind: e.Remind, Tasks: e.Tasks}).Size()
	}
	return total
}

// BatchBytes returns the size at which a batch is full, for the limit of one value. The item that
// fills a batch still belongs to it, so a batch takes any single value.
func BatchBytes(bytesMax int) int { return bytesMax / 4 }

// RestartBytes returns the size of the steps that a restart may keep, for the limit of one value. They are in one record,
// and a larger one delays the heartbeats of replicas enough to cause elections (docs/adr/0220).
func RestartBytes(bytesMax int) int { return 2 * bytesMax }

// WideResultBytes returns the size of the result of an activity of a wide kind, for the limit of one value.
func WideResultBytes(bytesMax int) int { return 2 * bytesMax }

// WideTurnBytes returns the size that a turn of a wide kind may write, for the limit of one value. It has room for
// the result of an activity, the input of the next one, and a reply. The last turn of a run may be as large (docs/adr/0235).
func WideTurnBytes(bytesMax int) int { return 7 * bytesMax / 2 }

// ShownBytes returns the size to which a text for operators is cut, for the limit of one value:
// 128 KiB by default, which is more than the stack of a panic has.
func ShownBytes(bytesMax int) int { return max(bytesMax/64, 1<<10) }

// TooLarge returns the final error for a value that exceeds its limit.
func TooLarge(what string, bytes, limit int) *Error {
	return Errorf(CodePayloadTooLarge, "%s has %d bytes, the limit is %d: store the data elsewhere, and pass a reference", what, bytes, limit)
}

// Limited returns a result unchanged if it has at most limit bytes, and otherwise the error
// that replaces it. Kind and name say whose result it is.
func Limited(kind, name string, output Payload, err *Error, limit int) (Payload, *Error) {
	switch {
	case err.Size() > limit:
		tooLarge := TooLarge("the error of "+kind+" "+name, err.Size(), limit)
		tooLarge.Quote("; it was ", err, 200)
		return Payload{}, tooLarge
	case len(output.Body)+err.Size() <= limit:
		return output, err
	case err != nil:
		return Payload{}, err
	}
	return Payload{}, TooLarge("the result of "+kind+" "+name, len(output.Body), limit)
}

// Shortened cuts a text after limit bytes, and then adds its size.
func Shortened(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return fmt.Sprintf("%s… (%d bytes)", strings.ToValidUTF8(text[:limit], ""), len(text))
}

// Shortened returns an error for display. Above limit bytes it loses its detail and the rest of its
// message. The error may be nil.
func (e *Error) Shortened(limit int) *Error {
	if e.Size() <= limit {
		return e
	}
	short := *e
	short.Message, short.Detail = Shortened(e.Message, limit), nil
	return &short
}
