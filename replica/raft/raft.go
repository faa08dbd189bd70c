package raft

import (
	"cmp"
	"fmt"
	"time"

	etcd "go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/internal/pieces"
)

const (
	// EntryBytesMax is the size of the largest entry: half of the largest message of package live.
	EntryBytesMax = 32 << 20
	// uncommittedBytesMax limits the entries that a leader without a majority collects.
	uncommittedBytesMax = 2 * EntryBytesMax
	// waitingMax limits waiting proposals, and waiting reads. It is far above one batch of inputs.
	waitingMax = 1 << 16
	// messageBytes limits the entries in one message, so that heartbeats are not delayed for long.
	messageBytes = 1 << 20
	// inflightMax and inflightBytesMax limit the unanswered messages to one follower.
	inflightMax      = 256
	inflightBytesMax = 8 << 20
)

// Config configures a Log. Apply, Snapshot and Restore are required. New may call Restore, but no
// other function.
type Config struct {
	// Apply receives the committed entries in order; their indexes have gaps. After a restart it
	// receives those after the last snapshot again. It must not change the data.
	Apply func(index uint64, data []byte)
	// Borrows says that Apply keeps no part of the data. Entries then stay inside the messages that have
	// brought them, which saves a copy.
	Borrows bool
	// Snapshot returns the state after the last applied entry. The log may keep the bytes. If they
	// exceed a message of package live, they travel in pieces.
	Snapshot func() []byte
	// Restore replaces the state with a result of Snapshot, of this node or of the leader. It must
	// not change the bytes.
	Restore func(state []byte)
	// Accept reports whether the node can restore a snapshot of the leader now. It is for large
	// state that the snapshot only names: fetch the state, and return false until it is durable.
	// The leader repeats its offer. By default, every snapshot is accepted.
	//
	// With Accept, members get the last stored snapshot, which stays in memory with the entries of two
	// intervals. Without it, a leader calls Snapshot when a member needs one, and keeps few entries.
	Accept func(from replica.ID, state []byte) bool
	// Changed is called when the leader, the term or the members have changed.
	Changed func(Status)

	// Join makes a node without data wait until the leader adds it. Otherwise the first voters
	// are Context.Nodes.
	Join bool
	// Wary guards against nodes that have lost their disks, and is always on in package live. A group then
	// begins only when all first voters run and have no entries, and it refuses nodes of other groups.
	// A node that has neither entries nor voted counts for later elections only after a leader has reached it.
	Wary bool
	// Initial identifies the state before the first entry, if nodes could differ in it. Wary nodes begin
	// a group only if all have the same.
	Initial []byte
	// InitialName is the word for Initial in Status.Waiting; default "data".
	InitialName string
	// Addresses are the addresses that the runtime knows already. Nodes that join learn those of
	// the first voters. The log passes the addresses of all other members to Context.Reach.
	Addresses map[replica.ID]string

	// Heartbeat is the time between two heartbeats; default 50 ms. An election begins after
	// 7 to 10 missing ones.
	Heartbeat time.Duration
	// SnapshotEntries and SnapshotBytes are the number and the size of entries after which the
	// log takes a snapshot; default 65,536 and 16 MiB. Each default is multiplied by the number
	// of whole 16 MiB in the last snapshot, if there are several.
	SnapshotEntries, SnapshotBytes int
}

func (c Config) withDefaults() Config {
	c.Heartbeat = cmp.Or(c.Heartbeat, 50*time.Millisecond)
	c.InitialName = cmp.Or(c.InitialName, "data")
	if c.Accept == nil {
		c.Accept = func(replica.ID, []byte) bool { return true }
	}
	if c.Changed == nil {
		c.Changed = func(Status) {}
	}
	return c
}

// Log is one node's part of a replicated log.
type Log struct {
	context *replica.Context
	config  Config
	link    *replica.Link[message]
	pieces  *pieces.Link[message]
	node    *etcd.RawNode
	storage storage
	clock   clock
	reads   reads
	pace    pace
	lean    lean

	patience  patience
	beginning beginning

	batch      []*raftpb.Entry // proposals that wait for batchTimer
	batchBytes int
	batchTimer *replica.Timer

	leader      replica.ID
	applied     uint64
	appliedTerm uint64
	membership  membership
	peers       map[replica.ID]*peer // one for each member
	departed    []replica.ID         // removed nodes that wait for departure
	departure   *replica.Timer
	removed     bool // another node has reported that this one is no member any more
	changed     bool // Config.Changed is due
}

