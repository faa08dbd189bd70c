// Broadcast is a reliable broadcast: the nodes that stay up deliver the same messages, even if
// the sender crashes. See docs/replica/README.md.
package main

import (
	"errors"
	"slices"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/lab"
)

// Message is a text with a unique name.
type Message struct {
	From   replica.ID
	Number int
	Text   string
}

// Broadcast passes each new message on to all nodes.
type Broadcast struct {
	self    replica.ID
	link    *replica.Link[Message]
	deliver func(Message)
	seen    map[Message]bool
	sent    int
}

// New returns the component of one node.
func New(c *replica.Context, deliver func(Message)) *Broadcast {
	b := &Broadcast{self: c.Self(), deliver: deliver, seen: map[Message]bool{}}
	b.link = replica.NewLink(c, b.receive)
	return b
}

// Send broadcasts a text.
func (b *Broadcast) Send(text string) {
	b.sent++
	b.link.Broadcast(Message{b.self, b.sent, text})
}

func (b *Broadcast) receive(from replica.ID, m Message) {
	if b.seen[m] {
		return
	}
	b.seen[m] = true
	if from != b.self {
		b.link.Broadcast(m) // the sender may have crashed
	}
	b.deliver(m)
}

// agreement claims that in the end all nodes that are up have delivered equally many messages.
func agreement(h replica.History[Message]) error {
	first := slices.Index(h.Up, true)
	for i, up := range h.Up {
		if h.Quiet && up && len(h.Delivered[i]) != len(h.Delivered[first]) {
			return errors.New("one node delivers a message that another never does")
		}
	}
	return nil
}

func main() {
	x := lab.New(replica.NewSystem(New, (*Broadcast).Send), agreement)
	x.Faults.Stops = 1
	x.Ask(3, "hello")
	x.Main()
}
