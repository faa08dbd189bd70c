package msg

// Size returns the bytes that a message counts for against bounds.
func (m *Message) Size() int {
	const fixed = 256 // the struct and its place in a queue
	n := fixed + len(m.Target.Kind) + len(m.Target.Key) + len(m.Handler) + len(m.Payload.Body) + len(m.Traceparent) + m.Err.Size()
	for _, h := range m.Headers {
		n += len(h.Name) + len(h.Value)
	}
	return n
}

// Size returns the bytes that an error counts for against bounds. A nil error has
// none.
func (e *Error) Size() int {
	if e == nil {
		return 0
	}
	n := len(e.Code) + len(e.Message) + len(e.Detail)
	for _, code := range e.Also {
		n += len(code)
	}
	return n
}

// Size returns about how many bytes a turn writes.
func (o *Outcome) Size() int {
	total := len(o.Output.Body) + o.Err.Size()
	if o.Root != nil {
		total += len(o.Root.Body)
	}
	for n := range o.Changes {
		c := &o.Changes[n]
		total += changeBytes + len(c.Field) + len(c.Key) + len(c.Value)
	}
	for n := range o.Sends {
		total += o.Sends[n].size()
	}
	if o.Tail != nil {
		total += o.Tail.size()
	}
	for n := range o.Remind {
		total += changeBytes + len(o.Remind[n].Name) + len(o.Remind[n].Payload.Body) + len(o.Remind[n].Traceparent)
	}
	for _, name := range o.Forget {
		total += changeBytes + len(name)
	}
	for n := range o.Steps {
		total += changeBytes + len(o.Steps[n].Name) + len(o.Steps[n].Input.Body) + len(o.Steps[n].Output.Body) + o.Steps[n].Err.Size()
		if r := o.Steps[n].Retries; r != nil {
			total += changeBytes + r.Err.Size()
		}
	}
	for n := range o.Replies {
		total += sendBytes + len(o.Replies[n].Payload.Body) + o.Replies[n].Err.Size()
	}
	for n := range o.Tasks {
		total += sendBytes + len(o.Tasks[n].Activity) + len(o.Tasks[n].Input.Body) + len(o.Tasks[n].Traceparent)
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
	total := sendBytes + len(o.Target.Kind) + len(o.Target.Key) + len(o.Handler) + len(o.Payload.Body) + len(o.Traceparent)
	for _, h := range o.Headers {
		total += len(h.Name) + len(h.Value)
	}
	for n := range o.Refs {
		total += changeBytes + len(o.Refs[n].Kind) + len(o.Refs[n].Key)
	}
	return total
}

// Size returns about how many bytes a delivery needs in a journal.
func (d *Delivery) Size() int { return changeBytes + len(d.Payload.Body) + d.Err.Size() + d.By.Size() }
