// Package pieces carries a snapshot that exceeds a message from one node of a log to another.
//
// The sender offers the snapshot, and sends a window of pieces beyond those that the receiver has
// confirmed. If a tick passes without progress, it repeats the offer. The answer shows which
// pieces were lost, so a link that is merely slow gets none of them twice.
//
// Invariants:
//
//  1. The receiver gets the bytes of one snapshot of one sender, whole or not at all.
//  2. A transfer keeps its snapshot, also if the sender takes newer ones.
//  3. A receiver allocates only for bytes that have arrived, of one wanted snapshot for each sender.
//  4. Both ends forget a transfer whose other end is silent.
//  5. A limited transfer has a bounded rate, total and duration, even if its receiver lies.
//
// It stores nothing, so a transfer begins again after a restart. It has a link of its own, whose
// messages a node of release 0.8.0 or earlier drops.
package pieces

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/codec"
)

const (
	// messageBytesMax is live.MessageBytesMax. Components do not import their runtime.
	messageBytesMax = 64 << 20
	// pieceBytes and window put 4 MiB on the way: an eighth of what package live queues for a peer.
	pieceBytes = 256 << 10
	window     = 16

	// offerTicks is the time for the first answer. An older release never gives one.
	offerTicks = 20
	// silentTicks is the silence that ends a transfer later on. A node with a large state
	// stands still for seconds while it takes a snapshot.
	silentTicks = 200

	// repeatsMax times its pieces is the total of a limited transfer. It is enough for a link that
	// loses a third of its messages, and for a restart of the receiver. The next transfer of
	// the same snapshot continues with the pieces that the receiver has.
	repeatsMax = 8
)

// Name tells the snapshots of one sender apart, also across its restarts. Equal names must
// mean equal bytes.
type Name struct{ Term, Index uint64 }

// Config configures a Link. H is the head of a snapshot: its message without the state.
type Config[H any] struct {
	// Wants reports whether the node needs a snapshot. It is asked again at each tick of the transfer.
	Wants func(from replica.ID, head H, size uint64) bool
	// Receive gets a snapshot that has arrived.
	Receive func(from replica.ID, head H, state []byte)
	// Limited is for receivers that may lie. A transfer then sends one window in a tick at most,
	// and ends when it has sent each piece about eight times.
	Limited bool
}

// Link sends and receives snapshots in pieces.
type Link[H any] struct {
	// MessageBytesMax and PieceBytes must be alike on all nodes. Only tests change them.
	MessageBytesMax int
	PieceBytes      uint64

	config   Config[H]
	link     *replica.Link[packet[H]]
	outgoing map[replica.ID]*outgoing[H]
	incoming map[replica.ID]*incoming[H]
}

// packet has one of Offer, Piece and Receipt.
type packet[H any] struct {
	Name    Name
	Offer   *offer[H]
	Piece   *piece
	Receipt *receipt
}

type offer[H any] struct {
	Head H
	Size uint64
	Sent uint64 // pieces before this offer, with repeated ones
}

type piece struct {
	Number uint64 // from 0
	Data   []byte
}

// receipt answers an offer or a piece.
type receipt struct {
	Next    uint64  // the first piece that is missing
	Sent    *uint64 // of the offer, if it answers one
	Refused bool
}

// String returns the packet for a trace.
func (p packet[H]) String() string {
	switch {
	case p.Offer != nil:
		return fmt.Sprintf("Offer{index:%d bytes:%d}", p.Name.Index, p.Offer.Size)
	case p.Piece != nil:
		return fmt.Sprintf("Piece{index:%d number:%d}", p.Name.Index, p.Piece.Number)
	case p.Receipt != nil:
		return fmt.Sprintf("Receipt{index:%d next:%d refused:%t}", p.Name.Index, p.Receipt.Next, p.Receipt.Refused)
	}
	return "Empty"
}

type outgoing[H any] struct {
	name  Name
	head  H
	state []byte

	confirmed uint64 // number of the first piece without a receipt
	next      uint64 // number of the next piece to send
	sent      uint64 // pieces so far, with repeated ones
	advanced  bool   // since the last tick
	asking    bool   // an offer waits for its answer
	ticksLeft int

	// Only a limited transfer uses these.
	credit    int  // pieces that may leave before the next tick
	throttled bool // pieces wait for credit
}

type incoming[H any] struct {
	name Name
	head H
	size uint64

	pieces    map[uint64][]byte // by number
	next      uint64            // the first piece that is missing
	ticksLeft int
}

// New returns a link below the place of a log. The log calls Tick at each heartbeat.
func New[H any](c *replica.Context, config Config[H]) *Link[H] {
	l := &Link[H]{
		MessageBytesMax: messageBytesMax,
		PieceBytes:      pieceBytes,
		config:          config,
		outgoing:        map[replica.ID]*outgoing[H]{},
		incoming:        map[replica.ID]*incoming[H]{},
	}
	l.link = replica.NewLink(c.In("snapshot-pieces"), l.receive)
	return l
}

// Fits reports whether a message with a state can travel whole. The answer is exact, because an
// older release takes only whole snapshots.
func (l *Link[H]) Fits(message any, state []byte) bool {
	if len(state) > l.MessageBytesMax {
		return false
	}
	encoded, _ := codec.Append(nil, message) // the runtime reports a message without an encoding
	return len(encoded) <= l.MessageBytesMax
}

// Send begins a transfer, in place of an earlier one to that node. The state must not change.
func (l *Link[H]) Send(to replica.ID, name Name, head H, state []byte) {
	out := &outgoing[H]{name: name, head: head, state: state, ticksLeft: offerTicks}
	l.outgoing[to] = out
	l.offer(to, out)
}

