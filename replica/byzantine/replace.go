package byzantine

import (
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/codec"
)

// A replacement has three steps; docs/design/replica-components.md#a-byzantine-log-changes-its-members-by-epochs says why they are safe.
//
//  1. A quorum of the members that stay approves it. Their votes make a motion.
//  2. The log orders the motion like a request. Its slot is the last of the epoch.
//  3. A quorum signs the next epoch, with the hash of the state. This seal begins that epoch.

// ErrNotServing reports a node that has not joined its log yet, or has been replaced.
var ErrNotServing = errors.New("this node is not a serving member: ask another, or wait until it has joined")

// assembly is the sender of a motion. No node has this ID.
const assembly replica.ID = 0

// jumpsMax is the highest ID that may skip others, as in package raft. A member with the last
// possible ID would prevent all replacements, including its own.
const jumpsMax = 4_000_000_000

// Replacement puts a newcomer in the place of a member.
type Replacement struct {
	Old replica.ID
	New Member // from NewMember, with an ID above those of all members
}

// motion is the data of a request that ends the epoch.
type motion struct {
	Replacement Replacement
	Approvals   certificate
}

// approval is the replacement that this node's operator has approved last.
type approval struct {
	Epoch       uint64
	Replacement Replacement
}

func (a approval) statement() statement {
	return statement{Kind: approve, At: Position{View: a.Epoch << viewBits}, Digest: digestOf("replacement", a.Replacement)}
}

// ending is the result of the last slot of an epoch, until it is sealed.
type ending struct {
	next  Epoch
	state image
}

// Status is one node's knowledge of the members.
type Status struct {
	Epoch Epoch
	// Serving reports that the node is a member of Epoch, and has its state.
	Serving bool
	// Approved is the replacement that the node has approved in Epoch, and Approvals has the
	// members that are known to agree. The replacement happens when they are a Quorum.
	Approved  *Replacement `json:",omitempty"`
	Approvals []replica.ID `json:",omitempty"`
	Quorum    int
	// Behind has the members that have not reported, since this node's start, that they serve in
	// Epoch. They may still trust a removed key.
	Behind []replica.ID `json:",omitempty"`
}

// Status returns the members, and the progress of a replacement.
func (l *Log) Status() Status {
	s := Status{Epoch: l.epoch, Serving: l.serving(), Quorum: l.quorum}
	if a := l.approval(); a != nil {
		s.Approved = &a.Replacement
		s.Approvals = l.approvers(*a)
	}
	for _, id := range l.nodes {
		if !l.peers[id].serves {
			s.Behind = append(s.Behind, id)
		}
	}
	return copyOf(l.context, s)
}

// Approve gives this node's vote for a replacement. Call it only on the order of the node's operator.
// The replacement happens once a quorum of the members other than r.Old has approved it. Until then
// the log serves as before. Entries of r.Old that are not applied by then are dropped.
//
// The node stores the approval and repeats it until the epoch ends. It cannot be taken back: after
// the approval of another replacement, the node repeats only that one, but either may happen.
//
// Approve does not check the newcomer's address, and r.Old is removed even if no node can use it. On a
// network, call live.CheckAddress first.
//
// Approve returns nil if the replacement has happened already. Its error is ErrNotServing, or
// describes a mistake in r.
func (l *Log) Approve(r Replacement) error {
	if !l.serving() {
		return ErrNotServing
	}
	if m, ok := l.epoch.member(r.New.ID); ok && len(m.Proof) > 0 && m.digest() == r.New.digest() && !l.epoch.has(r.Old) {
		return nil
	}
	if err := l.checkReplacement(r); err != nil {
		return err
	}
	l.promises.Approval = &approval{l.epoch.Number, copyOf(l.context, r)}
	l.promiseStore.Replace(l.promises)
	l.say(l.promises.Approval.statement())
	return nil
}

func (l *Log) checkReplacement(r Replacement) error {
	proves := func(m Member) bool { return m.signed(l.config.Keys, r.New.digest(), r.New.Proof) }
	switch {
	case !l.epoch.has(r.Old):
		return fmt.Errorf("%v is not a member: name one of %v", r.Old, l.nodes)
	case r.Old == l.self:
		return fmt.Errorf("%v has no vote on its own replacement: approve it at the other members", r.Old)
	case l.quorum == len(l.nodes):
		return fmt.Errorf("a log of %d members has no quorum without one of them: start a new log", len(l.nodes))
	case r.New.ID <= slices.Max(l.nodes):
		return fmt.Errorf("the ID %v may have been used: choose one above %v", r.New.ID, slices.Max(l.nodes))
	case r.New.ID > max(slices.Max(l.nodes)+1, jumpsMax):
		return fmt.Errorf("%v would leave too few IDs for later members: use %d", r.New.ID, slices.Max(l.nodes)+1)
	case len(mustEncode(l.context, r.New)) > memberBytesMax:
		return fmt.Errorf("the description of %v is too large: want at most %d bytes", r.New.ID, memberBytesMax)
	case !proves(r.New):
		return fmt.Errorf("the Proof of %v is wrong: copy the whole result of NewMember, and check the Name of its keys", r.New.ID)
	}

	for _, m := range l.knownMembers() {
		if m.ID != r.New.ID && proves(m) {
			return fmt.Errorf("%v has the key of %v: make a new key", r.New.ID, m.ID)
		}
	}
	return nil
}

// approval returns this node's approval, or nil if it has given none in this epoch.
func (l *Log) approval() *approval {
	if a := l.promises.Approval; a != nil && a.Epoch == l.epoch.Number {
		return a
	}
	return nil
}

func (l *Log) approvers(a approval) []replica.ID {
	return slices.DeleteFunc(l.voters(a.statement()), func(id replica.ID) bool { return id == a.Replacement.Old })
}

// moveIfApproved makes the motion. It waits like any request, so a leader that ignores it is suspected.
func (l *Log) moveIfApproved() {
	a := l.approval()
	if a == nil || len(l.peers[assembly].pending) > 0 {
		return
	}
	if approvals, ok := l.certify(a.statement(), l.approvers(*a)); ok {
		l.broadcast(message{Requests: []request{{Node: assembly, Data: mustEncode(l.context, motion{a.Replacement, approvals})}}})
	}
}

// validMotion does not check the replacement itself: one of its approvers is honest, and has done so.
func (l *Log) validMotion(r request) bool {
	var m motion
	if r.Number != 0 || len(r.Signature) > 0 || codec.Decode(r.Data, &m) != nil {
		return false
	}
	_, ownVote := m.Approvals.Signatures[m.Replacement.Old]
	return !ownVote && m.Approvals.Statement == approval{l.epoch.Number, m.Replacement}.statement() &&
		l.signedBy(m.Approvals, approve, l.quorum)
}

// end stops the ordering after the slot of a motion.
func (l *Log) end(r request) {
	var m motion
	must(l.context, codec.Decode(r.Data, &m))
	state := l.image()
	l.ending = &ending{l.epoch.after(m.Replacement, l.last.slot(), state), state}
	l.say(l.epoch.sealStatement(l.ending.next))
}

// beginIfSealed begins the next epoch with this node's own state.
func (l *Log) beginIfSealed(c certificate) {
	if e := l.ending; e != nil && c.Statement == l.epoch.sealStatement(e.next) {
		l.begin([]Seal{{e.next, c.Signatures}}, snapshot{e.next.origin(), e.next.origin(), e.state})
	}
}
