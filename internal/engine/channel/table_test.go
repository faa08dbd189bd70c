package channel

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/limits"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// pair is two partitions that exchange messages by hand. Each has the numbers of the
// messages that wait there.
type pair struct {
	t       *testing.T
	tables  [2]*Table
	waiting [2][]msg.MessageID
	seen    []msg.Number // that partition 1 has received, in order
}

func newPair(t *testing.T) *pair {
	l := limits.Limits{}.WithDefaults()
	return &pair{t: t, tables: [2]*Table{New(0, 2, &l), New(1, 2, &l)}}
}

// commit folds a record twice, as a replay onto a checkpoint may.
func (p *pair) commit(n int, r *msg.Record) {
	p.t.Helper()
	t := p.tables[n]
	t.WriteAcks(r)
	if err := t.CheckRecord(r); err != nil {
		p.t.Fatal(err)
	}
	t.Fold(r)
	t.Fold(r)
	for _, id := range r.Consumed {
		t.NoteGap(id.Source)
	}
}

func (p *pair) check() {
	p.t.Helper()
	for n, t := range p.tables {
		t.Check(slices.Values(p.waiting[n]))
	}
}

// receive delivers a message to partition 1.
func (p *pair) receive(m *msg.Message) (consumed bool) {
	next, consumed := p.tables[1].Receive(m)
	for ; next != nil; next = p.tables[1].After(next) {
		p.seen = append(p.seen, next.ID.Number)
		p.waiting[1] = append(p.waiting[1], next.ID)
	}
	return consumed
}

// consume consumes a waiting message at partition 1.
func (p *pair) consume(place int) msg.MessageID {
	id := p.waiting[1][place]
	p.waiting[1] = slices.Delete(p.waiting[1], place, place+1)
	p.commit(1, &msg.Record{Consumed: []msg.MessageID{id}})
	return id
}

// TestEachMessageIsReceivedOnceInOrder sends messages over a transport that duplicates and
// reorders them, and consumes them in any order.
func TestEachMessageIsReceivedOnceInOrder(t *testing.T) {
	for seed := range uint64(5) {
		p, random := newPair(t), rand.New(rand.NewPCG(seed, 0))
		const count = 3 * Window
		sent, transit := 0, []*msg.Message(nil)
		for len(p.seen) < count || len(p.waiting[1]) > 0 {
			if sent < count {
				var r msg.Record
				p.tables[0].Send(&r, &msg.Message{}, 1)
				p.commit(0, &r)
				sent++
			}
			for m := p.tables[0].Deliverable(1); m != nil; m = p.tables[0].Deliverable(1) {
				transit = append(transit, m, m)
			}
			if len(transit) > 0 {
				place := random.IntN(min(len(transit), 40))
				m := transit[place]
				transit = slices.Delete(transit, place, place+1)
				if p.receive(m) {
					p.tables[0].Acknowledged(m.ID, 0)
				}
			}
			if len(p.waiting[1]) > 0 && random.IntN(2) == 0 {
				place := 0 // the oldest, when the window is used up
				if _, blocked := p.tables[1].NextBlocked(); !blocked {
					place = random.IntN(len(p.waiting[1]))
				}
				if id := p.consume(place); p.tables[0].Acknowledged(id, 0) || random.IntN(9) == 0 {
					p.commit(0, &msg.Record{})
				}
			}
			if random.IntN(50) == 0 {
				p.check()
			}
		}
		p.commit(0, &msg.Record{})
		p.check()
		for n, number := range p.seen {
			if number != msg.Number(n+1) {
				t.Fatalf("seed %d: got message %d at place %d, want messages in order", seed, number, n+1)
			}
		}
		if len(p.seen) != count || p.tables[0].Bytes != 0 {
			t.Errorf("seed %d: got %d messages of %d and %d bytes in outboxes, want all and none", seed, len(p.seen), count, p.tables[0].Bytes)
		}
	}
}

func TestCheckRecordRefusesImpossibleNumbers(t *testing.T) {
	id := func(source, destination msg.Partition, n msg.Number) msg.MessageID {
		return msg.MessageID{Source: source, Destination: destination, Number: n}
	}
	for name, r := range map[string]msg.Record{
		"a message for another partition":         {Consumed: []msg.MessageID{id(1, 1, 1)}},
		"a message from an unknown partition":     {Consumed: []msg.MessageID{id(2, 0, 1)}},
		"a message beyond the window":             {Consumed: []msg.MessageID{id(1, 0, Window+1)}},
		"a message of another sender":             {Outbox: []*msg.Message{{ID: id(1, 0, 1)}}},
		"a message without number":                {Outbox: []*msg.Message{{ID: id(0, 1, 0)}}},
		"a message after a gap":                   {Outbox: []*msg.Message{{ID: id(0, 1, 3)}}},
		"an acknowledgement of an unknown outbox": {Acked: []msg.MessageID{id(0, 2, 1)}},
	} {
		if err := newPair(t).tables[0].CheckRecord(&r); err == nil {
			t.Errorf("%s: got no error, want one", name)
		}
	}
}