// New returns the log of a node.
func New(c *replica.Context, config Config) *Log {
	c.Check(config.Apply != nil && config.Snapshot != nil && config.Restore != nil, "raft.Config needs Apply, Snapshot and Restore")
	l := &Log{context: c, config: config.withDefaults()}
	l.config.Wary = config.Wary || c.IsLive()
	l.link = replica.NewLink(c, l.receive)
	l.pieces = pieces.New(c, pieces.Config[message]{Wants: l.wantsSnapshot, Receive: l.receiveSnapshot})
	l.batchTimer = replica.NewTimer(c.In("batch"), l.submit)
	l.departure = replica.NewTimer(c.In("departure"), l.disconnect)
	l.pace.timer = replica.NewTimer(c.In("pace"), l.endPause)
	l.lean.recentBytes = recentBytes
	l.storage.isLean = config.Accept == nil
	l.storage.open(c, l.firstSnapshot(), l.drawGroupName)
	l.restore(l.storage.snapshot)
	l.storage.release()
	var err error
	l.node, err = etcd.NewRawNode(&etcd.Config{
		ID: uint64(c.Self()), Storage: libraryStorage{l.storage.memory, l}, Applied: l.applied, Logger: logger{},
		HeartbeatTick: 1, ElectionTick: quorumTicks,
		AsyncStorageWrites: true, PreVote: true, CheckQuorum: true, StepDownOnRemoval: true,
		MaxSizePerMsg: messageBytes, MaxUncommittedEntriesSize: uncommittedBytesMax,
		MaxInflightMsgs: inflightMax, MaxInflightBytes: inflightBytesMax,
	})
	must(err)
	c.Bound("proposals", waitingMax, func() int { return len(l.batch) })
	c.Bound("reads", waitingMax, l.reads.count)
	c.Bound("intervals of applied entries", 2, l.appliedIntervals)
	l.startClock()
	l.batchTimer.Set(0) // applies the stored entries
	return l
}

// Propose asks for an entry with the data, which must not be empty or change afterwards. It
// reports false if the node knows no leader or has too many proposals.
//
// A proposal may be lost. On a node that does not lead it may also be applied twice, because links
// repeat messages. To apply it once, number it, repeat it, and ignore known numbers in Apply.
// A leader's proposal is never applied after an entry of a later leader.
func (l *Log) Propose(data []byte) bool {
	if len(data) == 0 || len(data) > EntryBytesMax {
		l.context.Check(false, "a proposal has %d bytes, want 1 to %d", len(data), EntryBytesMax)
	}
	if l.leader == 0 || len(l.batch) == waitingMax || l.batchBytes+len(data) > EntryBytesMax {
		return false
	}
	if len(l.batch) == 0 {
		l.batchTimer.Set(0)
	}
	l.batch, l.batchBytes = append(l.batch, &raftpb.Entry{Data: data}), l.batchBytes+len(data)
	return true
}

// submit passes the proposals of one batch of inputs to the library together, so that they share
// a record and a message. During a hand-over they wait, and each tick tries again.
func (l *Log) submit() {
	if len(l.batch) > 0 {
		err := l.node.Step(&raftpb.Message{Type: raftpb.MsgProp.Enum(), From: new(uint64(l.context.Self())), Entries: l.batch})
		if err == nil {
			l.batch, l.batchBytes = nil, 0
		} else if !l.IsHandingOver() {
			l.dropBatch()
		}
	}
	l.beginRound()
	l.advance(nil)
}

func (l *Log) dropBatch() {
	if len(l.batch) > 0 {
		l.context.Note("drops %d proposals", len(l.batch))
	}
	l.batch, l.batchBytes = nil, 0
}

// receive passes a message to the library.
func (l *Log) receive(from replica.ID, m message) {
	switch {
	case l.isForeign(&m):
		l.refuseForeign(from, &m)
	case m.isGrant() && l.isNew():
		l.collectGrant(from, &m)
	case l.admit(from, &m):
		l.adoptGroup(&m)
		if !l.config.Borrows {
			m.Entries = detached(m.Entries)
		}
		_ = l.node.Step(m.toLibrary(from, l.context.Self())) // a refused message counts as lost
		l.advance(&m)
		l.heard(from, &m)
	}
}

// admit reports whether a message is for the library.
func (l *Log) admit(from replica.ID, m *message) bool {
	switch m.Kind {
	case kindRemoved:
		l.changed, l.removed = l.changed || !l.removed, true
		return false
	case kindObjection:
		l.noteObjection(from, m)
		return false
	case kindForeign: // for an earlier life of this ID
		return false
	case raftpb.MsgPreVote:
		if m.Term > l.storage.ballot.Term { // a candidate does not lead any more
			l.NoteGone(from)
		}
		if l.membership.role(from) == Removed && l.hasEntries() { // the first voters alone prove no removal
			l.link.Send(from, message{Kind: kindRemoved, Group: l.group()})
		}
		return l.admitPreVote(from, m)
	case raftpb.MsgPreVoteResp:
		l.noteRejection(from, m)
	case raftpb.MsgVote:
		return l.mayVote(m)
	case raftpb.MsgHeartbeat:
		if m.Term >= l.storage.ballot.Term && m.Commit > l.storage.last() {
			l.context.Check(false, "entry %d was acknowledged and is gone: empty this node, and add it under a new ID", m.Commit)
		}
	case raftpb.MsgAppResp:
		l.noteAcknowledgement(from, m)
	case raftpb.MsgSnap:
		return m.Snapshot.Index <= l.applied || l.config.Accept(from, m.Snapshot.State)
	case raftpb.MsgReadIndex:
		return l.leading() // see askLeader
	}
	return true
}

