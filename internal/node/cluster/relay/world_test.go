package relay

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/cluster/wire"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/seedtest"
)

// Goal: while log groups move, nodes end and connections break, each request has one effect and
// one reply, which is that of the effect, and each message arrives once. At rest, nothing is
// left in a relay. Method: random schedules of four relays, a network that loses what is under
// way, and log groups that process one command at a time (partition_test.go).

const (
	worldPartitions = 4
	worldGroups     = 3
	worldNodes      = 4
)

// world is a cluster that random choices step.
type world struct {
	*seedtest.T
	now      msg.Time
	names    byte
	counter  uint64 // of invocations and messages
	nodes    []*node
	links    map[[2]byte]*link // newest of each pair of nodes
	stored   [worldGroups]stored
	asks     []*ask // that wait for a reply
	refused  []*ask // whose reply says that there is no effect
	effects  map[msg.InvocationID]msg.Index
	received map[msg.MessageID]bool
	shown    [worldPartitions]msg.Index // newest state in a reply
	prompt   bool                       // groups process requests before command returns
	replies  map[string]int             // by code
}

// node is a process with a relay.
type node struct {
	*world
	id       host.NodeID
	relay    *Relay
	lease    bool
	buried   bool // it has no lease any more, and others may own its groups
	links    map[host.NodeID]*link
	openings []*opening // also those that are closed
	waiters  [2]*waiter
}

// link is a connection between two nodes.
type link struct {
	frames  map[host.NodeID][][]byte // by receiver
	dropped map[host.NodeID]bool     // by receiver: messages are dropped until Resend
	broken  bool
}

// ask is a request of a caller.
type ask struct {
	*waiter
	partition msg.Partition
	request   msg.Request
	shown     msg.Index // at the beginning
	left      bool      // during another reply: this one may be on its way
}

// waiter waits for the replies to many requests.
type waiter struct {
	node *node
	asks map[msg.InvocationID]*ask
}

var _ msg.Waiter = (*waiter)(nil)

func newWorld(t *seedtest.T) *world {
	w := &world{T: t, now: msg.Time(time.Hour), links: map[[2]byte]*link{}, effects: map[msg.InvocationID]msg.Index{},
		received: map[msg.MessageID]bool{}, replies: map[string]int{}}
	for range worldNodes {
		w.join()
	}
	return w
}

// choose returns a random number below n.
func (w *world) choose(n int) int { return seedtest.In(w.T, 0, n-1) }

func (w *world) join() {
	w.names++
	n := &node{world: w, id: host.NodeID{w.names}, lease: true, links: map[host.NodeID]*link{}}
	for i := range n.waiters {
		n.waiters[i] = &waiter{n, map[msg.InvocationID]*ask{}}
	}
	n.relay = New(Config{
		Partitions: worldPartitions, Groups: worldGroups,
		Send:    n.send,
		Admit:   func(*msg.Request) *msg.Error { return nil },
		Changes: func(r *msg.Request) bool { return r.Operation == msg.OperationCall },
		Lease:   func() bool { return n.lease },
		Now:     func() msg.Time { return w.now },
	})
	w.nodes = append(w.nodes, n)
}

// end ends the process of a node. Its callers are gone.
func (n *node) end() {
	for _, l := range n.links {
		l.broken = true
	}
	for pair, l := range n.world.links {
		l.broken = l.broken || pair[0] == n.id[0] || pair[1] == n.id[0]
	}
	for g := range n.stored {
		if n.stored[g].owner == n {
			n.stored[g].owner = nil
		}
	}
	n.nodes = slices.DeleteFunc(n.nodes, func(other *node) bool { return other == n })
	n.asks = slices.DeleteFunc(n.asks, func(a *ask) bool { return a.node == n })
}

func (n *node) send(to host.NodeID, f *wire.Frame) bool {
	l := n.links[to]
	if l == nil || l.broken {
		return false
	}
	if f.Kind == wire.KindDeliver && (l.dropped[to] || n.choose(32) == 0) {
		l.dropped[to] = true
		return true
	}
	l.frames[to] = append(l.frames[to], wire.Append(nil, f))
	return true
}