// TestSavedChannelsLoadEqual saves channels whose messages are partly consumed and acknowledged.
func TestSavedChannelsLoadEqual(t *testing.T) {
	p := newPair(t)
	send := func(count int) {
		for range count {
			var r msg.Record
			p.tables[0].Send(&r, &msg.Message{Handler: "a"}, 1)
			p.commit(0, &r)
		}
	}
	send(20)
	for m := p.tables[0].Deliverable(1); m != nil; m = p.tables[0].Deliverable(1) {
		p.receive(m)
	}
	for _, place := range []int{3, 7, 0} {
		p.tables[0].Acknowledged(p.consume(place), 0)
	}
	p.commit(0, &msg.Record{})
	loaded := newPair(t)
	for n, table := range p.tables {
		b := table.Save(nil, 1, 2)
		for m := range table.All() {
			b = msg.AppendMessageField(b, 3, m)
		}
		d := msg.NewDecoder("channels", b)
		for d.Next() {
			switch d.Field() {
			case 1:
				loaded.tables[n].LoadConsumed(&d)
			case 2:
				loaded.tables[n].LoadOutbox(&d)
			case 3:
				loaded.tables[n].LoadMessage(&d)
			}
		}
		if err := d.Err(); err != nil {
			t.Fatal(err)
		}
		loaded.tables[n].EndReplay()
	}
	if got, want := loaded.tables[0].Outboxes[1].Count, 17; got != want {
		t.Errorf("got %d messages in the outbox, want %d", got, want)
	}
	if got, want := loaded.tables[1].Consumed[0].Above(), p.tables[1].Consumed[0].Above(); !slices.Equal(got, want) {
		t.Errorf("got consumed numbers %v, want %v", got, want)
	}
	loaded.check()
}

func TestAcknowledgementsAreDueAfterAckAfter(t *testing.T) {
	p := newPair(t)
	var r msg.Record
	p.tables[0].Send(&r, &msg.Message{}, 1)
	p.commit(0, &r)
	if due := p.tables[0].AckDue(); due != 0 {
		t.Fatalf("got due time %d before any acknowledgement, want none", due)
	}
	p.tables[0].Acknowledged(r.Outbox[0].ID, 5)
	if got, want := p.tables[0].AckDue(), 5+msg.Time(20*time.Millisecond); got != want {
		t.Errorf("got due time %d, want %d", got, want)
	}
	p.commit(0, &msg.Record{})
	if due := p.tables[0].AckDue(); due != 0 || p.tables[0].Outboxes[1].Has(1) {
		t.Errorf("got due time %d after the record, want none and an empty outbox", due)
	}
}

// TestResendDeliversWhatTheReceiverLost restarts the receiver of a channel: it knows what it
// has consumed, and has lost the messages that waited.
func TestResendDeliversWhatTheReceiverLost(t *testing.T) {
	p := newPair(t)
	const count = 5
	for range count {
		var r msg.Record
		p.tables[0].Send(&r, &msg.Message{}, 1)
		p.commit(0, &r)
		p.receive(p.tables[0].Deliverable(1))
	}
	p.consume(1) // not acknowledged yet
	restarted := New(1, 2, p.tables[1].limits)
	restarted.Consumed = p.tables[1].Consumed
	restarted.EndReplay()
	p.tables[1], p.waiting[1], p.seen = restarted, nil, nil
	if m := p.tables[0].Deliverable(1); m != nil {
		t.Fatalf("message %d is delivered again without Resend", m.ID.Number)
	}
	p.tables[0].Outboxes[1].Resend()
	for m := p.tables[0].Deliverable(1); m != nil; m = p.tables[0].Deliverable(1) {
		if p.receive(m) != (m.ID.Number == 2) {
			t.Errorf("message %d: only the second one is consumed", m.ID.Number)
		}
	}
	if want := []msg.Number{1, 3, 4, 5}; !slices.Equal(p.seen, want) {
		t.Errorf("got messages %v, want %v", p.seen, want)
	}
	p.check()
}

// inFlight returns a record that acknowledges all that a table delivers now.
func inFlight(table *Table) (acks msg.Record) {
	for to := range msg.Partition(len(table.Outboxes)) {
		for m := table.Deliverable(to); m != nil; m = table.Deliverable(to) {
			acks.Acked = append(acks.Acked, m.ID)
		}
	}
	return acks
}

func TestBurstOfCancellationsLeavesInPartsButOtherMessagesFillTheWindows(t *testing.T) {
	for name, c := range map[string]struct {
		kind           msg.MessageKind
		channels, want int
	}{
		"cancellations":  {msg.MessageCancel, 8, cancelsMax + (8-cancelsMax/Window)*cancelsMin},
		"on one channel": {msg.MessageCancel, 1, Window},
		"sends":          {msg.MessageSend, 8, 8 * Window},
	} {
		t.Run(name, func(t *testing.T) {
			table := New(0, 64, new(limits.Limits{}.WithDefaults()))
			var sent msg.Record
			for n := range 2 * Window * c.channels {
				table.Send(&sent, &msg.Message{Kind: c.kind}, msg.Partition(n%c.channels))
			}
			table.Fold(&sent)
			if got := len(inFlight(table).Acked); got != c.want {
				t.Fatalf("got %d in flight, want %d", got, c.want)
			}

			for n := range table.Outboxes {
				table.Outboxes[n].Resend()
			}
			for left := len(sent.Outbox); left > 0; {
				acks := inFlight(table)
				if got := len(acks.Acked); got == 0 || got > c.want+c.channels*cancelsMin {
					t.Fatalf("with %d left: got %d in flight, want at most about %d", left, got, c.want)
				}
				table.Check(func(func(msg.MessageID) bool) {})
				table.Fold(&acks)
				left -= len(acks.Acked)
			}
		})
	}
}
