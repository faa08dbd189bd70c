package channel

import (
	"fmt"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Save appends the numbers of all channels as fields of a message. The caller saves the
// messages.
func (t *Table) Save(b []byte, consumed, outbox msg.FieldNumber) []byte {
	for source := range t.Consumed {
		b = t.Consumed[source].save(b, consumed, source)
	}
	for destination := range t.Outboxes {
		b = t.Outboxes[destination].save(b, outbox, destination)
	}
	return b
}

// save appends the set, unless it is empty.
func (c *Consumed) save(b []byte, number msg.FieldNumber, source int) []byte {
	if c.High == 0 {
		return b
	}
	b, mark := msg.OpenMessage(b, number, 32)
	b = msg.AppendUvarintField(b, 1, uint64(source))
	b = msg.AppendUvarintField(b, 2, uint64(c.Low))
	b = msg.AppendPackedField(b, 3, c.Above())
	return msg.CloseMessage(b, mark)
}

// LoadConsumed reads a set of consumed numbers that Save has written.
func (t *Table) LoadConsumed(outer *msg.Decoder) {
	var loaded Consumed
	source := 0
	d := outer.Sub("consumed")
	for d.Next() {
		switch d.Field() {
		case 1:
			source = t.partition(&d)
		case 2:
			loaded.Low = msg.Number(d.Uvarint())
			loaded.High = loaded.Low
		case 3:
			for _, n := range msg.DecodePacked(&d, []msg.Number(nil)) {
				if !loaded.InWindow(n) {
					d.Fail(fmt.Errorf("number %d is outside the window above %d", n, loaded.Low))
					break
				}
				loaded.Add(n)
			}
		default:
			d.Unknown()
		}
	}
	t.Consumed[source] = loaded
	outer.Fail(d.Err())
}

// save appends the numbers of the outbox, unless it is new.
func (o *Outbox) save(b []byte, number msg.FieldNumber, destination int) []byte {
	if o.Next == 0 {
		return b
	}
	b, mark := msg.OpenMessage(b, number, 16)
	b = msg.AppendUvarintField(b, 1, uint64(destination))
	b = msg.AppendUvarintField(b, 2, uint64(o.Base))
	b = msg.AppendUvarintField(b, 3, uint64(o.Next))
	return msg.CloseMessage(b, mark)
}

// LoadOutbox reads the numbers of an outbox that Save has written.
func (t *Table) LoadOutbox(outer *msg.Decoder) {
	var loaded Outbox
	destination := 0
	d := outer.Sub("outbox")
	for d.Next() {
		switch d.Field() {
		case 1:
			destination = t.partition(&d)
		case 2:
			loaded.Base = msg.Number(d.Uvarint())
			loaded.Delivered = loaded.Base
		case 3:
			loaded.Next = msg.Number(d.Uvarint())
		default:
			d.Unknown()
		}
	}
	t.Outboxes[destination] = loaded
	outer.Fail(d.Err())
}

// partition reads the number of a partition, which must exist.
func (t *Table) partition(d *msg.Decoder) int {
	n := int(d.Uint16())
	if n >= len(t.Outboxes) {
		d.Fail(fmt.Errorf("there is no partition %d", n))
		return 0
	}
	return n
}

// LoadMessage reads a message of a row or a checkpoint, after its outbox.
func (t *Table) LoadMessage(d *msg.Decoder) {
	m := d.Message()
	if d.Err() != nil {
		return
	}
	if int(m.ID.Destination) >= len(t.Outboxes) || m.ID.Source != t.own {
		d.Fail(fmt.Errorf("message from %d to %d", m.ID.Source, m.ID.Destination))
		return
	}
	if next := t.Outboxes[m.ID.Destination].Next; m.ID.Number > next {
		d.Fail(fmt.Errorf("message %d to %d after %d", m.ID.Number, m.ID.Destination, next))
		return
	}
	t.Put(m)
}