// dial connects two nodes if they have no connection, and none of them is buried. Each of them
// notices that later.
func (w *world) dial(a, b *node) {
	pair := [2]byte{min(a.id[0], b.id[0]), max(a.id[0], b.id[0])}
	if l := w.links[pair]; (l == nil || l.broken) && !a.buried && !b.buried {
		w.links[pair] = &link{frames: map[host.NodeID][][]byte{}, dropped: map[host.NodeID]bool{}}
	}
}

// receive continues a node's end of its connection to another one, and reports whether there
// was something to do.
func (n *node) receive(peer *node) bool {
	l := n.links[peer.id]
	if l == nil {
		newest := n.world.links[[2]byte{min(n.id[0], peer.id[0]), max(n.id[0], peer.id[0])}]
		if newest == nil || newest.broken {
			return false
		}
		n.links[peer.id] = newest
		n.Logf("node %v is connected to %v", n.id, peer.id)
		n.relay.Connected(peer.id)
		return true
	}
	if l.dropped[peer.id] {
		l.dropped[peer.id] = false
		n.relay.Resend(peer.id)
	}
	if len(l.frames[n.id]) == 0 {
		return n.notice(peer.id, l)
	}
	f, err := wire.Decode(l.frames[n.id][0])
	if err != nil {
		n.Fatal(err)
	}
	l.frames[n.id] = l.frames[n.id][1:]
	n.Logf("node %v gets frame %d from %v: group %d, epoch %d, call %d", n.id, f.Kind, peer.id, f.Group, f.Epoch, f.Call)
	n.relay.Receive(peer.id, f)
	return true
}

// notice ends a node's end of a broken connection.
func (n *node) notice(peer host.NodeID, l *link) bool {
	if l.broken {
		delete(n.links, peer)
		n.Logf("node %v is disconnected from %v", n.id, peer)
		n.relay.Disconnected(peer)
	}
	return l.broken
}

// cut breaks the connection of a node. Each end still receives some of the frames that were
// under way.
func (n *node) cut(peer host.NodeID) {
	l := n.links[peer]
	if l == nil || l.broken {
		return
	}
	l.broken = true
	for _, end := range []host.NodeID{n.id, peer} {
		l.frames[end] = l.frames[end][:n.choose(len(l.frames[end])+1)]
	}
}

// ask sends a request.
func (f *waiter) ask() {
	n := f.node
	n.counter++
	a := &ask{waiter: f, partition: msg.Partition(n.choose(worldPartitions))}
	a.request = msg.Request{Invocation: msg.NewInvocationID(a.partition, 1, n.counter),
		Operation: []msg.Operation{msg.OperationCall, msg.OperationCall, msg.OperationCall, msg.OperationPeek, msg.OperationResult}[n.choose(5)]}
	if n.choose(8) == 0 {
		a.request.Identity.IdempotencyKey = a.request.Invocation.String()
	}
	a.shown = n.shown[a.partition]
	f.asks[a.request.Invocation] = a
	n.asks = append(n.asks, a)
	n.Logf("node %v asks partition %d for %d as %v", n.id, a.partition, a.request.Operation, a.request.Invocation)
	request := a.request
	n.relay.Command(a.partition, msg.Command{Kind: msg.CommandRequest, Request: &request, Waiter: f})
}

// leave stops waiting for a reply.
func (a *ask) leave() {
	a.forget()
	a.node.Logf("node %v leaves %v", a.node.id, a.request.Invocation)
	a.node.relay.Command(a.partition, msg.Command{
		Kind: msg.CommandLeave, Request: &msg.Request{Invocation: a.request.Invocation}, Waiter: a.waiter})
}

func (a *ask) forget() {
	delete(a.waiter.asks, a.request.Invocation)
	a.node.asks = slices.DeleteFunc(a.node.asks, func(other *ask) bool { return other == a })
}

