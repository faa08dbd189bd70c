package raft

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/holdfast-io/holdfast/replica"
)

// A majority of nodes that have lost their disks looks like a new group. So a wary node without entries stands for
// election only when all first voters have granted its pre-vote, which a node with entries never does
// (docs/design/replicas.md#empty-nodes-never-replace-a-group).

// waitingTicks is the time between two looks at whether a wait deserves a warning: 5 s by default.
const waitingTicks = 100

// origin describes how a node without entries would begin its group. Addresses are no part of it,
// because nodes may know each other under different ones.
type origin struct {
	Voters []replica.ID
	Data   []byte    // hash of Config.Initial
	Group  groupName // the name that it knows for the group; not compared
}

// difference returns how another origin differs, as the end of a sentence about its node; "" if it does not.
func (o *origin) difference(other *origin, initialName string) string {
	switch {
	case len(other.Voters) == 0:
		return "waits to be added to a group"
	case !slices.Equal(o.Voters, other.Voters):
		return fmt.Sprintf("begins with the nodes %v", other.Voters)
	case !bytes.Equal(o.Data, other.Data):
		return "begins with other " + initialName
	}
	return ""
}

// beginning is the state of a node that waits for its first entry.
type beginning struct {
	granted map[replica.ID]groupName // the answers to the current pre-vote
	ticks   int
	warned  string // the last warning
}

func (l *Log) hasEntries() bool { return l.storage.last() > firstIndex }

// HasHistory reports whether this node has got an entry from a leader, or has ever voted.
func (l *Log) HasHistory() bool { return l.hasEntries() || l.storage.voted }

// isNew reports whether the node needs all first voters for an election.
func (l *Log) isNew() bool { return l.config.Wary && !l.hasEntries() }

// origin returns nil unless the node is new.
func (l *Log) origin() *origin {
	if !l.isNew() {
		return nil
	}
	hash := sha256.Sum256(l.config.Initial)
	o := &origin{Data: hash[:], Group: l.storage.group}
	for _, m := range l.membership.Members {
		o.Voters = append(o.Voters, m.ID)
	}
	return o
}

// mayVote reports whether the node can judge the log of a candidate; see Config.Wary.
func (l *Log) mayVote(request *message) bool {
	return !l.config.Wary || l.HasHistory() || request.Index <= firstIndex
}

// admitPreVote reports whether a pre-vote is for the library. A new candidate learns the reason if it is not.
func (l *Log) admitPreVote(from replica.ID, request *message) bool {
	if !l.config.Wary || request.Index > firstIndex {
		return l.mayVote(request)
	}

	// A candidate of release 0.9.0 would begin with a mere majority. It can vote for this node instead.
	if request.Origin == nil {
		return l.hasEntries()
	}

	own := l.origin()
	if own != nil && own.difference(request.Origin, l.config.InitialName) == "" {
		return true
	}
	l.link.Send(from, message{Kind: kindObjection, Origin: own})
	return false
}

// noteObjection keeps the reason why a first voter does not let this node begin.
func (l *Log) noteObjection(from replica.ID, m *message) {
	p, own := l.peers[from], l.origin()
	if p == nil || own == nil {
		return
	}
	p.silent = 0
	if m.Origin == nil {
		p.objection = "has data, so only a leader of its group can bring this node in"
	} else {
		p.objection = own.difference(m.Origin, l.config.InitialName)
	}
}

// noteRejection is noteObjection for a voter that gives no reason, such as one of release 0.9.0 with entries.
func (l *Log) noteRejection(from replica.ID, m *message) {
	if p := l.peers[from]; p != nil && m.Reject && l.isNew() {
		p.objection = "has refused"
	}
}

// collectGrant keeps the granted pre-votes of a new node from the library, which needs only a majority, until all
// first voters have granted one.
func (l *Log) collectGrant(from replica.ID, grant *message) {
	p := l.peers[from]
	if p == nil || l.beginning.granted == nil || grant.Term != l.storage.ballot.Term+1 {
		return
	}
	p.silent, p.objection = 0, ""
	l.beginning.granted[from] = 0
	if grant.Origin != nil {
		l.beginning.granted[from] = grant.Origin.Group
	}
	if len(l.beginning.granted) < len(l.membership.Members) {
		return
	}

	l.storage.group = l.beginning.granted[l.membership.Members[0].ID]
	l.beginning.granted = nil
	for _, m := range l.membership.Members {
		_ = l.node.Step(grant.toLibrary(m.ID, l.context.Self())) // a refused message counts as lost
	}
	l.advance(nil)
}

// forgetGrants begins a pre-vote. A node that has granted an earlier one may have got entries since.
func (l *Log) forgetGrants() {
	if l.isNew() {
		l.beginning.granted = map[replica.ID]groupName{}
	}
}

// waiting returns Status.Waiting.
func (l *Log) waiting() string {
	own := l.origin()
	if own == nil || len(own.Voters) == 0 || l.leader != 0 {
		return ""
	}

	var text strings.Builder
	fmt.Fprintf(&text, "a group begins only when all of %v run and are new", own.Voters)
	for _, id := range own.Voters {
		switch p := l.peers[id]; {
		case id == l.context.Self():
		case p.silent >= quorumTicks:
			fmt.Fprintf(&text, "; %v has not agreed", id)
		case p.objection != "":
			fmt.Fprintf(&text, "; %v %s", id, p.objection)
		}
	}
	return text.String()
}

// warnOfWaiting counts a tick, and reports each new reason of a wait that lasts.
func (l *Log) warnOfWaiting() {
	b := &l.beginning
	if b.ticks++; b.ticks < waitingTicks {
		return
	}
	b.ticks = 0
	if reason := l.waiting(); reason != "" && reason != b.warned {
		b.warned = reason
		l.context.Warn("%s", reason)
	}
}

// isGrant reports whether a message grants a pre-vote.
func (m *message) isGrant() bool { return m.Kind == raftpb.MsgPreVoteResp && !m.Reject }
