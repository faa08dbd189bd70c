package raft

import (
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/holdfast-io/holdfast/replica"
)

// patienceMax bounds the ticks that a leader may ask for: a minute by default.
const patienceMax = 1200

// patience lengthens the times of the clock for a leader that is slow. Safety depends on none of them.
type patience struct {
	asked   int // ticks, by this node
	granted int // ticks, by the last heartbeat of the leader
	noticed int // ticks that remain; see NoteSlow
}

// ExpectDelay announces that this node may be silent for some time, for example because its processors are busy.
// While it leads, the others wait that much longer before an election, also if it dies. Zero ends that.
func (l *Log) ExpectDelay(delay time.Duration) {
	before := l.patience.asked
	l.patience.asked = l.patienceTicks(delay)
	if l.patience.asked > before && l.leader == l.context.Self() {
		l.node.Tick() // its heartbeats cannot wait for the timer
		l.advance(nil)
	}
}

// NoteSlow lets a follower wait for a leader that has announced a delay in another way than by a heartbeat. The time
// counts from now, and replaces that of an earlier call.
func (l *Log) NoteSlow(id replica.ID, delay time.Duration) {
	if id == l.leader {
		l.patience.noticed = l.patienceTicks(delay)
	}
}

func (l *Log) patienceTicks(delay time.Duration) int {
	return int(min(max(delay/l.config.Heartbeat, 0), patienceMax))
}

// excuseLeader keeps the leader's silence from counting during the time of NoteSlow.
func (l *Log) excuseLeader() {
	if l.patience.noticed > 0 {
		l.patience.noticed--
		l.clock.silent = min(l.clock.silent, 0)
	}
}

// NoteGone withdraws the time that a leader has asked for, because its process has ended or its machine cannot be reached.
func (l *Log) NoteGone(id replica.ID) {
	if id == l.leader {
		l.endPatience()
	}
}

func (l *Log) endPatience() {
	l.patience.granted, l.patience.noticed = 0, 0
	l.clock.silent = max(l.clock.silent, 0)
}

// excusePeers keeps a slow leader from stepping down because it has not read its answers yet. The library gets answers
// without a context, which confirm no read and no entry.
func (l *Log) excusePeers() {
	self := l.context.Self()
	for _, m := range l.membership.Members {
		if silent := l.peers[m.ID].silent; m.ID != self && silent <= l.patience.asked && silent%(quorumTicks/2) == 0 {
			answer := message{Kind: raftpb.MsgHeartbeatResp, Term: l.storage.ballot.Term}
			_ = l.node.Step(answer.toLibrary(m.ID, self)) // a refused message counts as lost
		}
	}
}

// heartbeatOf puts the request into a field that heartbeats do not use, so that older releases still decode them.
func (l *Log) heartbeatOf(m *raftpb.Message) message {
	heartbeat := l.messageOf(m)
	heartbeat.RejectHint = uint64(max(l.patience.asked, l.lean.pauseTicks))
	return heartbeat
}

// heardLeader starts the count of silent ticks again, below zero if the leader has asked for patience.
func (l *Log) heardLeader(m *message) {
	if m.Kind == raftpb.MsgHeartbeat {
		l.patience.granted = int(min(m.RejectHint, patienceMax))
	}
	l.clock.silent = -l.patience.granted
}
