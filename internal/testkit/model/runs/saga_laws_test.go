//go:build integration

package runs

import (
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the laws of a saga. They read only what a user would see: the partner's books, the accounts, the answers
// and the operator's lists. They know no policy, retention or rule of restarts.

const (
	lawBooks   = "3: the books balance"
	lawAnswers = "3: each answer belongs to its request"
	lawEnds    = "3: a right order ends by itself, and a cancelled one ends or names what it waits for"
)

// The events of customers and of the operator. The key of each record is the name of an order, or of an item.
const (
	responded event = "response"   // to a start; if the run has completed, Uses has the order that its result names
	sighted   event = "status"     // the order has a new status, or a new name
	calledOff event = "called off" // the order was cancelled or replaced
	posted    event = "balance"    // of an item in its account, at the end
)

// naming is a way in which Holdfast tells the operator that an order needs a person. A line in the log is none.
type naming string

const (
	namedParked     naming = "parked"
	namedUnknown    naming = "in doubt"
	namedUnrefunded naming = "left with a failed compensation"
	namedInLetter   naming = "named by a dead letter"
)

// hasReason reports whether a case gives Holdfast a reason to name an order. A guard that stops a right program has none.
func hasReason(root *script.Node, name naming) bool {
	features := root.Features()
	has := func(wanted ...string) bool {
		return slices.ContainsFunc(wanted, func(feature string) bool { return slices.Contains(features, feature) })
	}
	timerWins := func(n *script.Node) bool { return n.Has("raced") && n.Time("raced") < patience }
	hidesWork := has("limit", "scope") || slices.ContainsFunc(root.All(), timerWins)

	switch name {
	case namedParked:
		return has("restore") || (has("retry") && slices.ContainsFunc(root.All(), hasFixedChild))
	case namedUnknown:
		return hidesWork || has("wire", "wires")
	case namedUnrefunded:
		return has("stuck")
	case namedInLetter:
		return hidesWork
	}
	return false
}

func hasFixedChild(n *script.Node) bool {
	return n.Has("fixed") || n.Has("delegated") || n.Op == "prepay" || (n.Op == "child" && !n.Has("anonymous"))
}

// orders returns the names of all orders that customers have placed.
func (h history) orders() (names []string) {
	for _, r := range h.all(responded) {
		if !slices.Contains(names, r.Key) {
			names = append(names, r.Key)
		}
	}
	return names
}

// lastSighting returns the latest status of an order, or the zero record.
func (h history) lastSighting(order string) record {
	for _, r := range slices.Backward(h.records) {
		if r.event == sighted && r.Key == order {
			return r
		}
	}
	return record{}
}

func (h history) isCalledOff(order string) bool {
	_, found := h.first(calledOff, order)
	return found
}

// namings returns the ways in which an order is named at the end. An operator cannot see a name that a restart has removed.
// A letter names only the ID, and so all of its orders.
func (h history) namings(order string) (names []naming) {
	if name := h.lastSighting(order).name; name != "" {
		names = append(names, name)
	}
	if len(h.all(lettered)) > 0 {
		names = append(names, namedInLetter)
	}
	return names
}

// books returns the payments of each item. The partner honours idempotency keys, and refunds only money that it has.
func (h history) books() map[string]int {
	books := map[string]int{}
	seen := map[string]bool{}
	for _, r := range h.records {
		switch {
		case r.event == posted:
			books[r.Key] += r.amount
		case seen[r.id]:
		case r.event == charged:
			books[r.Key]++
		case r.event == refunded && books[r.Key] > 0:
			books[r.Key]--
		}
		seen[r.id] = true
	}
	return books
}

// judgeBooks wants each effect of a completed order to stand once, and none of any other, unless that order is named for a reason.
func judgeBooks(t *trial) error {
	books := t.books()
	for _, order := range t.orders() {
		status := t.lastSighting(order).status
		isExcused := slices.ContainsFunc(t.namings(order), func(name naming) bool { return hasReason(t.root, name) })
		if isExcused || status == "running" { // judgeEnds decides about an open order
			continue
		}

		want := 0
		if status == "completed" {
			want = 1
		}
		for _, n := range t.root.All() {
			for _, effect := range effectsIn(order, n) {
				if books[effect] != want {
					return fmt.Errorf("order %s is %q, and %s stands %d times", order, status, effect, books[effect])
				}
			}
		}
	}
	return nil
}

// judgeAnswers wants a result to follow from the caller's own input, and an order that was called off to stay so.
func judgeAnswers(t *trial) error {
	for i, r := range t.records {
		before := history{records: t.records[:i]}
		earlier := before.lastSighting(r.Key).status
		switch {
		case r.event == responded && r.status == "completed" && r.Uses[0] != r.Key:
			return fmt.Errorf("the caller of order %s gets the result of %s", r.Key, r.Uses[0])
		case r.event == responded && r.status == "running" && earlier == "completed":
			return fmt.Errorf("the caller of order %s hears that it is running, after it has completed", r.Key)
		case r.event == consented && r.Uses[0] != r.Key && before.isCalledOff(r.Uses[0]):
			return fmt.Errorf("order %s goes on with the consent for %s, which was called off", r.Key, r.Uses[0])
		case r.event == sighted && r.status == "completed" && before.hasEndedCalledOff(r.Key):
			return fmt.Errorf("order %s completes, after it was called off and had ended", r.Key)
		}
	}
	return nil
}

// hasEndedCalledOff reports whether an order has ended without a result after its customer has called it off.
func (h history) hasEndedCalledOff(order string) bool {
	isCalledOff := false
	for _, r := range h.records {
		switch {
		case r.Key != order:
		case r.event == calledOff:
			isCalledOff = true
		case r.event == sighted && isCalledOff && (r.status == "failed" || r.status == "cancelled"):
			return true
		}
	}
	return false
}

// judgeEnds sees a history in which the operator has followed the cause of a cancelled order that waits.
func judgeEnds(t *trial) error {
	isParked := false
	for _, order := range t.orders() {
		for _, name := range t.namings(order) {
			if !hasReason(t.root, name) {
				return fmt.Errorf("order %s is %s without a reason", order, name)
			}
			isParked = isParked || name == namedParked
		}
	}
	if t.status == "running" && !isParked {
		return errors.New("the last order is still open")
	}
	return nil
}
