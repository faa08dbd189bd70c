package lock

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file keeps the runs apart that work under the locks of one holder. Their requests carry the holder's lock, so
// the real key cannot tell them apart. Each of them locks a lent key instead. See docs/design/locks.md#children-and-lent-keys.

// Borrows reports whether a run works under the locks of its parent.
func Borrows(w *msg.Workflow) bool { return !w.Hold.IsZero() }

// Lent returns the key that a run locks in place of one that it borrows. It is the same for all runs at one depth
// below a lender, so a child never waits for its parent. Its name does not show the lender, which a caller may not know.
// It is a valid key, so that an operator can release it.
func Lent(key msg.Ref, w *msg.Workflow) msg.Ref {
	lender := lenderOf(w)
	sum := msg.FingerprintOf(key.Key, lender.Workflow.Namespace, lender.Workflow.Kind, lender.Workflow.Key, fmt.Sprint(lender.Run, " ", len(w.Chain)))
	suffix := fmt.Sprintf(" (lent %x)", sum[:8])
	shown := key.Key[:min(len(key.Key), msg.KeyBytesMax-len(suffix))]
	key.Key = strings.ToValidUTF8(shown, "") + suffix
	return key
}

// lenderOf returns the nearest ancestor of a borrowing run that updates none of its keys together with others.
func lenderOf(w *msg.Workflow) msg.Holder {
	if len(w.Chain) == 0 {
		return w.Hold
	}
	return w.Chain[0]
}

// chainBelow returns the Chain of the requests of a borrowing run. It names the run and its ancestors. The first entry
// is the lender of the run's children, and the outermost holder stays last, for HolderOf.
func chainBelow(run msg.Holder, w *msg.Workflow) []msg.Holder {
	if hasUpdates(w.Locks) { // its children have to meet those of its siblings
		return slices.Concat([]msg.Holder{lenderOf(w), run}, w.Chain)
	}
	return slices.Concat([]msg.Holder{run}, w.Chain)
}

func hasUpdates(keys []msg.LockKey) bool {
	return slices.ContainsFunc(keys, func(k msg.LockKey) bool { return k.Shared && k.Updates })
}

// Bequest returns a release that gives the locks of a run to its heir, the run after a restart. No other run gets them in between.
func Bequest(holder, heir msg.Holder, keys []msg.LockKey) *msg.Message {
	m := Release(holder, keys)
	m.Chain = []msg.Holder{heir}
	return m
}

// HeirOf returns the run that gets the locks of a release, or zero.
func HeirOf(release *msg.Message) msg.Holder {
	if len(release.Chain) == 0 {
		return msg.Holder{}
	}
	return release.Chain[0]
}