// Answer implements msg.Waiter. Now and then it sends another request at once, or stops waiting
// for another reply.
func (f *waiter) Answer(r msg.Reply) {
	a := f.asks[r.Invocation]
	if a == nil {
		f.node.Fatalf("a reply to %v, which has one already, or whose caller has left", r.Invocation)
	}
	a.forget()
	if a.left {
		return
	}
	f.node.Logf("node %v gets the reply to %v: version %d, error %v", f.node.id, r.Invocation, r.Version, r.Err)
	a.check(&r)
	switch f.node.choose(16) {
	case 0:
		f.ask()
	case 1:
		if len(f.node.asks) > 0 {
			other := f.node.asks[f.node.choose(len(f.node.asks))]
			other.leave()
			other.left, other.waiter.asks[other.request.Invocation] = true, other
		}
	}
}

// check compares a reply with the effect of its request.
func (a *ask) check(r *msg.Reply) {
	w, effect := a.node.world, a.node.effects[r.Invocation]
	switch {
	case r.Err == nil && a.request.Operation == msg.OperationCall:
		if effect == 0 || effect != r.Version {
			w.Fatalf("the reply to %v has version %d, its effect %d", r.Invocation, r.Version, effect)
		}
		w.replies["done"]++
	case r.Err == nil:
		if r.Version < a.shown {
			w.Fatalf("a read shows version %d of partition %d, an earlier reply %d", r.Version, a.partition, a.shown)
		}
		w.replies["read"]++
	case r.Err.Code == msg.CodeResourceExhausted, strings.Contains(r.Err.Message, notSent):
		w.refused = append(w.refused, a)
		w.replies[r.Err.Code]++
	case r.Err.Code == msg.CodeUnavailable && strings.Contains(r.Err.Message, "may have been processed"):
		w.replies["unknown"]++
	default:
		w.Fatalf("got the error %v", r.Err)
	}
	w.shown[a.partition] = max(w.shown[a.partition], r.Version)
}

// notSent is in the errors of requests that have certainly no effect.
const notSent = "the request was not sent"

// step does one random thing.
func (w *world) step() {
	n := w.nodes[w.choose(len(w.nodes))]
	peer := w.nodes[w.choose(len(w.nodes))]
	switch choice := w.choose(64); {
	case choice < 10:
		n.waiters[w.choose(2)].ask()
	case choice < 12 && len(w.asks) > 0:
		w.asks[w.choose(len(w.asks))].leave()
	case choice < 30 && n != peer:
		w.dial(n, peer)
		for range w.choose(4) + 1 {
			n.receive(peer)
		}
	case choice < 32 && n != peer:
		n.cut(peer.id)
	case choice < 33 && n != peer && n.links[peer.id] != nil:
		n.notice(peer.id, n.links[peer.id])
	case choice < 56 && len(n.openings) > 0:
		n.openings[w.choose(len(n.openings))].step()
	case choice < 62:
		w.move(n, uint16(w.choose(worldGroups)))
	case choice < 63:
		w.changeLease(n)
	default:
		w.pass()
	}
}

// move closes a log group that has an owner, and otherwise opens it at a node.
func (w *world) move(n *node, group uint16) {
	switch owner := w.stored[group].owner; {
	case owner == nil || owner.buried:
		if !n.buried {
			n.open(group)
		}
	case w.choose(2) == 0:
		owner.openings[len(owner.openings)-1-slices.IndexFunc(backwards(owner.openings), func(o *opening) bool { return o.group == group })].stop()
	}
}

func backwards(list []*opening) []*opening {
	list = slices.Clone(list)
	slices.Reverse(list)
	return list
}

// changeLease ends or extends the lease of a node. The others may take over the groups of a node
// whose lease has ended; its process ends some time later.
func (w *world) changeLease(n *node) {
	switch {
	case n.buried:
		n.end()
		w.join()
	case n.lease:
		n.lease = false
	case w.choose(2) == 0:
		n.buried = true
		for _, peer := range w.nodes {
			n.cut(peer.id)
		}
	default:
		n.lease = true
		n.relay.Confirm()
	}
}

