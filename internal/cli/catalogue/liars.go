package catalogue

import (
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/byzantine"
	"github.com/holdfast-io/holdfast/replica/codec"
)

// forged marks the commands that their client has not signed.
const forged = "forged"

// lyingNode takes part in the log of an object, but runs no command. It invents results, and
// proposes entries that are old, forged or no commands at all.
type lyingNode struct {
	context *replica.Context
	log     *byzantine.Log
	link    *replica.Link[byzantine.ObjectMessage]
	seen    []byzantine.Command // the last few
}

func (o objects) newLyingNode(c *replica.Context, _ func(ran)) *lyingNode {
	n := &lyingNode{context: c}
	n.link = replica.NewLink(c, n.receive)
	config := byzantine.Config{
		Keys: byzantine.SimulatedKeys(c.Self()), CheckpointSlots: 1 << 20, // it has no state to sign
		Apply: func(uint64, []byte) {}, Snapshot: func() []byte { return nil }, Restore: func([]byte) {},
	}
	if counter := o.counter(c); counter != nil {
		n.log = byzantine.NewTrusted(c.In("log"), counter, config)
	} else {
		n.log = byzantine.NewLog(c.In("log"), config)
	}
	return n
}

func (n *lyingNode) receive(from replica.ID, m byzantine.ObjectMessage) {
	c := *m.Command
	lie := byzantine.Reply{Number: c.Number, Command: c.Digest(), Body: encoded(ran{Index: 1, Client: from, Text: "1 lie"})}
	for range 2 {
		n.link.Send(from, byzantine.ObjectMessage{Reply: &lie})
	}
	n.seen = append(n.seen[max(len(n.seen)-7, 0):], c)
	n.log.Propose(encoded(n.seen[n.context.Choose(len(n.seen))]))
	switch n.context.Choose(4) {
	case 0:
		c.Body = encoded(forged)
	case 1:
		c.Number++
	case 2:
		c = signed(n.context, n.context.Self(), c.Number, encoded(forged))
	default:
		n.log.Propose(c.Body)
	}
	n.log.Propose(encoded(c))
}

// newLyingClient returns a function that sends each node another command with the same number.
// The number is the first digit of the text.
func newLyingClient(c *replica.Context, _ func(ran)) func(text string) {
	link := replica.NewLink(c, func(replica.ID, byzantine.ObjectMessage) {})
	return func(text string) {
		number := uint64(text[0] - '0')
		for _, to := range c.Nodes() {
			own := signed(c, c.Self(), number, encoded(text+" for "+to.String()))
			link.Send(to, byzantine.ObjectMessage{Command: &[]byzantine.Command{
				own, own, signed(c, c.Self(), number, []byte{0xff}), signed(c, c.Self()-1, number, encoded(forged)),
			}[c.Choose(4)]})
		}
	}
}

// signed returns a command in any client's name, with the signature of this node.
func signed(c *replica.Context, client replica.ID, number uint64, body []byte) byzantine.Command {
	command := byzantine.Command{Client: client, Number: number, Body: body}
	command.Signature = byzantine.SimulatedKeys(c.Self()).Sign(command.Digest())
	return command
}

func encoded(value any) []byte {
	b, _ := codec.Encode(value) // the values of this package are plain
	return b
}
