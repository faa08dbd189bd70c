package byzantine

import (
	"slices"

	"github.com/holdfast-io/holdfast/replica"
)

// hasState is false only while the node waits for the state of the Epoch in its configuration.
func (l *Log) hasState() bool { return l.epoch.contains(l.last.Statement.At) }

func (l *Log) serving() bool { return l.hasState() && l.epoch.has(l.self) }

// ordering reports whether the node may vote for further slots of its epoch, and apply them.
func (l *Log) ordering() bool { return l.serving() && l.ending == nil }

// removed relies on the rule that the ID of a newcomer is above those of all members.
func (l *Log) removed() bool { return !l.epoch.has(l.self) && l.self < slices.Max(l.nodes) }

// knownMembers returns the present members and the former ones that the node knows of, some repeatedly.
func (l *Log) knownMembers() []Member {
	members := slices.Concat(firstEpoch(l.context.Nodes()).Members, l.config.Epoch.Members, l.epoch.Members)
	for _, s := range l.seals {
		members = append(members, s.Next.Members...)
	}
	return members
}

// setEpoch forgets all votes of earlier epochs. The requests of the members that stay remain pending.
func (l *Log) setEpoch(e Epoch) {
	l.epoch = e
	l.nodes = e.ids()
	l.senders = append(e.ids(), assembly)
	l.liars, l.quorum = thresholds(len(l.nodes), l.counter != nil)
	peers := map[replica.ID]*peer{}
	for _, id := range append(e.ids(), assembly, l.self) {
		p := &peer{votes: map[kind]vote{}, pending: map[uint64]request{}}
		if old := l.peers[id]; old != nil && id != assembly {
			p.next, p.pending = old.next, old.pending
		}
		peers[id] = p
	}
	l.peers = peers
	l.ending = nil
	l.offered = proposal{}
	l.change = viewChange{opening: e.origin()}
	if l.View() < e.firstView() {
		l.promises.View = e.origin()
	}
}

// trustConfiguredEpoch skips to the Epoch of the configuration, if the stored one is older. The node
// stores nothing of it before a snapshot confirms it, so a mistake in it can be corrected.
func (l *Log) trustConfiguredEpoch() {
	e := *l.config.Epoch
	if e.Number > l.epoch.Number {
		l.setEpoch(e)
		l.seals = nil
		l.rebase(snapshot{})
	}
	l.context.Check(e.Number < l.epoch.Number || e.digest() == l.epoch.digest(),
		"epoch %d in the configuration differs from the stored one: correct it, or replace this node", e.Number)
	l.meetMembers()
}

// meetMembers checks this node's key against the epoch, and updates the peers of the runtime.
func (l *Log) meetMembers() {
	keys := l.config.Keys
	l.context.Check(!l.epoch.has(l.self) || l.epoch.signed(keys, l.self, Digest{}, keys.Sign(Digest{})),
		"epoch %d has another key for %v: use the Keys that were passed to NewMember", l.epoch.Number, l.self)
	if l.epoch.Number > 0 {
		l.epoch.reach(l.context, l.knownMembers())
	}
}

// begin moves to the epoch of the last seal, with a snapshot of it. Both are stored in one step, so a
// node that has left an epoch can bring any other member along.
func (l *Log) begin(seals []Seal, s snapshot) {
	all := slices.Concat(l.seals, seals)
	l.seals = slices.Clone(all[max(len(all)-SealsMax, 0):])
	l.setEpoch(seals[len(seals)-1].Next)
	l.context.Note("begins epoch %d with %v", l.epoch.Number, l.nodes)
	l.meetMembers()
	l.install(s)
	l.compact()
}

// bringAlong sends the seals and the state to a member that is in an earlier epoch, once in a heartbeat.
func (l *Log) bringAlong(to replica.ID, epoch uint64) {
	seals := sealsAfter(l.seals, epoch)
	if p := l.peers[to]; len(seals) > 0 && !p.helped && to != l.self {
		p.helped = true
		l.sendSnapshot(to, seals)
	}
}

// after returns a copy of the log in the epoch of the last seal, which serves only to verify.
func (l *Log) after(seals []Seal) (future Log, valid bool) {
	future = *l
	for _, next := range seals {
		if !future.epoch.sealedBy(next, l.config.Keys, l.quorum) {
			return future, false
		}
		future.epoch = next.Next
	}
	return future, true
}

// receiveSeals checks each seal with the keys of the epoch before, and the snapshot with those of the last.
func (l *Log) receiveSeals(seals []Seal, s *snapshot) bool {
	if len(seals) > SealsMax || s == nil {
		return false
	}
	seals = sealsAfter(seals, l.epoch.Number)
	if len(seals) == 0 || l.removed() {
		return true
	}

	first := seals[0].Next
	if l.ending != nil && first.digest() != l.ending.next.digest() {
		return false
	}

	future, sealed := l.after(seals)
	if !sealed || !future.epoch.has(l.self) || !future.validSnapshot(*s) || s.Commits.slot() < l.last.slot() {
		return false
	}

	// Old keys are more likely to have leaked, and a newcomer has no need to trust them.
	l.context.Check(first.has(l.self), "epoch %d is too old for %v to join from: set Epoch from the Status of a member", l.epoch.Number, l.self)
	l.begin(seals, *s)
	return true
}