// pass lets time pass. In minutes, all commands and frames that are under way are processed.
func (w *world) pass() {
	w.prompt = w.choose(2) == 0
	passed := []time.Duration{time.Second, 10 * time.Second, 31 * time.Second, 6 * time.Minute}[w.choose(4)]
	for passed > time.Minute && w.work() {
	}
	w.now += msg.Time(passed)
	for _, n := range slices.Clone(w.nodes) {
		n.relay.Expire()
	}
}

// settle ends all disturbances, and continues until there is nothing to do: first without the log
// groups that have no owner, then with all.
func (w *world) settle() {
	w.prompt = false
	for _, n := range slices.Clone(w.nodes) {
		if n.buried {
			n.end()
		}
	}
	if len(w.nodes) == 0 {
		w.join()
	}
	for _, n := range w.nodes {
		n.lease = true
		n.relay.Confirm()
	}
	w.rest()
	for g := range w.stored {
		if w.stored[g].owner == nil {
			w.nodes[w.choose(len(w.nodes))].open(uint16(g))
		}
	}
	w.rest()
}

// rest continues until there is nothing to do. Then all nodes know the owners of all groups.
func (w *world) rest() {
	for rounds := 0; w.continues(); rounds++ {
		if rounds > 10_000 {
			w.Fatal("the cluster does not come to rest")
		}
	}
	for _, n := range w.nodes {
		for g := range w.stored {
			t, owner := n.relay.groups[g].current(), w.stored[g].owner
			if (t == nil) != (owner == nil) || t != nil && t.epoch != w.stored[g].epoch {
				w.Errorf("node %v has the route %+v for group %d, whose epoch is %d", n.id, t, g, w.stored[g].epoch)
			}
		}
	}
}

// continues connects all nodes and lets them work. It reports whether something happened.
func (w *world) continues() (busy bool) {
	for _, n := range w.nodes {
		for _, peer := range w.nodes {
			if n != peer {
				w.dial(n, peer)
			}
		}
	}
	for _, a := range slices.Clone(w.asks) {
		if a.request.Operation == msg.OperationResult {
			a.leave()
			busy = true
		}
	}
	return w.work() || busy
}

// work lets each node receive a frame of each other one, and each log group do one thing. It
// reports whether something happened.
func (w *world) work() (busy bool) {
	for _, n := range w.nodes {
		for _, peer := range w.nodes {
			busy = n != peer && n.receive(peer) || busy
		}
		for _, peer := range slices.Collect(keysOf(n.links)) {
			busy = n.notice(peer, n.links[peer]) || busy
		}
		for _, o := range slices.Clone(n.openings) {
			busy = o.step() || busy
		}
	}
	return busy
}

// checkRest checks a cluster that has come to rest.
func (w *world) checkRest() {
	for _, a := range w.asks {
		w.Errorf("operation %d of partition %d has no reply", a.request.Operation, a.partition)
	}
	for _, a := range w.refused {
		if w.effects[a.request.Invocation] != 0 {
			w.Errorf("request %v has an effect, and a reply that denies it", a.request.Invocation)
		}
	}
	for _, n := range w.nodes {
		for _, g := range n.relay.groups {
			if rest := len(g.calls) + len(g.sent); rest > 0 || g.holding {
				w.Errorf("%d entries are left in the relay of node %v", rest, n.id)
			}
		}
	}
	w.checkMessages()
}

func TestEachRequestHasOneEffectAndOneReplyWhileGroupsMove(t *testing.T) {
	total := map[string]int{}
	seedtest.Check(t, func(t *seedtest.T) {
		w := newWorld(t)
		for range fulltest.Count(300, 1000) {
			w.step()
		}
		w.settle()
		w.checkRest()
		for code, count := range w.replies {
			total[code] += count
		}
	})
	for _, code := range []string{"done", "read", "unknown", msg.CodeResourceExhausted, msg.CodeUnavailable} {
		if total[code] == 0 {
			t.Errorf("no reply of the kind %s in %v: the test does not reach all cases", code, total)
		}
	}
}
