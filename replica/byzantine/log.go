package byzantine

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/internal/pieces"
)

const (
	// EntryBytesMax bounds a broadcast value, an entry, and one node's entries in a batch. A new
	// view has a batch from each node of a quorum, and has to fit in a message.
	EntryBytesMax = 64 << 10
	// pendingMax bounds the requests of one node that are not applied: 16 MiB at most.
	pendingMax = 256
)

// Config configures a Log. The first four fields are required. The constructor already calls
// Restore and Apply, with the stored log.
type Config struct {
	Keys Keys
	// Apply receives the entries in order, from index 1 on. It must not change the data, which
	// may come from a liar.
	Apply func(index uint64, data []byte)
	// Snapshot returns the result of all applied entries. It must be the same bytes on all
	// nodes. If they exceed a message of package live, they travel in pieces, up to 1 GiB.
	Snapshot func() []byte
	// Restore continues from the result of Snapshot on any node. It must not change the bytes.
	Restore func(state []byte)

	// Heartbeat is the pause between two repetitions of lost messages; default 50 ms. A leader
	// has 8 of them for a request. Each view without a decision doubles that, up to 512.
	Heartbeat time.Duration
	// CheckpointSlots is the number of batches between checkpoints, alike on all nodes; default 64.
	CheckpointSlots int

	// Epoch is the epoch that the node trusts, unless it has stored a later one; default the first,
	// with Context.Nodes. A newcomer needs one from just before its replacement, or later. Take it
	// from the Status of a member that you trust, or compare those of f+1 members.
	Epoch *Epoch
	// OnEpoch, if it is set, is called when the node has the state of a new epoch, and by the
	// constructor for a stored one. It is not called for epoch 0, and a node may skip epochs.
	OnEpoch func(Epoch)
}

// Log puts entries in one order. The leader of a view proposes one batch at a time, for the next
// slot. If a request waits too long, the next node leads.
//
// It assumes that signatures cannot be forged, and that honest nodes keep their disks; all may
// restart at once. For progress, messages between honest nodes must in the end arrive in time.
//
// It guarantees that honest nodes apply the same entries at the same indexes. The entries of an
// honest node are applied once and in its order, also if a leader tries to leave them out.
//
// A member that has lost its disk or its key can be replaced; see Approve.
//
// It keeps two snapshots, the batches of two checkpoints, SealsMax seals, and for each member 256
// requests, a report and the latest vote of each kind. A node that is behind also keeps up to
// 1 GiB from each member that sends it a snapshot, and a second copy of the one snapshot that it is
// joining or checking.
type Log struct {
	context       *replica.Context
	config        Config
	counter       Counter // nil without one
	self          replica.ID
	epoch         Epoch
	seals         []Seal       // the latest ones, up to that of epoch
	ending        *ending      // from the last slot of the epoch until its seal
	nodes         []replica.ID // the members of epoch
	senders       []replica.ID // of requests: nodes and assembly
	liars, quorum int
	peers         map[replica.ID]*peer // of senders and this node
	send          func(replica.ID, message)
	pieces        *pieces.Link[snapshotHead]
	durable       *replica.Link[statement] // to this node; see say
	ticker, flush *replica.Timer

	promises     promises
	promiseStore *replica.Store[promises]
	offered      proposal // the latest valid one
	change       viewChange

	store     *replica.Store[message]
	stable    snapshot
	candidate *snapshot   // the next checkpoint, until it is stable
	decisions []decision  // after stable
	last      certificate // the commits of the last applied slot
	index     uint64
}

// promises is the state on which a node's votes rest.
type promises struct {
	View     certificate
	Accepted proposal
	Prepared proposal // only without a Counter
	Approval *approval
}

type peer struct {
	votes   map[kind]vote
	next    uint64 // number of its first request that is not applied
	pending map[uint64]request
	waited  int  // heartbeats for which that request is known in this view
	helped  bool // in this heartbeat
	pause   int  // heartbeats until it may get another snapshot
	serves  bool // it has reported that it has the state of this epoch
}

// NewLog returns a log for n > 3f nodes, with two rounds of votes for a batch (after Castro and
// Liskov, "Practical Byzantine fault tolerance", 1999).
func NewLog(c *replica.Context, config Config) *Log {
	return new(Log).start(c, config)
}

// NewTrusted returns a log for n > 2f nodes that each have a Counter, with one round of votes
// (after Veronese and others, "Efficient Byzantine fault tolerance", 2013). Positions are the
// values of the counter, as in Behl and others, "Hybrids on steroids", 2017.
func NewTrusted(c *replica.Context, counter Counter, config Config) *Log {
	c.Check(counter != nil, "the Counter is nil: pass one, or use NewLog")
	return (&Log{counter: counter}).start(c, config)
}

