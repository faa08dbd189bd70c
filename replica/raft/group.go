package raft

import (
	"fmt"
	"math"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/holdfast-io/holdfast/replica"
)

// groupName tells groups apart. Raft takes entries with the same index and term to be equal, so it would merge the
// logs of two groups without notice.
//
// The first voter with the lowest ID draws the name. Each first leader has that node's pre-vote, so all of them use the
// same name, and the other nodes store it with their first entry. Zero is no name, and matches all: nodes that are not
// wary draw none, and release 0.9.0 passes none on.
type groupName uint64

// drawGroupName returns the name that a node without data proposes.
func (l *Log) drawGroupName(first membership) groupName {
	if !l.config.Wary || len(first.Members) == 0 || first.Members[0].ID != l.context.Self() {
		return 0
	}
	high, low := l.context.Choose(math.MaxInt32), l.context.Choose(math.MaxInt32)
	return groupName(high)<<31 + groupName(low) + 1
}

// group returns the name of the group whose entries this node has.
func (l *Log) group() groupName {
	if !l.hasEntries() {
		return 0
	}
	return l.storage.group
}

// isForeign reports whether a message is from another group.
func (l *Log) isForeign(m *message) bool {
	return m.Group != 0 && m.Group != l.storage.group && l.group() != 0
}

// refuseForeign notes that a node has run in another group, and lets that node know it too.
func (l *Log) refuseForeign(from replica.ID, m *message) {
	if p := l.peers[from]; p != nil && !p.foreign {
		p.foreign = true
		l.context.Warn("%v", foreignError(from))
	}
	if m.Kind != kindForeign {
		l.link.Send(from, message{Kind: kindForeign, Group: l.group()})
	}
}

func foreignError(id replica.ID) error {
	return fmt.Errorf("%v has run in another group: remove it, and add a node with an empty directory under a new ID", id)
}

// adoptGroup gives a node without entries the name of the leader that sends it some.
func (l *Log) adoptGroup(m *message) {
	bringsEntries := m.Kind == raftpb.MsgApp || m.Kind == raftpb.MsgSnap
	if bringsEntries && m.Term >= l.storage.ballot.Term && !l.hasEntries() {
		l.storage.group = m.Group
	}
}
