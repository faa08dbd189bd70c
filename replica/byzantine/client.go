package byzantine

import (
	"crypto/sha256"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/codec"
)

// clientTimeout is the time after which a client asks all nodes. Each of them then proposes an
// entry, so it is as long as a leader's default time for a request.
const clientTimeout = 400 * time.Millisecond

// Client sends commands to the nodes of an Object, one at a time. It runs on a node outside
// Context.Nodes, and needs a new ID if it loses its disk.
//
// It assumes that at most f nodes lie, and that links name their true sender. It guarantees that
// a delivered result is that of its command in the object's order. A command that Ask has stored
// continues after a restart.
type Client[C, R any] struct {
	context *replica.Context
	keys    Keys
	liars   int
	deliver func(R)
	link    *replica.Link[ObjectMessage]
	timer   *replica.Timer
	store   *replica.Store[Command]

	command Command               // the last one; it has no body once it has its result
	digest  Digest                // of the waiting command
	results map[replica.ID]Digest // for the waiting command, by node
	first   int                   // index of the node that gets a new command
	late    bool                  // the waiting command has had a timeout
}

// NewClient returns a client that delivers a result when f+1 nodes have sent it. For n nodes, f is
// (n-1)/3, or (n-1)/2 if they have counters. The client must have the same path as the object.
//
// After a crash it may deliver its last result again, unless the writes of that call of deliver
// have survived. Deliver may call Ask.
func NewClient[C, R any](c *replica.Context, keys Keys, f int, deliver func(R)) *Client[C, R] {
	must(c, codec.Check[C](), codec.Check[R]())
	c.Check(!slices.Contains(c.Nodes(), c.Self()), "the client %v is one of the nodes: give it an ID of its own", c.Self())
	c.Check(f >= 0 && 2*f < len(c.Nodes()), "f is %d: want less than half of the %d nodes", f, len(c.Nodes()))
	c.Check(keys != nil && keys.Verify(c.Self(), Digest{}, keys.Sign(Digest{})), "the Keys do not sign for %v: check its private and public key", c.Self())
	client := &Client[C, R]{context: c, keys: keys, liars: f, deliver: deliver, results: map[replica.ID]Digest{}, first: int(c.Self()) % len(c.Nodes())}
	c.Bound("results", len(c.Nodes()), func() int { return len(client.results) })
	client.link, client.timer = replica.NewLink(c, client.receive), replica.NewTimer(c, client.askAll)
	client.store = replica.NewStore(c, func(stored Command) { client.command = stored })
	if client.Waiting() {
		client.digest = client.command.Digest()
		client.askAll()
	}
	return client
}

// Waiting reports whether a command has no result yet.
func (c *Client[C, R]) Waiting() bool { return len(c.command.Body) > 0 }

// Ask stores a command, and repeats it until it has a result. It does nothing and reports false
// while a command waits, or above CommandBytesMax or CommandDepthMax.
func (c *Client[C, R]) Ask(command C) bool {
	body := mustEncode(c.context, command)
	if c.Waiting() || len(body) > CommandBytesMax || codec.DecodeShallow(body, new(C), CommandDepthMax) != nil {
		return false
	}
	c.command = Command{Client: c.context.Self(), Number: c.command.Number + 1, Body: body}
	c.digest = c.command.Digest()
	c.command.Signature = c.keys.Sign(c.digest)
	c.store.Replace(c.command)
	c.link.Send(c.context.Nodes()[c.first], ObjectMessage{Command: new(c.command)})
	c.timer.Set(clientTimeout)
	return true
}

func (c *Client[C, R]) askAll() {
	c.late = true
	c.link.Broadcast(ObjectMessage{Command: new(c.command)})
	c.timer.Set(clientTimeout)
}

func (c *Client[C, R]) receive(from replica.ID, m ObjectMessage) {
	if m.Reply == nil || !c.Waiting() || m.Reply.Command != c.digest || !slices.Contains(c.context.Nodes(), from) {
		return
	}
	c.results[from] = sha256.Sum256(m.Reply.Body)
	equal := 0
	for _, id := range c.context.Nodes() {
		if c.results[id] == c.results[from] {
			equal++
		}
	}
	if equal > c.liars {
		c.finish(m.Reply.Body)
	}
}

// finish writes after the delivery, which therefore waits for no sync, and is not lost in a crash.
func (c *Client[C, R]) finish(body []byte) {
	var result R
	must(c.context, codec.Decode(body, &result)) // an honest node has sent it
	if c.late {
		c.first = (c.first + 1) % len(c.context.Nodes())
	}
	c.command, c.late = Command{Number: c.command.Number}, false
	clear(c.results)
	c.timer.Stop()
	if c.deliver(result); !c.Waiting() {
		c.store.Replace(c.command)
	}
}
