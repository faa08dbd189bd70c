package channel

import (
	"fmt"
	"iter"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/limits"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Table holds a partition's ends of its channels. One of them leads to the partition itself.
type Table struct {
	// Outboxes and Consumed are durable: the fold of the records.
	Outboxes []Outbox   // by destination
	Consumed []Consumed // by source
	Bytes    int        // of the messages in all outboxes

	Inlets  []Inlet         // by source
	Blocked []msg.Partition // sources whose oldest waiting message has to be accepted
	Acks    []msg.MessageID // acknowledgements for the next record
	ackDue  msg.Time        // time at which they get a record of their own

	own    msg.Partition
	limits *limits.Limits
}

// New returns the channels of a partition, all empty.
func New(own msg.Partition, partitions int, l *limits.Limits) *Table {
	return &Table{
		Outboxes: make([]Outbox, partitions), Consumed: make([]Consumed, partitions), Inlets: make([]Inlet, partitions),
		own: own, limits: l,
	}
}

// BeginAfter lets all channels of a new table begin after a number. The other ends must do the same.
func (t *Table) BeginAfter(last msg.Number) {
	for n := range t.Outboxes {
		t.Outboxes[n], t.Consumed[n] = Outbox{Base: last, Next: last, Delivered: last}, Consumed{Low: last, High: last}
	}
}

// Send numbers a message and adds it to a record. Fold stores it.
func (t *Table) Send(r *msg.Record, m *msg.Message, destination msg.Partition) {
	m.ID = msg.MessageID{Source: t.own, Destination: destination, Number: t.Outboxes[destination].Assign()}
	if m.Invocation.IsZero() {
		m.Invocation = invocationOf(m.ID)
	}
	r.Outbox = append(r.Outbox, m)
}

// invocationOf derives the invocation of a message from its number. The third byte is
// 0xff, which no nonce of a process has.
func invocationOf(id msg.MessageID) msg.InvocationID {
	return msg.NewInvocationID(id.Destination, 0xff<<56|uint64(id.Source)<<16, uint64(id.Number))
}

// CheckRecord returns an error if Fold cannot apply a record that was read back.
func (t *Table) CheckRecord(r *msg.Record) error {
	for _, id := range r.Consumed {
		switch {
		case int(id.Source) >= len(t.Consumed) || id.Destination != t.own:
			return fmt.Errorf("consumes a message from %d to %d", id.Source, id.Destination)
		case !t.Consumed[id.Source].InWindow(id.Number):
			return fmt.Errorf("consumes message %d from %d, all up to %d are consumed", id.Number, id.Source, t.Consumed[id.Source].Low)
		}
	}
	for _, m := range r.Outbox {
		switch {
		case int(m.ID.Destination) >= len(t.Outboxes) || m.ID.Source != t.own || m.ID.Number == 0:
			return fmt.Errorf("sends a message from %d to %d", m.ID.Source, m.ID.Destination)
		case m.ID.Number > t.Outboxes[m.ID.Destination].Next+msg.Number(len(r.Outbox)):
			return fmt.Errorf("sends message %d to %d after %d", m.ID.Number, m.ID.Destination, t.Outboxes[m.ID.Destination].Next)
		}
	}
	for _, id := range r.Acked {
		if int(id.Destination) >= len(t.Outboxes) {
			return fmt.Errorf("acknowledges a message to %d", id.Destination)
		}
	}
	return nil
}

// Fold applies the messages that a record consumes, sends and acknowledges. Folding a
// record twice changes nothing more.
func (t *Table) Fold(r *msg.Record) {
	for _, id := range r.Consumed {
		t.Consumed[id.Source].Add(id.Number)
	}
	for _, m := range r.Outbox {
		t.Put(m)
	}
	for _, id := range r.Acked {
		box := &t.Outboxes[id.Destination]
		t.Bytes -= box.Bytes
		box.Remove(id.Number)
		t.Bytes += box.Bytes
	}
}

// Put stores a message in its outbox.
func (t *Table) Put(m *msg.Message) {
	box := &t.Outboxes[m.ID.Destination]
	t.Bytes -= box.Bytes
	box.Put(m)
	t.Bytes += box.Bytes
}

// EndReplay ends a replay. Messages that were in flight count as not delivered.
func (t *Table) EndReplay() {
	for n := range t.Outboxes {
		t.Outboxes[n].EndReplay()
		t.Inlets[n].AdvanceArrived(&t.Consumed[n])
	}
}

// Deliverable returns the next message that the window of a channel lets through, or
// nil. A cancellation also waits while too many others are in flight.
func (t *Table) Deliverable(destination msg.Partition) *msg.Message {
	box := &t.Outboxes[destination]
	box.AdvanceBase()
	return box.deliverable(func() bool { return box.cancels < cancelsMin || t.cancelsInFlight() < cancelsMax })
}

func (t *Table) cancelsInFlight() (count int) {
	for n := range t.Outboxes {
		count += t.Outboxes[n].cancels
	}
	return count
}

// Receive accepts messages of any sender, in any order and any number of times. It returns
// m if it is the next message of its channel, and otherwise nil. After then returns the
// messages that follow and came early. If m is already consumed, Receive reports that, and
// the caller acknowledges it again.
func (t *Table) Receive(m *msg.Message) (next *msg.Message, consumed bool) {
	if m.ID.Destination != t.own {
		invariant.Check(false, "message to partition %d was delivered to %d", m.ID.Destination, t.own)
	}
	set, inlet := &t.Consumed[m.ID.Source], &t.Inlets[m.ID.Source]
	switch n := m.ID.Number; {
	case set.Has(n) && invariant.Mutated(invariant.SkipDeduplication):
		return m, false
	case set.Has(n):
		return nil, true
	case n <= inlet.Arrived || !set.InWindow(n):
		return nil, false // it waits here already, or its sender sends it again later
	case n > inlet.Arrived+1:
		inlet.Hold(m)
		return nil, false
	}
	inlet.Arrived++
	return m, false
}

// After returns the message that follows one that Receive or After has returned, if it
// came early, or nil.
func (t *Table) After(m *msg.Message) *msg.Message {
	inlet := &t.Inlets[m.ID.Source]
	inlet.AdvanceArrived(&t.Consumed[m.ID.Source])
	next := inlet.Next()
	if next != nil {
		inlet.Arrived++
	}
	return next
}

// Acknowledged notes that the receiver of a message has consumed it. The next record
// removes the message from its outbox. Acknowledged reports whether the notes are so many
// that they need a record of their own.
func (t *Table) Acknowledged(id msg.MessageID, now msg.Time) (full bool) {
	if id.Source != t.own {
		invariant.Check(false, "acknowledgement of partition %d was delivered to %d", id.Source, t.own)
	}
	if !t.Outboxes[id.Destination].Has(id.Number) {
		return false // a repeated acknowledgement
	}
	if len(t.Acks) == 0 {
		t.ackDue = now.Add(t.limits.AckAfter)
	}
	t.Acks = append(t.Acks, id)
	return len(t.Acks) >= GapsMax || invariant.Sometimes(invariant.AckAlone)
}

// AckDue returns the time by which acknowledgements need a record of their own, or 0.
func (t *Table) AckDue() msg.Time {
	if len(t.Acks) == 0 {
		return 0
	}
	return t.ackDue
}

// WriteAcks adds to a record the messages that it removes from the outboxes: those that
// were acknowledged, and those that the partition has sent to itself and now consumes.
func (t *Table) WriteAcks(r *msg.Record) {
	for _, id := range r.Consumed {
		if id.Source == t.own {
			r.Acked = append(r.Acked, id)
		}
	}
	if len(t.Acks) > 0 {
		r.Acked = append(r.Acked, t.Acks...)
		t.Acks = t.Acks[:0]
	}
}

// NoteGap looks for a gap after a message of source was consumed: NextBlocked returns the
// source if too many messages were consumed after its oldest waiting one.
func (t *Table) NoteGap(source msg.Partition) {
	if inlet := &t.Inlets[source]; !inlet.Blocked && t.Consumed[source].Blocked() > 0 {
		inlet.Blocked = true
		t.Blocked = append(t.Blocked, source)
	}
}

// NextBlocked returns a source whose oldest waiting message has to be accepted. Otherwise
// the window of the channel would stay closed.
func (t *Table) NextBlocked() (source msg.Partition, ok bool) {
	for len(t.Blocked) > 0 {
		source = t.Blocked[len(t.Blocked)-1]
		if t.Consumed[source].Blocked() > 0 {
			return source, true
		}
		t.Unblock(source)
	}
	return 0, false
}

// Unblock removes the source that NextBlocked has returned last.
func (t *Table) Unblock(source msg.Partition) {
	t.Blocked = t.Blocked[:len(t.Blocked)-1]
	t.Inlets[source].Blocked = false
}

// RefuseWork returns an error if the outboxes are too full for work from outside.
func (t *Table) RefuseWork() *msg.Error {
	if t.Bytes <= t.limits.OutboxBytesMax {
		return nil
	}
	return msg.Errorf(msg.CodeResourceExhausted,
		"%d bytes of messages are undelivered, the limit is %d: try again later", t.Bytes, t.limits.OutboxBytesMax)
}

// All yields the messages of all outboxes, by destination and number.
func (t *Table) All() iter.Seq[*msg.Message] {
	return func(yield func(*msg.Message) bool) {
		for n := range t.Outboxes {
			for place := range t.Outboxes[n].Messages.Len() {
				if m := *t.Outboxes[n].Messages.At(place); m != nil && !yield(m) {
					return
				}
			}
		}
	}
}

// Check stops the process if an invariant is broken. Waiting yields the messages that wait
// at the partition and are stored only in the outboxes of their senders.
func (t *Table) Check(waiting iter.Seq[msg.MessageID]) {
	total := 0
	for n := range t.Outboxes {
		t.Outboxes[n].check(n)
		total += t.Outboxes[n].Bytes
	}
	invariant.Check(total == t.Bytes, "outboxes hold %d bytes and count %d", total, t.Bytes)
	arrived := 0
	for n := range t.Inlets {
		set, inlet := &t.Consumed[n], &t.Inlets[n]
		invariant.Check(set.Low <= set.High && set.High-set.Low <= Window, "consumed numbers of %d are from %d to %d", n, set.Low, set.High)
		invariant.Check(set.Low <= inlet.Arrived, "of %d, %d are consumed and only %d have arrived", n, set.Low, inlet.Arrived)
		invariant.Check(inlet.Arrived-set.Low <= Window && len(inlet.Early) <= Window, "message %d of %d has arrived above %d", inlet.Arrived, n, set.Low)
		for number := set.Low + 1; number <= inlet.Arrived; number++ {
			if !set.Has(number) {
				arrived++
			}
		}
	}
	for id := range waiting {
		invariant.Check(!t.Consumed[id.Source].Has(id.Number), "message %d of %d waits and is consumed", id.Number, id.Source)
		arrived--
	}
	invariant.Check(arrived == 0, "%d messages have arrived and neither wait nor are consumed", arrived)
}

func (o *Outbox) check(destination int) {
	bytes, count, cancels := 0, 0, 0
	for at := range o.Messages.Len() {
		if m := *o.Messages.At(at); m != nil {
			bytes, count = bytes+m.Size(), count+1
			if m.Kind == msg.MessageCancel && m.ID.Number <= o.Delivered {
				cancels++
			}
			invariant.Check(m.ID.Number == o.Base+1+msg.Number(at), "message %d is at the place of %d", m.ID.Number, o.Base+1+msg.Number(at))
		}
	}
	last := o.Base + msg.Number(o.Messages.Len())
	invariant.Check(bytes == o.Bytes && count == o.Count, "the outbox to %d counts %d bytes in %d messages and holds %d in %d",
		destination, o.Bytes, o.Count, bytes, count)
	invariant.Check(cancels == o.cancels, "the outbox to %d counts %d cancellations in flight and has %d", destination, o.cancels, cancels)
	invariant.Check(last == o.Next, "the outbox to %d ends at message %d, the last number is %d", destination, last, o.Next)
	invariant.Check(o.Delivered >= o.Base && o.Delivered-o.Base <= Window, "the outbox to %d has delivered %d above %d", destination, o.Delivered, o.Base)
}