// advance does all that the library asks for. Cause is the message that it has received, if any.
func (l *Log) advance(cause *message) {
	for l.node.HasReady() {
		ready := l.node.Ready()
		if ready.SoftState != nil {
			l.setLeader(replica.ID(ready.Lead))
		}
		l.write(&ready, cause)
		for _, e := range ready.CommittedEntries {
			l.apply(e)
		}
		for _, m := range ready.Messages {
			if l.repeatsProbe(m, cause) {
				m.Entries = nil
			}
			if !l.canWait(m, cause) {
				l.route(m)
			}
		}
		l.endRound(ready.ReadStates)
	}
	l.makeOffer()
	if l.changed {
		l.changed = false
		l.config.Changed(l.Status())
	}
}

// write stores the new term, vote, snapshot and entries.
func (l *Log) write(ready *etcd.Ready, cause *message) {
	if ready.HardState != nil {
		l.changed = l.changed || ready.GetTerm() != l.storage.ballot.Term
		l.storage.setBallot(ballot{Term: ready.GetTerm(), Vote: ready.GetVote(), Commit: ready.GetCommit()})
	}
	if !etcd.IsEmptySnap(ready.Snapshot) {
		l.storage.install(*cause.Snapshot)
		l.restore(*cause.Snapshot)
	}
	if ready.MustSync { // a new commit index alone is not worth a sync
		l.storage.append(ready.Entries)
	}
}

// repeatsProbe reports whether a message asks a follower once more where its log ends, which needs no entries. The
// library asks after each answer to a heartbeat, and a follower that was away may answer hundreds at once.
func (l *Log) repeatsProbe(m *raftpb.Message, cause *message) (repeats bool) {
	if cause == nil || cause.Kind != raftpb.MsgHeartbeatResp || m.GetType() != raftpb.MsgApp || len(m.Entries) == 0 {
		return false
	}
	l.node.WithProgress(func(id uint64, _ etcd.ProgressType, p tracker.Progress) {
		repeats = repeats || id == m.GetTo() && p.State == tracker.StateProbe
	})
	return repeats
}

// canWait reports whether a message only announces a commit to a follower that waits for none. The
// next entry or heartbeat announces it too, which halves the messages for a single entry.
func (l *Log) canWait(m *raftpb.Message, cause *message) bool {
	if cause == nil || cause.Kind != raftpb.MsgAppResp || cause.Reject || l.changed {
		return false
	}
	p := l.peers[replica.ID(m.GetTo())]
	return m.GetType() == raftpb.MsgApp && len(m.Entries) == 0 && p != nil && p.askingLeft == 0
}

// route sends a message of the library. Votes and acknowledgements wait for the disk, also those to
// this node. The leader's entries do not, so all nodes sync them at the same time (Ongaro,
// "Consensus: Bridging Theory and Practice", section 10.2.1).
func (l *Log) route(m *raftpb.Message) {
	to := replica.ID(m.GetTo())
	switch m.GetType() {
	case raftpb.MsgStorageAppend, raftpb.MsgStorageApply:
		for _, response := range m.Responses {
			l.route(response)
		}
	case raftpb.MsgStorageAppendResp, raftpb.MsgStorageApplyResp:
		must(l.node.Step(m))
	case raftpb.MsgSnap:
		l.offerSnapshot(to, l.messageOf(m))
	case raftpb.MsgApp:
		l.sendEntries(to, l.messageOf(m))
	case raftpb.MsgHeartbeat:
		l.link.SendNow(to, l.heartbeatOf(m))
	case raftpb.MsgHeartbeatResp, raftpb.MsgProp, raftpb.MsgReadIndexResp:
		l.link.SendNow(to, l.messageOf(m))
	default:
		l.link.Send(to, l.messageOf(m))
	}
}

// apply applies a committed entry, and takes a snapshot if one is due.
func (l *Log) apply(e *raftpb.Entry) {
	l.changed = l.changed || e.GetTerm() != l.appliedTerm
	l.applied, l.appliedTerm = e.GetIndex(), e.GetTerm()
	switch {
	case e.GetType() == raftpb.EntryConfChange:
		l.applyChange(e.Data)
	case len(e.Data) > 0:
		l.config.Apply(l.applied, e.Data)
	}
	l.takeSnapshotIfDue(e)
	l.trimIfDue(e)
}

// restore continues from a snapshot.
func (l *Log) restore(s snapshot) {
	l.applied, l.appliedTerm = s.Index, s.Term
	l.setMembership(s.Membership)
	if s.Index > firstIndex {
		l.config.Restore(s.State)
	}
}

// Unapplied returns the data of the entries that this node has stored and not applied. They may
// never be committed. It is for saving the data of a log that has lost its majority for good.
func (l *Log) Unapplied() (list [][]byte) {
	for _, e := range l.storage.after(l.applied) {
		if !e.Change && len(e.Data) > 0 {
			list = append(list, e.Data)
		}
	}
	return list
}

// must stops the node if the library refuses a call, which is a bug of this package.
func must(err error) {
	if err != nil {
		panic(fmt.Errorf("raft library: %w", err))
	}
}
