package raft

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	etcd "go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"

	"github.com/holdfast-io/holdfast/replica"
)

// ErrNotLeader reports a request that only the leader accepts.
var ErrNotLeader = errors.New("this node does not lead")

// membersMax limits the members. The leader sends every entry to each of them.
const membersMax = 32

// jumpsMax is the highest ID that may skip others. IDs only grow, so a jump above it could use up all of them.
const jumpsMax = 4_000_000_000

// Role is the part of a node in a log. It is empty for a node that was not added yet.
type Role string

// The roles. The values are stored.
const (
	Voter   Role = "voter"   // counts for majorities, and may lead
	Learner Role = "learner" // only receives entries
	Joining Role = "joining" // a learner that becomes a voter when it has caught up
	Removed Role = "removed" // no member, for good
)

// Member is a node of a log.
type Member struct {
	ID      replica.ID
	Role    Role
	Address string // for Context.Reach; may be empty
}

// Progress is a member as the leader sees it. On other nodes, only Member is set.
type Progress struct {
	Member
	Stored  uint64 // index up to which it has the leader's entries
	Active  bool   // it has answered within the last 20 heartbeats
	Foreign bool   // it has run in another group, and gets no entries
}

// Status is one node's view of a log.
type Status struct {
	Leader  replica.ID // 0: none is known
	Term    uint64
	Leading bool // this node leads, and has applied all entries of earlier terms
	Role    Role // of this node
	Applied uint64
	Members []Progress // in the order of their IDs
	// Waiting says for whom a first voter waits that has neither entries nor a leader; see Config.Wary.
	Waiting string
}

// Leader returns the node that leads, as far as this one knows; 0 if it knows none.
func (l *Log) Leader() replica.ID { return l.leader }

func (l *Log) leading() bool {
	return l.leader == l.context.Self() && l.appliedTerm == l.storage.ballot.Term
}

// Status returns this node's view of the log.
func (l *Log) Status() Status {
	self := l.context.Self()
	s := Status{Leader: l.leader, Term: l.storage.ballot.Term, Leading: l.leading(), Role: l.membership.role(self), Applied: l.applied}
	s.Waiting = l.waiting()
	if l.removed {
		s.Role = Removed
	}
	stored := map[replica.ID]uint64{}
	l.node.WithProgress(func(id uint64, _ etcd.ProgressType, p tracker.Progress) { stored[replica.ID(id)] = p.Match })
	for _, m := range l.membership.Members {
		p := Progress{Member: m}
		if l.leader == self {
			p.Stored, p.Active = stored[m.ID], m.ID == self || l.peers[m.ID].silent < quorumTicks
			p.Foreign = l.peers[m.ID].foreign
		}
		s.Members = append(s.Members, p)
	}
	return s
}

// Change proposes to add a member, to give it another role, or to remove it. A new member needs
// a higher ID than all before it, and above 4,000,000,000 the next one. A node that is to be a Voter is
// Joining until it has caught up.
//
// The proposal may be lost, for example while another change is in progress: repeat it until
// Status shows it. The error is ErrNotLeader, or says why the change is invalid.
func (l *Log) Change(m Member) error {
	if !l.leading() {
		return ErrNotLeader
	}
	if p := l.peers[m.ID]; p != nil && p.foreign && m.Role != Removed {
		return foreignError(m.ID)
	}
	now := l.membership.role(m.ID)
	if m.Role == Voter || m.Role == Joining {
		if m.Role = Joining; now == Voter {
			return nil
		}
	}
	if now != "" && m.Role == now {
		return nil
	}
	if _, err := l.membership.with(m); err != nil {
		return err
	}
	if next := l.membership.Highest + 1; now == "" && m.ID > max(next, jumpsMax) {
		return fmt.Errorf("%v would leave too few IDs for later members: use %d", m.ID, next)
	}
	l.proposeChange(m)
	return nil
}

func (l *Log) proposeChange(m Member) {
	kind := raftpb.ConfChangeAddLearnerNode
	if m.Role == Voter {
		kind = raftpb.ConfChangeAddNode
	} else if m.Role == Removed {
		kind = raftpb.ConfChangeRemoveNode
	}
	change := &raftpb.ConfChange{Type: &kind, NodeId: new(uint64(m.ID)), Context: []byte(string(m.Role) + " " + m.Address)}
	_ = l.node.ProposeConfChange(change) // callers repeat it
	l.batchTimer.Set(0)
}

// applyChange applies a committed change. It is valid, because the library accepts a change only
// when all earlier ones are applied.
func (l *Log) applyChange(data []byte) {
	change := &raftpb.ConfChange{}
	must(proto.Unmarshal(data, change))
	role, address, _ := strings.Cut(string(change.Context), " ")
	next, err := l.membership.with(Member{ID: replica.ID(change.GetNodeId()), Role: Role(role), Address: address})
	must(err)
	l.node.ApplyConfChange(change)
	l.setMembership(next)
	// A new member accepts only a snapshot that names it. Without the first entry it gets one
	// even if it was started without Config.Join, with wrong first voters.
	l.lean.offer = nil
	l.takeSnapshot(firstIndex+1, atOnce)
}

