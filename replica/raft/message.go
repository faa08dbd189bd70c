package raft

import (
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/internal/shared"
)

// The kinds of this package. The library's kinds are far below them.
const (
	kindRemoved   raftpb.MessageType = 100 // answers a candidate that is no member any more
	kindObjection raftpb.MessageType = 101 // refuses a pre-vote with an origin; has none if the voter has entries
	kindForeign   raftpb.MessageType = 102 // answers a message of another group
)

// message is a message of the library with plain fields, which runtimes can encode and print.
type message struct {
	Kind                         raftpb.MessageType
	Term, LogTerm, Index, Commit uint64
	Entries                      []entry
	Reject                       bool
	RejectHint                   uint64
	Context                      []byte
	Snapshot                     *snapshot
	Group                        groupName
	Origin                       *origin // of a new node, in a pre-vote and its answer
}

// entry is an entry of the log.
type entry struct {
	Index, Term uint64
	Change      bool // of the members
	Data        shared.Bytes
}

// snapshot replaces the entries up to an index.
type snapshot struct {
	Index, Term uint64
	Membership  membership
	State       shared.Bytes
}

// String returns the message for a trace.
func (m message) String() string {
	switch {
	case m.Kind == kindRemoved:
		return "Removed"
	case m.Kind == kindObjection:
		return "Objection"
	case m.Kind == kindForeign:
		return "Foreign"
	case m.Snapshot != nil:
		return fmt.Sprintf("Snap{term:%d index:%d}", m.Term, m.Snapshot.Index)
	}
	return fmt.Sprintf("%s{term:%d index:%d commit:%d entries:%d reject:%t}",
		strings.TrimPrefix(m.Kind.String(), "Msg"), m.Term, m.Index, m.Commit, len(m.Entries), m.Reject)
}

func (l *Log) messageOf(m *raftpb.Message) message {
	converted := message{
		Kind: m.GetType(), Term: m.GetTerm(), LogTerm: m.GetLogTerm(), Index: m.GetIndex(), Commit: m.GetCommit(),
		Entries: entriesOf(m.Entries), Reject: m.GetReject(), RejectHint: m.GetRejectHint(), Context: m.Context,
		Group: l.group(),
	}
	if converted.Kind == raftpb.MsgPreVote || converted.isGrant() {
		converted.Origin = l.origin()
	}
	return converted
}

func (m *message) toLibrary(from, to replica.ID) *raftpb.Message {
	converted := &raftpb.Message{
		Type: &m.Kind, From: new(uint64(from)), To: new(uint64(to)), Term: &m.Term, LogTerm: &m.LogTerm, Index: &m.Index,
		Commit: &m.Commit, Entries: libraryEntries(m.Entries), Reject: &m.Reject, RejectHint: &m.RejectHint, Context: m.Context,
	}
	if m.Snapshot != nil {
		converted.Snapshot = m.Snapshot.toLibrary()
	}
	return converted
}

func entriesOf(list []*raftpb.Entry) []entry {
	converted := make([]entry, len(list))
	for i, e := range list {
		converted[i] = entry{Index: e.GetIndex(), Term: e.GetTerm(), Change: e.GetType() == raftpb.EntryConfChange, Data: e.Data}
	}
	return converted
}

// detached returns entries with data of their own. Decoded data keeps its whole message or record in memory.
func detached(list []entry) []entry {
	list = slices.Clone(list)
	for i := range list {
		list[i].Data = slices.Clone(list[i].Data)
	}
	return list
}

// libraryEntries returns entries that point into the list. The library does not change them.
func libraryEntries(list []entry) []*raftpb.Entry {
	converted, values := make([]*raftpb.Entry, len(list)), make([]raftpb.Entry, len(list))
	for i := range list {
		e := &values[i]
		e.Index, e.Term, e.Data = &list[i].Index, &list[i].Term, list[i].Data
		if list[i].Change {
			e.Type = raftpb.EntryConfChange.Enum()
		}
		converted[i] = e
	}
	return converted
}

// toLibrary returns the snapshot without its state, which the library does not need.
func (s snapshot) toLibrary() *raftpb.Snapshot {
	members := &raftpb.ConfState{}
	for _, m := range s.Membership.Members {
		if m.Role == Voter {
			members.Voters = append(members.Voters, uint64(m.ID))
		} else {
			members.Learners = append(members.Learners, uint64(m.ID))
		}
	}
	return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(s.Index), Term: new(s.Term), ConfState: members}}
}
