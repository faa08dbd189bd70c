package queue

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file recalls the permits of invocations that wait for their service, while they keep a callee waiting. A callee
// has the highest priority, so it gets the permit that comes back. See docs/design/service-limits.md#callees.

var levelOfCallees = number(^msg.PriorityCallee)

func (t *turn) handleOffer(id string, n *msg.Note) {
	if _, granted := t.permits.get(id); granted {
		t.offers.put(prefixOf(n.Key)+id, []byte(n.Affinity))
	}
	t.refresh(t.key(n.Key))
	t.settle()
}

// handleInUse goes on to the next offer.
func (t *turn) handleInUse(_ string, n *msg.Note) {
	t.refresh(t.key(n.Key))
	t.settle()
}

func (t *turn) isOffered(id string, p *permit) (found bool) {
	if t.settings.Service != 0 {
		_, found = t.offers.get(prefixOf(p.Key) + id)
	}
	return found
}

// recallInKey recalls a permit of a key whose own limits hold a callee.
func (t *turn) recallInKey(k *key) {
	if k.Level == levelOfCallees && k.Ready == "" {
		t.recall(k.prefix)
	}
}

// recallInTotal recalls any permit if only the total limits hold a callee.
func (t *turn) recallInTotal() {
	if t.settings.Service == limitApplies && !t.settings.isHeld() && t.ready.has(levelOfCallees) {
		t.recall("")
	}
}

// recall takes up the first offer with a prefix. One in a turn is enough, because its answer makes another turn.
func (t *turn) recall(prefix string) {
	entry, affinity := t.offers.first(prefix)
	if entry == "" || slices.Contains(t.recalled, prefix) {
		return
	}
	t.recalled = append(t.recalled, prefix)
	t.offers.remove(entry)
	length, rest := cutNumber(entry)
	t.send(rest[length:], string(affinity), msg.PermitRecall, msg.Note{})
}