// promote makes a voter of a joining member that has all entries which were applied a tick ago.
func (l *Log) promote() {
	goal := l.clock.applied
	l.clock.applied = l.applied
	if !slices.ContainsFunc(l.membership.Members, func(m Member) bool { return m.Role == Joining }) {
		return
	}
	for _, p := range l.Status().Members {
		if p.Role == Joining && p.Active && p.Stored > 0 && p.Stored >= goal {
			l.proposeChange(Member{ID: p.ID, Role: Voter})
			return
		}
	}
}

// HandOver asks the active voter with the most entries to lead, without an election timeout. It
// reports false if this node does not lead or there is no such voter. This node's proposals wait for
// up to 20 heartbeats, and are lost if the other node then leads. Those of other nodes are lost meanwhile.
func (l *Log) HandOver() bool {
	var best Progress
	for _, p := range l.Status().Members {
		if p.ID != l.context.Self() && p.Role == Voter && p.Active && p.Stored >= best.Stored {
			best = p
		}
	}
	if best.ID != 0 {
		l.HandOverTo(best.ID)
	}
	return best.ID != 0
}

// HandOverTo is HandOver to a voter of the caller's choice. It does nothing if this node does not lead.
func (l *Log) HandOverTo(id replica.ID) {
	if l.leader == l.context.Self() {
		l.node.TransferLeader(uint64(id))
		l.batchTimer.Set(0)
	}
}

// IsHandingOver reports whether a hand-over has neither succeeded nor been given up.
func (l *Log) IsHandingOver() bool { return l.node.BasicStatus().LeadTransferee != 0 }

// firstSnapshot returns the snapshot of a node without data.
func (l *Log) firstSnapshot() snapshot {
	if l.config.Join {
		return snapshot{}
	}
	var first membership
	for _, id := range slices.Sorted(slices.Values(l.context.Nodes())) {
		first.Members, first.Highest = append(first.Members, Member{ID: id, Role: Voter, Address: l.config.Addresses[id]}), id
	}
	return snapshot{Index: firstIndex, Term: 1, Membership: first}
}

func (l *Log) setMembership(next membership) {
	peers := map[replica.ID]*peer{}
	for _, m := range next.Members {
		peers[m.ID] = cmp.Or(l.peers[m.ID], &peer{silent: quorumTicks})
		if m.Address != "" && l.config.Addresses[m.ID] == "" && m.ID != l.context.Self() {
			l.context.Reach(m.ID, m.Address)
		}
	}
	for _, id := range slices.Concat(l.context.Nodes(), slices.Sorted(maps.Keys(l.peers))) {
		if next.role(id) == Removed && !slices.Contains(l.departed, id) {
			l.departed = append(l.departed, id)
			l.departure.Set(departureTicks * l.config.Heartbeat)
		}
	}
	l.membership, l.peers, l.changed = next, peers, true
}

// disconnect makes the runtime forget the removed nodes.
func (l *Log) disconnect() {
	for _, id := range l.departed {
		l.context.Reach(id, "")
	}
	l.departed = nil
}

// membership is the list of members after an entry. A value never changes.
type membership struct {
	Members []Member   // in the order of their IDs
	Highest replica.ID // of all members so far
}

func (s membership) index(id replica.ID) int {
	return slices.IndexFunc(s.Members, func(m Member) bool { return m.ID == id })
}

func (s membership) role(id replica.ID) Role {
	if i := s.index(id); i >= 0 {
		return s.Members[i].Role
	}
	if id <= s.Highest {
		return Removed
	}
	return ""
}

// with returns the membership after a change.
func (s membership) with(m Member) (membership, error) {
	members, i := slices.Clone(s.Members), s.index(m.ID)
	switch {
	case !slices.Contains([]Role{Voter, Learner, Joining, Removed}, m.Role):
		return s, fmt.Errorf("the role of %v is %q: want Voter, Learner or Removed", m.ID, m.Role)
	case i >= 0 && m.Role == Removed:
		members = slices.Delete(members, i, i+1)
	case i >= 0:
		members[i].Role = m.Role
	case m.Role == Removed:
		return s, fmt.Errorf("%v is not a member", m.ID)
	case s.Highest == math.MaxUint32:
		return s, fmt.Errorf("%v has used up all IDs: move the data to a new log", s.Highest)
	case m.ID <= s.Highest:
		return s, fmt.Errorf("%v is not a new ID: use %d or a higher one", m.ID, s.Highest+1)
	case len(members) >= membersMax:
		return s, fmt.Errorf("the log has %d members: remove one first", len(members))
	default:
		members = append(members, m)
	}
	if !slices.ContainsFunc(members, func(m Member) bool { return m.Role == Voter }) {
		return s, fmt.Errorf("%v is the last voter: add another one first", m.ID)
	}
	return membership{Members: members, Highest: max(s.Highest, m.ID)}, nil
}
