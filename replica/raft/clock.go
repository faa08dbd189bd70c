package raft

import (
	"time"

	etcd "go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/holdfast-io/holdfast/replica"
)

// Times in ticks, which are Config.Heartbeat apart. A node that stood still has missed only one
// tick, so it does not blame the others for its own pause.
const (
	// silentTicks is the silence after which a follower forgets its leader and votes for others.
	silentTicks = 6
	// spreadTicks is the range of the random pause before a node stands for election.
	spreadTicks = 3
	// quorumTicks is the time in which a majority must answer, or the leader steps down.
	quorumTicks = 20
	// snapshotTicks is the time for the answer to a snapshot. It grows by one tick for each
	// snapshotTickBytes, which is 5 MiB a second by default.
	snapshotTicks     = 6
	snapshotTickBytes = 256 << 10
	// askingTicks is the time for which a follower with a request learns each commit at once. After
	// that, the wait for a heartbeat at most doubles the time of the request.
	askingTicks = 2
	// departureTicks is the time for which a removed node can still learn of its removal.
	departureTicks = 100
	// failuresMax limits the doubling of the pause between elections, to 5 s by default.
	failuresMax = 5
)

// clock decides when a node stands for election.
type clock struct {
	ticker, election *replica.Timer
	silent           int    // ticks since the last message of a leader
	failures         int    // elections in a row that had no result in time
	applied          uint64 // index at the last tick as the leader
}

// peer holds the facts about a member that the library does not keep.
type peer struct {
	silent       int // ticks since its last message
	snapshotLeft int // ticks until its snapshot has failed; 0: none is on its way
	askingLeft   int // ticks for which it may wait for a forwarded request or a change of members

	objection string // why it has refused this node's last pre-vote; see noteObjection
	foreign   bool   // it has run in another group

	inPieces bool     // the library waits for the end of a transfer in pieces
	catchUp  *catchUp // nil: the leader keeps no entries for it

	late      bool    // its last acknowledgement came after the commit
	held      message // until the end of the pause; zero: none
	heldBytes int
}

func (l *Log) startClock() {
	l.clock.ticker = replica.NewTimer(l.context.In("tick"), l.tick)
	l.clock.election = replica.NewTimer(l.context.In("election"), l.campaign)
	l.clock.silent = silentTicks - 1 // a leader that lives is safe from the election, because of the pre-vote
	l.clock.ticker.Set(l.config.Heartbeat)
}

func (l *Log) tick() {
	l.clock.ticker.Set(l.config.Heartbeat)
	l.tickPeers()
	l.excuseLeader()
	l.warnOfWaiting()
	if l.leader == l.context.Self() {
		l.excusePeers()
		l.node.Tick()
		l.promote()
		if len(l.batch) > 0 {
			l.batchTimer.Set(0)
		}
	} else if l.clock.silent++; l.clock.silent == silentTicks {
		must(l.node.ForgetLeader())
		l.planElection()
	}
	l.askLeader()
	l.advance(nil)
}

// tickPeers counts down the times of the members, and of the snapshots on their way.
func (l *Log) tickPeers() {
	l.pieces.Tick()
	l.tickOffer()
	for _, m := range l.membership.Members {
		p := l.peers[m.ID]
		l.reportSnapshot(m.ID, p)
		p.silent, p.snapshotLeft, p.askingLeft = p.silent+1, max(p.snapshotLeft-1, 0), max(p.askingLeft-1, 0)
	}
}

// planElection waits one tick, in which the others forget the leader too, and a random time.
func (l *Log) planElection() {
	const choices = 64
	spread := spreadTicks * l.config.Heartbeat << l.clock.failures
	l.clock.election.Set(l.config.Heartbeat + spread*time.Duration(l.context.Choose(choices))/choices)
}

// campaign stands for election. If the last one is still open, disks or links may be slow, and the
// next one gets more time.
func (l *Log) campaign() {
	if l.clock.silent < silentTicks {
		return
	}
	if l.node.BasicStatus().RaftState == etcd.StateCandidate {
		l.clock.failures = min(l.clock.failures+1, failuresMax)
	}
	l.forgetGrants()
	must(l.node.Campaign())
	l.planElection()
	l.advance(nil)
}

// heard notes a message that the library has processed.
func (l *Log) heard(from replica.ID, m *message) {
	if p := l.peers[from]; p != nil {
		if p.silent = 0; m.Kind == raftpb.MsgProp || m.Kind == raftpb.MsgReadIndex {
			p.askingLeft = askingTicks
		}
	}
	fromLeader := from == l.leader && (m.Kind == raftpb.MsgApp || m.Kind == raftpb.MsgHeartbeat)
	voted := m.Kind == raftpb.MsgVote && l.storage.ballot.Vote == uint64(from)
	switch {
	case m.Term != l.storage.ballot.Term:
	case fromLeader:
		l.heardLeader(m)
	case voted:
		l.clock.silent = 0
	}
}

func (l *Log) setLeader(id replica.ID) {
	if id == l.leader {
		return
	}
	if l.leader == l.context.Self() {
		l.dropBatch() // the library would forward it, see Propose
		l.lean.offer = nil
		for _, m := range l.membership.Members {
			l.endCatchUp(m.ID)
		}
	}
	l.leader, l.changed = id, true
	l.endPatience()
	if id != 0 {
		l.clock.silent, l.clock.failures = 0, 0
		l.context.Note("the leader is %v", id)
	}
}
