package raft

import (
	"cmp"

	etcd "go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/internal/pieces"
)

const (
	// The default interval of snapshots, for a state below twice intervalBytes.
	intervalEntries = 1 << 16
	intervalBytes   = 16 << 20

	// backlogFactor times the size of a snapshot bounds the entries that a leader keeps for its
	// receiver. About one size each can collect before the transfer, during it on a link that
	// is just faster than the load, and while the receiver restores the state.
	backlogFactor = 4
	// entryCostBytes is about the memory of an entry without its data.
	entryCostBytes = 128
)

// catchUp is the way of a member from a snapshot in pieces to the leader's recent entries.
type catchUp struct {
	index    uint64 // of the snapshot
	bytesMax int    // of the entries that the leader keeps for it
}

// interval returns the number and the size of the entries between two snapshots. The defaults grow
// with the last snapshot, so that its cost for each entry does not.
func (l *Log) interval() (entries, bytes int) {
	stretch := max(l.storage.stateBytes/intervalBytes, 1)
	return cmp.Or(l.config.SnapshotEntries, stretch*intervalEntries), cmp.Or(l.config.SnapshotBytes, stretch*intervalBytes)
}

// takeSnapshotIfDue counts an applied entry.
func (l *Log) takeSnapshotIfDue(e *raftpb.Entry) {
	s := &l.storage
	s.intervalBytes += len(e.Data)
	entries, bytes := l.interval()
	s.longestInterval = max(s.longestInterval, entries)
	if int(l.applied-s.intervalStart) < entries && s.intervalBytes < bytes {
		return
	}

	// The entries of the last interval stay in memory for followers that are a little behind.
	drop := l.keepBacklogs(s.intervalStart)
	s.backlog = int(s.intervalStart - drop)
	l.takeSnapshot(drop, eventually)
	s.intervalStart, s.intervalBytes = l.applied, 0
}

// takeSnapshot replaces the applied entries on the disk, and drops those up to an index from memory.
func (l *Log) takeSnapshot(drop uint64, when urgency) {
	l.storage.compact(l.snapshotNow(), when)
	l.drop(drop)
}

func (l *Log) snapshotNow() snapshot {
	return snapshot{Index: l.applied, Term: l.appliedTerm, Membership: l.membership, State: l.config.Snapshot()}
}

// keepBacklogs lowers the index up to which entries are dropped, for the members that catch up.
// Otherwise a transfer that outlasts an interval would be followed by the next one, without end.
func (l *Log) keepBacklogs(drop uint64) uint64 {
	stored := map[replica.ID]uint64{}
	l.node.WithProgress(func(id uint64, _ etcd.ProgressType, p tracker.Progress) { stored[replica.ID(id)] = p.Match })

	lowest := drop
	for _, m := range l.membership.Members {
		p := l.peers[m.ID]
		if p.catchUp == nil {
			continue
		}
		needed := max(p.catchUp.index, stored[m.ID])
		caughtUp := stored[m.ID] >= needed && needed >= drop
		if caughtUp || needed+1 < l.storage.first() || l.storage.bytesAfter(needed) > p.catchUp.bytesMax {
			l.endCatchUp(m.ID)
			continue
		}
		lowest = min(lowest, needed)
	}
	return lowest
}

// appliedIntervals returns the applied entries in memory, without a backlog, in intervals that have begun.
func (l *Log) appliedIntervals() int {
	s := &l.storage
	entries := int(l.applied+1-s.first()) - s.backlog
	length := max(s.longestInterval, 1)
	return (entries + length - 1) / length
}

// offerSnapshot sends the newest snapshot: whole if it fits in a message, and otherwise in pieces.
func (l *Log) offerSnapshot(to replica.ID, m message) {
	p := l.peers[to]
	if p == nil {
		return
	}
	l.endCatchUp(to)

	offer := l.offered()
	if offer == nil { // an entry has outdated it since the library asked; the next tick reports a failure
		p.inPieces, p.snapshotLeft = false, 1
		return
	}
	m.Snapshot = new(*offer)
	state := m.Snapshot.State
	p.inPieces = !l.pieces.Fits(m, state)
	if !p.inPieces {
		p.snapshotLeft = snapshotTicks + len(state)/snapshotTickBytes
		l.link.Send(to, m)
		return
	}

	m.Snapshot.State = nil
	p.snapshotLeft = 0
	l.lean.inPieces = true
	p.catchUp = &catchUp{index: m.Snapshot.Index, bytesMax: backlogFactor * len(state)}
	l.pieces.Send(to, pieces.Name{Term: m.Term, Index: m.Snapshot.Index}, m, state)
}

// endCatchUp stops the transfer to a member, and the keeping of entries for it.
func (l *Log) endCatchUp(id replica.ID) {
	l.pieces.Cancel(id)
	l.peers[id].catchUp = nil
}

// reportSnapshot tells the library that a snapshot is not on its way any more. It sends nothing to
// the receiver until then.
func (l *Log) reportSnapshot(id replica.ID, p *peer) {
	switch {
	case p.inPieces && !l.pieces.Sending(id):
		// However the transfer has ended, the library now asks the member whether it has the
		// snapshot. After a failure it would send the newest one without asking.
		p.inPieces = false
		l.node.ReportSnapshot(uint64(id), etcd.SnapshotFinish)
	case p.snapshotLeft == 1:
		l.node.ReportSnapshot(uint64(id), etcd.SnapshotFailure)
	}
}

// wantsSnapshot reports whether an offer is from a current leader, and ahead of this node.
func (l *Log) wantsSnapshot(_ replica.ID, head message, _ uint64) bool {
	return head.Kind == raftpb.MsgSnap && head.Snapshot != nil && head.Term >= l.storage.ballot.Term && head.Snapshot.Index > l.applied
}

// receiveSnapshot treats the pieces of a snapshot as if they had come in one message.
func (l *Log) receiveSnapshot(from replica.ID, m message, state []byte) {
	whole := *m.Snapshot
	whole.State = state
	m.Snapshot = &whole
	l.receive(from, m)
}
