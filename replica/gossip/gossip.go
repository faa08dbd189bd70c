// Package gossip keeps copies of a value of package crdt alike, without a leader or a majority.
//
// Assumes: a message that is sent often enough arrives, at least by way of other nodes. Nodes
// may crash and restart, but keep their disks and do not lie. The value stays below 16 MiB.
//
// Guarantees:
//
//  1. Update works at once, also on a node that is cut off.
//  2. When the updates end, all nodes that stay up get the same value. It includes each update
//     that became durable on one of them.
//  3. Nodes with the same value exchange only digests, one for each node and period.
//
// Bounds: the value; records of twice its size, and 256 bytes more. Each change encodes the
// whole value once.
package gossip

import (
	"crypto/sha256"
	"encoding/binary"
	"time"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/internal/pieces"
)

const (
	// valueBytesMax leaves a whole value room in a message of package live.
	valueBytesMax = 16 << 20
	// spareBytes keep a small value from being written anew with each change.
	spareBytes = 256
)

// Value is the same constraint as crdt.Value.
type Value[T any] interface {
	*T
	Merge(other *T)
	Bytes() []byte
	UnmarshalBinary([]byte) error
}

// message has a digest, which asks for the value if that differs, or else a value or a delta.
type message struct{ Digest, Value []byte }

// Gossip sends each delta to all nodes once. To repair losses, it compares digests with one peer
// in each period, and with all in turn.
type Gossip[T any, P Value[T]] struct {
	context     *replica.Context
	link        *replica.Link[message]
	pieces      *pieces.Link[[sha256.Size]byte] // the head is the digest
	store       *replica.Store[[]byte]
	timer       *replica.Timer
	changed     func(P)
	period      time.Duration
	value       P
	encoded     []byte
	digest      [sha256.Size]byte
	storedBytes int
	peer        int // index of the last one
}

// New returns a node's copy, which is the zero value or the stored one. It calls changed after
// each change, which must neither keep nor change the value.
func New[T any, P Value[T]](c *replica.Context, period time.Duration, changed func(P)) *Gossip[T, P] {
	c.Check(period > 0, "the period is %v: want a positive time", period)
	g := &Gossip[T, P]{context: c, changed: changed, period: period, value: new(T), peer: int(c.Self())}
	g.link, g.timer = replica.NewLink(c, g.receive), replica.NewTimer(c, g.tick)
	g.pieces = pieces.New(c, pieces.Config[[sha256.Size]byte]{
		Wants:   func(_ replica.ID, digest [sha256.Size]byte, _ uint64) bool { return digest != g.digest },
		Receive: func(from replica.ID, _ [sha256.Size]byte, value []byte) { g.receive(from, message{Value: value}) },
	})
	g.store = replica.NewStore(c, func(delta []byte) {
		err := g.merge(delta)
		c.Check(err == nil, "cannot read the stored value: %v", err)
		g.storedBytes += len(delta)
	})
	g.encode()
	c.Bound("bytes of the value", valueBytesMax, func() int { return len(g.encoded) })
	c.Bound("spare bytes in records", spareBytes, func() int { return g.storedBytes - 2*len(g.encoded) })
	g.timer.Set(period)
	return g
}

// Value returns this node's copy. The caller must not change it.
func (g *Gossip[T, P]) Value() P { return g.value }

// Update calls change, which changes the value and returns the delta. The node's ID can serve as
// its crdt.Replica, because no delta leaves before it is durable.
func (g *Gossip[T, P]) Update(change func(P) (delta P)) {
	delta := change(g.value).Bytes()
	g.keep(delta)
	for _, id := range g.context.Nodes() {
		if id != g.context.Self() {
			g.link.Send(id, message{Value: delta})
		}
	}
}

func (g *Gossip[T, P]) tick() {
	g.pieces.Tick()
	nodes, digest := g.context.Nodes(), g.digest
	if g.peer = (g.peer + 1) % len(nodes); nodes[g.peer] == g.context.Self() {
		g.peer = (g.peer + 1) % len(nodes)
	}
	g.link.Send(nodes[g.peer], message{Digest: digest[:]})
	g.timer.Set(g.period)
}

func (g *Gossip[T, P]) receive(from replica.ID, m message) {
	if m.Digest != nil {
		if string(m.Digest) != string(g.digest[:]) {
			g.sendValue(from)
		}
		return
	}
	if err := g.merge(m.Value); err != nil {
		g.context.Accuse(from, "malformed value: "+err.Error())
		return
	}
	g.keep(m.Value)
}

// sendValue answers a peer whose value differs. Live nodes do not check valueBytesMax, and a peer
// that is behind must not stop this one.
func (g *Gossip[T, P]) sendValue(to replica.ID) {
	if g.pieces.Sending(to) {
		return
	}
	if m := (message{Value: g.encoded}); g.pieces.Fits(m, g.encoded) {
		g.link.Send(to, m)
		return
	}
	name := pieces.Name{Term: binary.BigEndian.Uint64(g.digest[:]), Index: binary.BigEndian.Uint64(g.digest[8:])}
	g.pieces.Send(to, name, g.digest, g.encoded)
}

func (g *Gossip[T, P]) merge(encoded []byte) error {
	other := P(new(T))
	err := other.UnmarshalBinary(encoded)
	if err == nil {
		g.value.Merge(other)
	}
	return err
}

func (g *Gossip[T, P]) encode() {
	g.encoded = g.value.Bytes()
	g.digest = sha256.Sum256(g.encoded)
}

// keep stores a merged delta, if it has changed the value.
func (g *Gossip[T, P]) keep(delta []byte) {
	before := g.digest
	if g.encode(); g.digest == before {
		return
	}
	if g.storedBytes += len(delta); g.storedBytes > 2*len(g.encoded)+spareBytes {
		g.storedBytes = len(g.encoded)
		g.store.Replace(g.encoded)
	} else {
		g.store.Append(delta)
	}
	g.changed(g.value)
}