// Sending reports whether a transfer to a node has not ended. It ends when the node has the
// snapshot, refuses it, stays silent, or has used up a limited transfer.
func (l *Link[H]) Sending(to replica.ID) bool { return l.outgoing[to] != nil }

// Cancel ends the transfer to a node.
func (l *Link[H]) Cancel(to replica.ID) { delete(l.outgoing, to) }

// Tick continues the throttled transfers, asks after those that stand still, and forgets the abandoned ones.
func (l *Link[H]) Tick() {
	for _, to := range slices.Sorted(maps.Keys(l.outgoing)) {
		out := l.outgoing[to]
		out.ticksLeft--
		out.credit = window
		switch {
		case out.ticksLeft == 0:
			l.Cancel(to)
		case out.throttled:
			l.sendPieces(to, out)
		case !out.advanced:
			l.offer(to, out)
		}
		out.advanced = false
	}

	for _, from := range slices.Sorted(maps.Keys(l.incoming)) {
		in := l.incoming[from]
		in.ticksLeft--
		if in.ticksLeft == 0 || !l.config.Wants(from, in.head, in.size) {
			delete(l.incoming, from)
		}
	}
}

func (l *Link[H]) receive(from replica.ID, p packet[H]) {
	switch {
	case p.Offer != nil:
		l.receiveOffer(from, p.Name, *p.Offer)
	case p.Piece != nil:
		l.receivePiece(from, p.Name, *p.Piece)
	case p.Receipt != nil:
		l.receiveReceipt(from, p.Name, *p.Receipt)
	}
}

// count returns the number of pieces of a state. An empty one has one piece, which ends its transfer.
func (l *Link[H]) count(size uint64) uint64 { return (max(size, 1)-1)/l.PieceBytes + 1 }

// offer waits for the disk. Otherwise a crash could take the snapshot back, and its name could go
// to other bytes.
func (l *Link[H]) offer(to replica.ID, out *outgoing[H]) {
	out.asking = true
	l.link.Send(to, packet[H]{Name: out.name, Offer: &offer[H]{out.head, uint64(len(out.state)), out.sent}})
}

func (l *Link[H]) receiveReceipt(from replica.ID, name Name, r receipt) {
	out := l.outgoing[from]
	if out == nil || out.name != name {
		return
	}
	if r.Refused || r.Next >= l.count(uint64(len(out.state))) {
		l.Cancel(from)
		return
	}

	switch {
	case out.asking && r.Sent != nil && *r.Sent == out.sent:
		// The offer has followed all pieces, so the missing ones are lost. After a restart of
		// the receiver, confirmed ones are among them.
		out.asking = false
		out.confirmed, out.next = r.Next, r.Next
	case r.Next > out.confirmed:
		out.advanced = true
		out.confirmed, out.next = r.Next, max(out.next, r.Next)
	default:
		// A receipt without news counts as silence. It could otherwise keep the snapshot for ever.
		return
	}
	out.ticksLeft = silentTicks
	l.sendPieces(from, out)
}

// sendPieces fills the window, as far as the limits allow.
func (l *Link[H]) sendPieces(to replica.ID, out *outgoing[H]) {
	size := uint64(len(out.state))
	count := l.count(size)

	out.throttled = false
	for ; out.next < min(out.confirmed+window, count); out.next++ {
		if l.config.Limited {
			if out.sent == repeatsMax*(count+window) {
				l.Cancel(to)
				return
			}
			if out.credit == 0 {
				out.throttled = true
				return
			}
			out.credit--
		}

		start := out.next * l.PieceBytes
		out.sent++
		l.link.SendNow(to, packet[H]{Name: out.name, Piece: &piece{out.next, out.state[start:min(start+l.PieceBytes, size)]}})
	}
}

func (l *Link[H]) receiveOffer(from replica.ID, name Name, o offer[H]) {
	in := l.incoming[from]
	if in == nil || in.name != name {
		if !l.config.Wants(from, o.Head, o.Size) {
			l.link.SendNow(from, packet[H]{Name: name, Receipt: &receipt{Refused: true}})
			return
		}
		in = &incoming[H]{name: name, head: o.Head, size: o.Size, pieces: map[uint64][]byte{}}
		l.incoming[from] = in
	}
	in.ticksLeft = silentTicks
	l.link.SendNow(from, packet[H]{Name: name, Receipt: &receipt{Next: in.next, Sent: &o.Sent}})
}

func (l *Link[H]) receivePiece(from replica.ID, name Name, p piece) {
	in := l.incoming[from]
	if in == nil || in.name != name {
		return
	}
	expected := p.Number >= in.next && p.Number < min(in.next+window, l.count(in.size))
	if !expected || uint64(len(p.Data)) != min(l.PieceBytes, in.size-p.Number*l.PieceBytes) {
		return
	}

	in.ticksLeft = silentTicks
	in.pieces[p.Number] = p.Data
	for _, has := in.pieces[in.next]; has; _, has = in.pieces[in.next] {
		in.next++
	}
	l.link.SendNow(from, packet[H]{Name: name, Receipt: &receipt{Next: in.next}})
	if in.next < l.count(in.size) {
		return
	}

	ordered := make([][]byte, in.next)
	for number := range in.next {
		ordered[number] = in.pieces[number]
	}
	delete(l.incoming, from)
	l.config.Receive(from, in.head, bytes.Join(ordered, nil))
}
