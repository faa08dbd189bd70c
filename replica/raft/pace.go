package raft

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/holdfast-io/holdfast/replica"
)

// A commit needs only the fastest majority. The other followers are late, and get the entries of one
// pause together, which saves them syncs and the leader messages. Entries that are further apart than
// a pause are not held. If a fast follower stops, one commit takes up to one pause longer; then a late
// follower has taken its place. To raft, a held message is a slow link.
const (
	// pausesPerTick makes a pause 5 ms by default: several commits on a fast disk.
	pausesPerTick = 10
	// heldBytesMax is the size at which a write takes longer than its sync.
	heldBytesMax = 64 << 10
)

// pace limits the messages to late followers.
type pace struct {
	timer   *replica.Timer
	pausing bool
}

// noteAcknowledgement notes whether a follower was needed. The library has not seen the message yet.
func (l *Log) noteAcknowledgement(from replica.ID, m *message) {
	if p := l.peers[from]; p != nil {
		p.late = !m.Reject && m.Index <= l.storage.ballot.Commit
	}
}

// sendEntries sends a MsgApp, now or at the end of the pause.
func (l *Log) sendEntries(to replica.ID, m message) {
	p := l.peers[to]
	if p == nil {
		l.link.SendNow(to, m)
		return
	}
	if h := &p.held; h.Term == m.Term && h.Index+uint64(len(h.Entries)) == m.Index {
		h.Entries, h.Commit = append(h.Entries, m.Entries...), m.Commit
	} else {
		l.sendHeld(to)
		p.held = m
	}
	for _, e := range m.Entries {
		p.heldBytes += len(e.Data)
		if e.Change {
			p.askingLeft = askingTicks // it may be removed, and then gets nothing more
		}
	}
	switch {
	case !p.late || p.askingLeft > 0 || len(m.Entries) == 0 || p.heldBytes >= heldBytesMax:
		l.sendHeld(to)
	case !l.pace.pausing:
		l.endPause()
	}
}

// endPause sends all held messages. If there was one, the next pause begins.
func (l *Log) endPause() {
	l.pace.pausing = false
	for _, m := range l.membership.Members {
		l.pace.pausing = l.sendHeld(m.ID) || l.pace.pausing
	}
	if l.pace.pausing {
		l.pace.timer.Set(l.config.Heartbeat / pausesPerTick)
	}
}

func (l *Log) sendHeld(to replica.ID) (sent bool) {
	p := l.peers[to]
	if sent = p.held.Kind == raftpb.MsgApp; sent {
		l.link.SendNow(to, p.held)
		p.held, p.heldBytes = message{}, 0
	}
	return sent
}
