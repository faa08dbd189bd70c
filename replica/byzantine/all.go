package byzantine

import (
	"time"

	"github.com/holdfast-io/holdfast/replica"
)

const (
	// openMax bounds the broadcasts of one sender that are not delivered, also those of a liar.
	openMax = 64
	// keptMax is the number of one sender's values that a node may miss and still catch up.
	keptMax = 1024
	// recordsMax is twice the records of one sender after a compaction.
	recordsMax = 2 * (keptMax + 3*openMax)
	// askPeriod is the pause between requests for lost messages: many round trips.
	askPeriod = 100 * time.Millisecond
)

// The phases that All adds.
const (
	wanted    Phase = "wanted"    // asks for all messages from this number on
	forgotten Phase = "forgotten" // answers that this number is no longer kept
	delivered Phase = "delivered" // only in records
)

type numbered[V comparable] struct {
	Sender replica.ID
	Number uint64 // from 0
	Message[V]
}

// All lets each node broadcast many values, each with the guarantees of Bracha, and delivers a
// sender's values once and in order. Messages may be lost and nodes may restart. For each sender
// it keeps 64 open broadcasts and 1,024 delivered values.
type All[V comparable] struct {
	context *replica.Context
	timer   *replica.Timer
	link    *replica.Link[numbered[V]]
	deliver func(replica.ID, V)
	senders map[replica.ID]*sender[V]
}

// sender has the broadcasts of one node. They are not in an Each, which a liar could fill with
// numbers that never come.
type sender[V comparable] struct {
	all       *All[V]
	id        replica.ID
	store     *replica.Store[numbered[V]]
	records   int
	next      uint64 // to deliver
	open      map[uint64]*Bracha[V]
	values    map[uint64]V        // delivered, or waiting for an earlier one
	forgotten map[replica.ID]bool // the peers that no longer have next
}

// NewAll returns a node's part in the broadcasts of all nodes.
func NewAll[V comparable](c *replica.Context, deliver func(sender replica.ID, value V)) *All[V] {
	a := &All[V]{context: c, deliver: deliver, senders: map[replica.ID]*sender[V]{}}
	a.link, a.timer = replica.NewLink(c, a.receive), replica.NewTimer(c, a.ask)
	for _, id := range c.Nodes() {
		s := &sender[V]{all: a, id: id, open: map[uint64]*Bracha[V]{}, values: map[uint64]V{}, forgotten: map[replica.ID]bool{}}
		c := c.In(id.String())
		a.senders[id], s.store = s, replica.NewStore(c, s.apply)
		c.Bound("open broadcasts", openMax, func() int { return len(s.open) })
		c.Bound("values", keptMax+openMax, func() int { return len(s.values) })
		c.Bound("records", recordsMax, func() int { return s.records })
	}
	a.timer.Set(askPeriod)
	return a
}

// Send broadcasts a value as Bracha.Send does. It sends nothing and reports false while 64 are pending.
func (a *All[V]) Send(value V) bool {
	s := a.senders[a.context.Self()]
	for number := s.next; number < s.next+openMax; number++ {
		if b := s.at(number); len(b.sent) == 0 {
			b.Send(value)
			return true
		}
	}
	return false
}

// Behind reports whether an honest peer has forgotten a value that this node needs. If that
// lasts, the node has failed.
func (a *All[V]) Behind() bool {
	most := 0
	for _, s := range a.senders {
		most = max(most, len(s.forgotten))
	}
	return most > liarsAmong(len(a.senders))
}

func (a *All[V]) ask() {
	for _, id := range a.context.Nodes() {
		a.link.Broadcast(numbered[V]{id, a.senders[id].next, Message[V]{Phase: wanted}})
	}
	a.timer.Set(askPeriod)
}

func (a *All[V]) receive(from replica.ID, m numbered[V]) {
	switch s := a.senders[m.Sender]; {
	case s == nil || a.senders[from] == nil:
	case m.Phase == wanted && m.Number < s.oldest():
		m.Phase = forgotten
		a.link.Send(from, m)
	case m.Phase == wanted:
		for _, again := range s.messages(m.Number, m.Number+openMax, Ready) {
			a.link.Send(from, again)
		}
	case m.Phase == forgotten && m.Number == s.next:
		s.forgotten[from] = true
	case m.Number >= s.next && m.Number < s.next+openMax:
		s.at(m.Number).receive(from, m.Message)
	}
}

func (s *sender[V]) oldest() uint64 { return max(s.next, keptMax) - keptMax }

// messages returns this node's messages for some numbers. A delivered value has one, of a phase.
func (s *sender[V]) messages(first, end uint64, phase Phase) (list []numbered[V]) {
	for number := first; number < end; number++ {
		if number < s.next {
			list = append(list, numbered[V]{s.id, number, Message[V]{phase, s.values[number]}})
		} else if b := s.open[number]; b != nil {
			for _, phase := range []Phase{Initial, Echo, Ready} {
				if value, ok := b.sent[phase]; ok {
					list = append(list, numbered[V]{s.id, number, Message[V]{phase, value}})
				}
			}
		}
	}
	return list
}

func (s *sender[V]) at(number uint64) *Bracha[V] {
	if s.open[number] == nil {
		s.open[number] = newBracha(s.all.context.Nodes(), s.id, func(value V) { s.complete(number, value) })
		s.open[number].broadcast = func(m Message[V]) {
			s.write(numbered[V]{s.id, number, m})
			s.all.link.Broadcast(numbered[V]{s.id, number, m})
		}
	}
	return s.open[number]
}

func (s *sender[V]) complete(number uint64, value V) {
	s.values[number] = value
	for value, ok := s.values[s.next]; ok; value, ok = s.values[s.next] {
		s.write(numbered[V]{s.id, s.next, Message[V]{delivered, value}})
		s.all.deliver(s.id, value)
	}
}

func (s *sender[V]) write(r numbered[V]) {
	s.store.Append(r)
	if s.apply(r); s.records > recordsMax {
		records := s.messages(s.oldest(), s.next+openMax, delivered)
		s.store.Replace(records...)
		s.records = len(records)
	}
}

func (s *sender[V]) apply(r numbered[V]) {
	if s.records++; r.Phase != delivered {
		s.at(r.Number).sent[r.Phase] = r.Value
		return
	}
	s.values[r.Number], s.next = r.Value, r.Number+1
	delete(s.open, r.Number)
	delete(s.values, r.Number-keptMax)
	clear(s.forgotten)
}
