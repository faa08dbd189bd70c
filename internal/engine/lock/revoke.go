package lock

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file takes the keys of its parent away from a run that is terminated or restarted. Its requests and those of
// its descendants may still be under way, so the real keys must refuse them before another run continues.
// See docs/design/locks.md#revoking-a-stopped-child.
//
// The mode with Updates and without Shared is that of no lock. In a list of keys it marks a real key that a run
// borrows, and among the stored holders of a key it marks a revoked borrower.

// WithBorrowed returns the keys for the header of a run: the real keys that it borrows, and those that it locks.
func WithBorrowed(borrowed, own []msg.LockKey) []msg.LockKey {
	if len(borrowed) == 0 {
		return own
	}
	keys := slices.Concat(borrowed, own)
	for n := range borrowed {
		keys[n].Updates = true
	}
	return keys
}

// IsBorrowed reports whether an entry is a real key that a run borrows.
func IsBorrowed(k msg.LockKey) bool { return k.Updates && !k.Shared }

// Split returns the two parts of the keys in a header.
func Split(keys []msg.LockKey) (borrowed, own []msg.LockKey) {
	count := 0
	for count < len(keys) && IsBorrowed(keys[count]) {
		count++
	}
	return keys[:count:count], keys[count:]
}

// Revocation returns a release that first revokes a run at the borrowed keys. It then returns to the run's
// workflow, so that it reaches the own keys by the way of the run's request, and does not overtake that.
func Revocation(run msg.Holder, borrowed, own []msg.LockKey) *msg.Message {
	return Release(run, slices.Concat(borrowed, []msg.LockKey{{Ref: run.Workflow}}, own))
}

// Revoke returns the changes with which the key refuses a borrower from now on. Only an exclusive holder lends the
// right to update. It loses its lock if the key has no room for another revoked run.
func (k *Key) Revoke(run msg.Holder) []msg.LockChange {
	switch {
	case !k.IsExclusive() || slices.Contains(k.revoked, run):
		return nil
	case len(k.revoked) >= revokedMax:
		return []msg.LockChange{{Holder: k.Holders[0].Holder, Released: true}}
	}
	return []msg.LockChange{{Holder: run, Released: true, Updates: true}}
}

// revokedMax bounds the revoked runs of one key, which are stored with it: about 1 MiB with ids of 100 bytes.
const revokedMax = 10_000

// Revoked returns the revoked runs of the key in the form that AddHolder takes.
func (k *Key) Revoked() (list []msg.LockHolder) {
	for _, run := range k.revoked {
		list = append(list, msg.LockHolder{Holder: run, Updates: true})
	}
	return list
}

// revokedSender returns the revoked run that has sent a message or is an ancestor of its sender, or nil.
func (k *Key) revokedSender(m *msg.Message) *msg.Holder {
	if k == nil {
		return nil
	}
	caller := msg.Holder{Workflow: m.ReplyTo.Target, Run: m.ReplyTo.Run} // the Chain of a run's tail call lacks the run
	for n, run := range k.revoked {
		if run == caller || slices.Contains(m.Chain, run) {
			return &k.revoked[n]
		}
	}
	return nil
}

// KeepsRevoked reports whether a revoked run, or a descendant of one, waits for a message that has to wait for the key.
func (k *Key) KeepsRevoked(m *msg.Message) bool {
	return (m.Kind == msg.MessageTailCall || m.Kind == msg.MessageSend) && m.ReplyTo.Workflow() && k.revokedSender(m) != nil
}

// hasEarlierRun reports whether another run of the same workflow still holds the key. Its release is under way.
func (k *Key) hasEarlierRun(run msg.Holder) bool {
	return slices.ContainsFunc(k.Holders, func(h msg.LockHolder) bool {
		return h.Holder.Workflow == run.Workflow && h.Holder.Run < run.Run
	})
}
