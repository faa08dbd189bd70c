package catalogue

import (
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/lab"
	"github.com/holdfast-io/holdfast/replica/link"
)

// event is the sending or the delivery of a text.
type event struct {
	Sent bool
	From replica.ID
	Text string
}

type sender interface{ Send(string) bool }

// witness stores the events of a broadcast, and repeats them at each start. So the claims about
// them are exact although nodes crash.
type witness struct {
	self    replica.ID
	sender  sender
	store   *replica.Store[event]
	deliver func(event)
}

func (w *witness) note(e event) {
	w.store.Append(e)
	w.deliver(e)
}

func (w *witness) send(text string) {
	if w.sender.Send(text) {
		w.note(event{true, w.self, text})
	}
}

// order is a claim about the events of two nodes, or of one with itself.
type order func(one, other []event) error

func broadcastLab[S sender](build func(*replica.Context, func(replica.ID, string)) S, orders ...order) *lab.Lab[string, event] {
	system := replica.NewSystem(func(c *replica.Context, deliver func(event)) *witness {
		w := &witness{self: c.Self(), deliver: deliver, store: replica.NewStore(c.In("witness"), deliver)}
		w.sender = build(c, func(from replica.ID, text string) { w.note(event{false, from, text}) })
		return w
	}, (*witness).send)
	x := newLab(system, func(h replica.History[event]) error { return checkBroadcast(h, orders) })
	x.Ask(1, "hello")
	x.Prepare, x.Calm = askOften, 3*storm
	return x
}

func checkBroadcast(h replica.History[event], orders []order) error {
	for i := range h.Up {
		for j := range h.Up {
			for _, holds := range orders {
				if err := holds(sinceStart(h, i), sinceStart(h, j)); err != nil {
					return fmt.Errorf("n%d %w, unlike n%d", j+1, err, i+1)
				}
			}
		}
	}
	for _, j := range settled(h) {
		counts := map[event]int{}
		for _, e := range sinceStart(h, j) {
			if counts[e]++; h.Up[e.From-1] && !slices.Contains(h.Delivered[e.From-1], event{true, e.From, e.Text}) {
				return fmt.Errorf("n%d delivers %s, which %v has not sent", j+1, e.Text, e.From)
			}
		}
		for i, events := range h.Delivered {
			for _, e := range events {
				if count := counts[event{false, e.From, e.Text}]; count != 1 && (!e.Sent || h.Up[i]) {
					return fmt.Errorf("n%d delivers %s %d times", j+1, e.Text, count)
				}
			}
		}
	}
	return nil
}

func fifo(one, other []event) error {
	return keepsOrder(one, other, func(e event) (bool, bool) { return e.Sent, e.Sent })
}

func causal(one, other []event) error {
	return keepsOrder(one, other, func(e event) (bool, bool) { return true, e.Sent })
}

func total(one, other []event) error {
	return keepsOrder(one, other, func(e event) (bool, bool) { return !e.Sent, !e.Sent })
}

// keepsOrder checks that the other node delivers each effect after all causes that come before it
// on the one node.
func keepsOrder(one, other []event, role func(event) (cause, effect bool)) error {
	latest, text := -1, ""
	for _, e := range one {
		at := slices.Index(other, event{false, e.From, e.Text})
		if at < 0 {
			at = len(other)
		}
		cause, effect := role(e)
		if effect && at < latest {
			return fmt.Errorf("delivers %s before %s", e.Text, text)
		}
		if cause && at > latest {
			latest, text = at, e.Text
		}
	}
	return nil
}

// toAll sends each text to all nodes over an ordered link.
type toAll struct {
	link  *link.Ordered[string]
	nodes []replica.ID
}

func (t toAll) Send(text string) bool {
	sent := true
	for _, id := range t.nodes {
		sent = t.link.Send(id, text) && sent
	}
	return sent
}

func linkLab() *lab.Lab[string, event] {
	x := broadcastLab(func(c *replica.Context, deliver func(replica.ID, string)) toAll {
		return toAll{link.NewOrdered(c, deliver), c.Nodes()}
	}, fifo)
	x.Faults, x.Calm = replica.Faults{Cuts: 2, Loss: 0.3, Repetition: 0.3, Reordering: 0.3}, storm/2
	return x
}
