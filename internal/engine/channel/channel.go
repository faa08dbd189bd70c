package channel

import (
	"github.com/holdfast-io/holdfast/internal/base/fifo"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Window is the greatest distance between the newest message in flight on a
// channel and the oldest one that is not acknowledged. It bounds the numbers that
// a receiver remembers above its low mark: 1,024 bits are 128 bytes a channel.
const Window = 1024

// GapsMax is the number of consumed messages after the oldest waiting one at which
// that one is accepted. It is half of the window, so that the sender does not stop
// before it gets the acknowledgement.
const GapsMax = Window / 2

// A run may cancel all its children in one record, and each cancellation in flight loads a child into memory.
// The windows of all channels together would let too many through.
const (
	cancelsMax = 2048 // in flight on all channels of a partition
	cancelsMin = 16   // that a channel may have in flight even so; their acknowledgements let the next ones go
)

// Outbox holds the messages to one partition that are not acknowledged.
type Outbox struct {
	// Base is the highest number such that all messages up to it are acknowledged.
	Base msg.Number
	// Next is the highest assigned number.
	Next msg.Number
	// Messages[i] has the number Base+1+i. It is nil if it is acknowledged.
	Messages fifo.Queue[*msg.Message]
	// Delivered is the highest number that Table.Deliverable has passed since the process
	// started.
	Delivered msg.Number
	Count     int // of messages that are not acknowledged
	Bytes     int // of the same messages

	cancels int // stored cancellations up to Delivered
}

// Assign returns the next number.
func (o *Outbox) Assign() msg.Number {
	o.Next++
	return o.Next
}

// Put stores a message. It ignores acknowledged messages, which come again when
// records are replayed onto a later checkpoint.
func (o *Outbox) Put(m *msg.Message) {
	n := m.ID.Number
	o.Next = max(o.Next, n)
	if n <= o.Base {
		return
	}
	place := int(n - o.Base - 1)
	for o.Messages.Len() <= place {
		o.Messages.Push(nil)
	}
	if *o.Messages.At(place) == nil {
		*o.Messages.At(place) = m
		o.Bytes += m.Size()
		o.Count++
	}
}

// slot returns the place of a number, or nil if it is outside of the outbox.
func (o *Outbox) slot(n msg.Number) **msg.Message {
	if n <= o.Base || n-o.Base > msg.Number(o.Messages.Len()) {
		return nil
	}
	return o.Messages.At(int(n - o.Base - 1))
}

// Has reports whether a message is stored and not acknowledged.
func (o *Outbox) Has(n msg.Number) bool { return o.Get(n) != nil }

// Get returns a message that is stored and not acknowledged, or nil.
func (o *Outbox) Get(n msg.Number) *msg.Message {
	if slot := o.slot(n); slot != nil {
		return *slot
	}
	return nil
}

// Remove deletes an acknowledged message, if it is stored.
func (o *Outbox) Remove(n msg.Number) {
	if slot := o.slot(n); slot != nil && *slot != nil {
		o.Bytes -= (*slot).Size()
		o.Count--
		if n <= o.Delivered && (*slot).Kind == msg.MessageCancel {
			o.cancels--
		}
		*slot = nil
	}
}

// AdvanceBase moves Base past acknowledged messages. Remove does not, because a replay
// onto a checkpoint may still fill a hole.
func (o *Outbox) AdvanceBase() {
	for o.Messages.Len() > 0 && *o.Messages.At(0) == nil {
		o.Messages.Pop()
		o.Base++
	}
	o.Delivered = max(o.Delivered, o.Base)
}

// EndReplay ends a replay: a number that was assigned and is not stored was
// acknowledged.
func (o *Outbox) EndReplay() {
	for o.Messages.Len() < int(o.Next-o.Base) {
		o.Messages.Push(nil)
	}
	if invariant.Mutated(invariant.DropOutbox) && o.Messages.Len() > 0 {
		*o.Messages.At(0) = nil
	}
	o.AdvanceBase()
}

// Resend makes Table.Deliverable return again all messages that are not acknowledged.
func (o *Outbox) Resend() {
	o.AdvanceBase()
	o.Delivered, o.cancels = o.Base, 0
}

// deliverable returns the next message that the window lets through, or nil. A cancellation also needs the consent of mayCancel.
func (o *Outbox) deliverable(mayCancel func() bool) *msg.Message {
	for o.Delivered < o.Next && o.Delivered-o.Base < Window {
		place := int(o.Delivered - o.Base)
		if place >= o.Messages.Len() {
			invariant.Check(false, "outbox: number %d given out and not stored", o.Delivered+1)
		}
		m := *o.Messages.At(place)
		if m != nil && m.Kind == msg.MessageCancel {
			if !mayCancel() {
				return nil
			}
			o.cancels++
		}
		if o.Delivered++; m != nil {
			return m
		}
	}
	return nil
}

// Consumed is the set of consumed numbers of one channel: a low mark, and a bit for
// each number above it. With a single mark, a waiting message would be lost when a
// later one is consumed.
type Consumed struct {
	Low  msg.Number // every number up to it is consumed
	High msg.Number // highest consumed number
	bits [Window / 64]uint64
}

// Has reports whether a number is consumed.
func (c *Consumed) Has(n msg.Number) bool {
	if invariant.Mutated(invariant.HighWaterMark) {
		return n <= c.High
	}
	if n <= c.Low {
		return true
	}
	return n <= c.High && c.bits[n%Window/64]&(1<<(n%64)) != 0
}

// Above returns the consumed numbers above the low mark.
func (c *Consumed) Above() (list []msg.Number) {
	for n := c.Low + 1; n <= c.High; n++ {
		if c.Has(n) {
			list = append(list, n)
		}
	}
	return list
}

// InWindow reports whether the set can hold n.
func (c *Consumed) InWindow(n msg.Number) bool { return n <= c.Low+Window }

// Add puts a number into the set, and raises the low mark to the next gap.
func (c *Consumed) Add(n msg.Number) {
	if c.Has(n) {
		return
	}
	if !c.InWindow(n) {
		invariant.Check(false, "message %d is outside the window above %d", n, c.Low)
	}
	c.bits[n%Window/64] |= 1 << (n % 64)
	c.High = max(c.High, n)
	for c.Low < c.High && c.bits[(c.Low+1)%Window/64]&(1<<((c.Low+1)%64)) != 0 {
		c.Low++
		c.bits[c.Low%Window/64] &^= 1 << (c.Low % 64)
	}
}

// Blocked returns the first number that is not consumed if at least GapsMax numbers
// lie above the low mark, and otherwise 0.
func (c *Consumed) Blocked() msg.Number {
	if c.High-c.Low < GapsMax && (c.High == c.Low || !invariant.Sometimes(invariant.FewGaps)) {
		return 0
	}
	return c.Low + 1
}

// Inlet is the volatile state of a channel at its receiver. It puts messages into the
// order of their numbers, so that messages from one instance to one key arrive in the
// order in which they were sent.
type Inlet struct {
	// Arrived is the highest number such that all messages up to it wait at the
	// receiver or are consumed.
	Arrived msg.Number
	// Early holds messages that have arrived before their predecessors. The sender's
	// window bounds it.
	Early map[msg.Number]*msg.Message
	// Blocked reports whether Table.Blocked contains the sender.
	Blocked bool
}

// AdvanceArrived moves Arrived past consumed numbers.
func (l *Inlet) AdvanceArrived(c *Consumed) {
	l.Arrived = max(l.Arrived, c.Low)
	for l.Arrived < c.High && c.Has(l.Arrived+1) {
		l.Arrived++
	}
}

// Hold keeps a message until those before it have arrived.
func (l *Inlet) Hold(m *msg.Message) {
	if l.Early == nil {
		l.Early = map[msg.Number]*msg.Message{}
	}
	l.Early[m.ID.Number] = m
}

// Next removes and returns the message after Arrived, or nil if it has not arrived.
func (l *Inlet) Next() *msg.Message {
	if l.Early == nil {
		return nil
	}
	m := l.Early[l.Arrived+1]
	if delete(l.Early, l.Arrived+1); len(l.Early) == 0 {
		l.Early = nil
	}
	return m
}
