//go:build integration

package runs

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// The parts of the law about requests that may be repeats.
const (
	lawIdentity = "17: a request to another application takes effect once at most, and its outcome is true"
	lawEvidence = "17: such a request waits for an operator only after a restore, or after it may have arrived and a retention has passed"
	lawHold     = "17: restored data does nothing, and refuses changes, until its activation"
)

func judgeIdentities(t *trial) error {
	debits := map[string]int{}
	for _, r := range t.all(debited) {
		if debits[r.Key]++; debits[r.Key] > 1 {
			return fmt.Errorf("line %s was debited twice", r.Key)
		}
	}
	for _, r := range t.all(answered) {
		if r.id != isUnknown && (r.id == succeeds) != (debits[r.Key] == 1) {
			return fmt.Errorf("line %s has got a %s, and was debited %d times", r.Key, r.id, debits[r.Key])
		}
	}
	return nil
}

func judgeHold(t *trial) error {
	at := slices.IndexFunc(t.records, func(r record) bool { return r.event == restored })
	if at >= 0 && t.records[at+1].event != activated {
		return fmt.Errorf("before the activation: %v", t.records[at+1])
	}
	return nil
}

func judgeEvidence(t *trial) error {
	by := t.root.Word("by")
	isRestored := t.root.Contains("restore")
	isLong := slices.ContainsFunc(t.root.Body, func(n *script.Node) bool { return n.Time("for") > keyLife })
	mayDoubt := (isRestored && (by == "" || by == "send")) || (isLong && t.root.Contains("cut", "down", "sever", "abandon"))

	isDoubted, isParked := len(t.all(doubted)) > 0, len(t.all(heldBack)) > 0
	switch {
	case isDoubted && !mayDoubt:
		return errors.New("a request is in doubt")
	case isParked && (!isRestored || !slices.Contains([]string{"child", script.ByNewKey, script.ByNewID, script.ByNewDebtor}, by)):
		return errors.New("the order is parked")
	case !isParked && t.status != "completed":
		return fmt.Errorf("the order is %s", t.status)
	case isDoubted || isParked || len(t.all(givenUp)) > 0 || t.root.Contains("retype"):
		return nil
	}

	for line, n := range t.root.Number() {
		if _, found := t.first(debited, strconv.Itoa(line)); n != nil && n.Op == "line" && !found {
			return fmt.Errorf("line %d was never debited", line)
		}
	}
	return nil
}