func (l *Log) start(c *replica.Context, config Config) *Log {
	c.Check(config.Keys != nil && config.Apply != nil && config.Snapshot != nil && config.Restore != nil,
		"the Config is incomplete: set Keys, Apply, Snapshot and Restore")
	c.Check(config.Heartbeat >= 0 && config.CheckpointSlots >= 0, "Heartbeat or CheckpointSlots is negative: use 0 for the default")
	c.Check(config.Keys.Verify(c.Self(), Digest{}, config.Keys.Sign(Digest{})), "the Keys do not sign for %v: check its private and public key", c.Self())
	config.Heartbeat, config.CheckpointSlots = cmp.Or(config.Heartbeat, 50*time.Millisecond), cmp.Or(config.CheckpointSlots, 64)
	config.Epoch = new(configuredEpoch(c, config.Epoch))
	l.context, l.config, l.self = c, config, c.Self()
	if config.Epoch.Number == 0 {
		l.setEpoch(*config.Epoch)
	} else {
		l.setEpoch(firstEpoch(c.Nodes())) // the stored records may be that old
	}
	l.send, l.durable = replica.NewLink(c, l.receive).Send, replica.NewLink(c.In("durable"), l.publish)
	l.pieces = pieces.New(c, pieces.Config[snapshotHead]{Wants: l.wantsSnapshot, Receive: l.receivePieces, Limited: true})
	l.ticker, l.flush = replica.NewTimer(c, l.tick), replica.NewTimer(c.In("batch"), l.lead)
	l.promiseStore = replica.NewStore(c.In("promises"), func(p promises) { l.promises = p })
	l.store = replica.NewStore(c, l.restore)
	l.trustConfiguredEpoch()
	l.declareBounds()
	l.signPending()
	l.resume()
	l.ticker.Set(config.Heartbeat)
	return l
}

func (l *Log) declareBounds() {
	c := l.context
	for i := range l.senders {
		c.Bound("requests of a member", pendingMax, func() int { return len(l.peers[l.senders[i]].pending) })
		c.Bound("votes of a member", len(kinds), func() int { return len(l.peers[l.senders[i]].votes) })
	}
	c.Bound("peers", len(l.senders)+1, func() int { return len(l.peers) })
	c.Bound("batches", 2*l.config.CheckpointSlots, func() int { return len(l.decisions) })
	c.Bound("reports", len(l.nodes), func() int { return len(l.change.handovers) })
	c.Bound("seals", SealsMax, func() int { return len(l.seals) })
}

// signPending signs the stored requests again, because the Keys may have been corrected since.
func (l *Log) signPending() {
	own := l.peers[l.self].pending
	for _, number := range slices.Sorted(maps.Keys(own)) {
		r := own[number]
		r.Signature = l.config.Keys.Sign(r.digest())
		own[number] = r
	}
}

// Propose adds an entry, at any node. The node stores it and repeats it until it is applied.
// Propose adds nothing and reports false while 256 are pending, above EntryBytesMax, or unless the
// node is a serving member.
func (l *Log) Propose(data []byte) bool {
	p := l.peers[l.self]
	if !l.serving() || len(p.pending) == pendingMax || len(data) > EntryBytesMax {
		return false
	}
	r := request{Node: l.self, Number: p.next + uint64(len(p.pending)), Data: bytes.Clone(data)}
	r.Signature = l.config.Keys.Sign(r.digest())
	m := message{Requests: []request{r}}
	l.store.Append(m)
	l.enqueue(m.Requests)
	l.broadcast(m)
	return true
}

// View returns the number of this node's view. The first is 0, and that of epoch e is e<<40.
func (l *Log) View() uint64 { return l.promises.View.view() }

// Leader returns the leader of this node's view.
func (l *Log) Leader() replica.ID { return l.leaderOf(l.View()) }

func (l *Log) tell(to replica.ID, m message) {
	m.Epoch = l.epoch.Number
	l.send(to, m)
}

func (l *Log) broadcast(m message) {
	for _, id := range l.nodes {
		l.tell(id, m)
	}
}

func (l *Log) receive(from replica.ID, m message) {
	if !l.epoch.has(from) {
		return
	}
	if !l.dispatch(from, m) {
		l.context.Accuse(from, "its message has a wrong signature, or breaks the protocol")
	}
	l.advance()
}

// dispatch and the functions that it calls report false for a message that no honest node sends.
// They drop stale messages without a check.
func (l *Log) dispatch(from replica.ID, m message) bool {
	switch {
	case len(m.Seals) > 0:
		return l.receiveSeals(m.Seals, m.Snapshot)
	case m.Status != nil && m.Epoch < l.epoch.Number:
		l.bringAlong(from, m.Epoch)
		return true
	case m.Epoch != l.epoch.Number || !l.epoch.has(l.self):
		return true
	case m.Snapshot != nil:
		return l.receiveSnapshot(*m.Snapshot)
	case !l.hasState():
		return true
	case m.Status != nil:
		return l.receiveStatus(from, *m.Status)
	case m.Vote != nil:
		return m.Vote.Node == from && l.receiveVote(*m.Vote)
	case m.Proposal != nil:
		return l.receiveProposal(*m.Proposal)
	case m.Handover != nil:
		return l.receiveHandover(*m.Handover)
	case len(m.NewView) > 0:
		return l.receiveNewView(from, m.NewView)
	case m.Decision != nil:
		return l.receiveDecision(*m.Decision)
	case l.validBatch(m.Requests):
		l.enqueue(m.Requests)
		return true
	}
	return false
}

func (l *Log) enqueue(requests []request) {
	for _, r := range requests {
		if p := l.peers[r.Node]; r.Number >= p.next && r.Number < p.next+pendingMax {
			p.pending[r.Number] = r
		}
	}
}

// batch returns the next requests of the nodes that have waited for some heartbeats.
func (l *Log) batch(waited int) (batch []request) {
	for _, id := range l.senders {
		p, size := l.peers[id], 0
		for r, ok := p.pending[p.next]; ok && p.waited >= waited; r, ok = p.pending[r.Number+1] {
			if size += len(r.Data); size > EntryBytesMax {
				break
			}
			batch = append(batch, r)
		}
	}
	return batch
}
