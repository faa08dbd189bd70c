//go:build integration

package runs

import (
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file is the judge. If a law fails for a program to which it does not apply, change the generator.

// The laws. The second, the fifth and the tenth have two halves, and the last has three parts.
const (
	lawWrapping   = "1: wrapping changes neither status nor effects"
	lawCrash      = "2: a crash repeats no work whose result was used"
	lawStop       = "2: a graceful stop gives the result of a crash"
	lawLosers     = "4: a loser delays the end by a minute at most"
	lawSleep      = "5: no sleep is short"
	lawDeadline   = "5: no attempt begins after its deadline"
	lawDeployment = "6: a harmless deployment stops nothing and changes no value"
	lawPrices     = "6: two applications that deploy other types apart get each value once, as it was meant"
	lawOrders     = "6: a call between them waits only while its value cannot be read, and never fails for that"
	lawHeaders    = "7: every attempt has the headers of the first start"
	lawDrain      = "8: a drain lets no attempt begin, and changes neither status nor effects"
	lawRenewal    = "9: an ID has one run at a time, and a retry gets its first response"
	lawOnce       = "10: an activity with AtMostOnce or one attempt begins once at most"
	lawOutcome    = "10: its outcome is true, and unknown only after an interruption or a plain error of AtMostOnce"
	lawPass       = "11: a pass hands on all that it has received"
	lawRepair     = "12: no repair repeats a successful activity with AtMostOnce that was not undone"
	lawReuse      = "13: a start joins the run, begins one or conflicts, as the table of policies says"
	lawMail       = "14: a starting signal is received once and in order, or is a dead letter for a reason"
	lawIdleness   = "14: no run or pass begins without a signal, and none stays open"
	lawApproval   = "14: a plain signal reaches no later pass"
	lawStatus     = "18: the status of an order says what stands"
	lawCleanup    = "18: a failed cleanup is a dead letter, unless its run has failed"
	lawTransfer   = "18: a failed update that no code has read is a dead letter"
	lawRename     = "6: a renamed field is never read as zero, also beside large types"
	lawRemoval    = "6: a workflow without code keeps the retention and the tombstones of the last program that had it"
	lawPaid       = "16: a cancelled order that registers each refund after its payment is paid exactly if it completes"
	lawGrace      = "16: a cancellation cuts no short attempt in half"
	lawContext    = "16: the context for libraries has ended exactly if the order is cancelled"
	lawReady      = "16: Ready sees a waiting signal, also after a cancellation"
	lawHandover   = "16: a cancelled order does not leave its refunds behind in a tail call"
	lawQuote      = "16: a cancellation does not pass for the error of an attempt"
	lawMistakes   = "15: a run is parked exactly at its mistakes, and corrected code gives it the right effects"
)

// precision is the few milliseconds to within which the laws state times.
const precision = 5 * time.Millisecond

// law judges the cases of the family that meets its conditions.
type law struct {
	name   string
	family string
	judge  func(*trial) error
}

var laws = []law{
	{lawWrapping, script.Wrappings, judgeWrapping},
	{lawCrash, script.Outages, judgeRepeats},
	{lawStop, script.Outages, judgeStops},
	{lawBooks, script.Sagas, judgeBooks},
	{lawAnswers, script.Sagas, judgeAnswers},
	{lawEnds, script.Sagas, judgeEnds},
	{lawForce, script.Sagas, judgeCharges},
	{lawLosers, script.Races, judgeLosers},
	{lawSleep, script.Clocks, judgeSleeps},
	{lawDeadline, script.Clocks, judgeDeadlines},
	{lawDeployment, script.Deployments, judgeValues},
	{lawPrices, script.Contracts, judgePrices},
	{lawOrders, script.Contracts, judgePriceOrders},
	{lawHeaders, script.Carriers, judgeHeaders},
	{lawDrain, script.Drains, judgeDrains},
	{lawRenewal, script.Renewals, judgeValues},
	{lawOnce, script.Wires, judgeBeginnings},
	{lawOutcome, script.Wires, judgeOutcomes},
	{lawPass, script.Passes, judgePasses},
	{lawRepair, script.Repairs, judgeRepairs},
	{lawToken, script.Repairs, judgeCharges},
	{lawReuse, script.Reuses, judgeValues},
	{lawMail, script.Mailboxes, judgeMail},
	{lawIdleness, script.Mailboxes, judgeIdleness},
	{lawApproval, script.Mailboxes, judgeApprovals},
	{lawStatus, script.Statuses, judgeStatus},
	{lawCleanup, script.Statuses, judgeCleanups},
	{lawIdentity, script.Doubts, judgeIdentities},
	{lawEvidence, script.Doubts, judgeEvidence},
	{lawHold, script.Doubts, judgeHold},
	{lawPaid, script.Cancellations, judgeCancelledBooks},
	{lawGrace, script.Cancellations, judgeGrace},
	{lawContext, script.Cancellations, judgeLibraryContext},
	{lawReady, script.Cancellations, judgeReady},
	{lawHandover, script.Cancellations, judgeHandover},
	{lawQuote, script.Cancellations, judgeQuote},
	{lawMistakes, script.Mistakes, judgeValues},
	{lawTransfer, script.Statuses, judgeTransfers},
	{lawRename, script.Renames, judgeValues},
	{lawRemoval, script.Removals, judgeValues},
	{lawParcel, script.Revivals, judgeParcels},
	{lawUnwanted, script.Revivals, judgeUnwanted},
	{lawBulk, script.Revivals, judgeBulk},
	{lawOverlap, script.Overlaps, judgeOverlaps},
	{lawBonus, script.Creations, judgeBonuses},
	{lawMember, script.Creations, judgeValues},
	{lawCrowd, script.Crowds, judgeFees},
	{lawQuestion, script.Questions, judgeValues},
}

// history is all that a law sees of one execution of a case.
type history struct {
	records []record

	// The outcome of the first run.
	status  string
	err     error
	endedAt time.Time // zero if it has not ended
}

func (h history) all(e event) []record {
	return slices.DeleteFunc(slices.Clone(h.records), func(r record) bool { return r.event != e })
}

// first returns the earliest record of an event with a key. Replays add later ones.
func (h history) first(e event, key string) (record, bool) {
	for _, r := range h.records {
		if r.event == e && r.Key == key {
			return r, true
		}
	}
	return record{}, false
}

// effects returns the key of each effect, sorted.
func (h history) effects() (keys []string) {
	for _, r := range h.all(done) {
		keys = append(keys, r.Key)
	}
	slices.Sort(keys)
	return keys
}

func judgeWrapping(t *trial) error {
	bare := t.variant(func(root *script.Node) { root.Args = nil })
	if t.endedAt.IsZero() || t.status != bare.status || !slices.Equal(t.effects(), bare.effects()) {
		return fmt.Errorf("wrapped: %s with %v; bare: %s with %v", t.status, t.effects(), bare.status, bare.effects())
	}
	return nil
}

func judgeRepeats(t *trial) error {
	users := map[string]string{}
	for _, r := range t.all(attempted) {
		if user, used := users[r.Key]; used {
			return fmt.Errorf("%s runs again at %v, although %s has used its result", r.Key, r.at, user)
		}
		for _, key := range r.Uses {
			users[key] = r.Key
		}
	}
	if t.endedAt.IsZero() {
		return fmt.Errorf("the run is still %s", t.status)
	}
	return nil
}

// judgeStops compares sets of effects, because judgeRepeats decides which ones may be repeated.
func judgeStops(t *trial) error {
	killed := t.variant(func(root *script.Node) {
		for _, n := range root.Body {
			if n.Op == "stop" {
				n.Op = "crash"
			}
		}
	})
	got := slices.Compact(t.effects())
	want := slices.Compact(killed.effects())
	if t.status != killed.status || !slices.Equal(got, want) {
		return fmt.Errorf("stopped: %s with %v; killed: %s with %v", t.status, got, killed.status, want)
	}
	return nil
}

// judgeLosers compares the end with that in a world where each loser succeeds just after it has lost.
func judgeLosers(t *trial) error {
	recovered := t.variant(func(root *script.Node) { root.Args = append(root.Args, "recovers") })
	if t.endedAt.IsZero() || recovered.endedAt.IsZero() {
		return fmt.Errorf("the run is %s, and %s if the partner recovers", t.status, recovered.status)
	}
	losers := map[string]bool{}
	for _, r := range t.all(attempted) {
		if r.Manner == staysDown || r.Manner == hangs {
			losers[r.Key] = true
		}
	}
	if late := t.endedAt.Sub(recovered.endedAt); late > time.Duration(len(losers))*time.Minute+precision {
		return fmt.Errorf("%d losers delay the end by %v", len(losers), late)
	}
	return nil
}

func judgeSleeps(t *trial) error {
	for _, end := range t.all(awake) {
		if start, _ := t.first(asleep, end.Key); end.at-start.at < end.Takes-precision {
			return fmt.Errorf("the sleep %s takes %v, want %v", end.Key, end.at-start.at, end.Takes)
		}
	}
	return nil
}

func judgeDeadlines(t *trial) error {
	for _, r := range t.all(attempted) {
		if r.Deadline != 0 && r.at > r.Deadline+precision {
			return fmt.Errorf("an attempt of %s begins %v after its deadline", r.Key, r.at-r.Deadline)
		}
	}
	return nil
}

func judgeValues(t *trial) error {
	for _, want := range t.all(sent) {
		got, ok := t.first(received, want.Key)
		if !ok {
			return fmt.Errorf("%s is lost or held up", want.Key)
		}
		for name, value := range got.fields {
			if value != want.fields[name] {
				return fmt.Errorf("%s of %s: got %q, want %q", name, want.Key, value, want.fields[name])
			}
		}
	}
	return nil
}

func judgeHeaders(t *trial) error {
	for _, r := range t.all(attempted) {
		if r.tenant != firstTenant {
			return fmt.Errorf("an attempt of %s has the tenant %q, want %q", r.Key, r.tenant, firstTenant)
		}
	}
	return nil
}

// judgeDrains compares lists of effects, because a drain repeats none.
func judgeDrains(t *trial) error {
	phase := serving
	for _, r := range t.records {
		switch {
		case r.event == operated:
			phase = r.Key
		case r.event == done && phase == drained, r.event == attempted && phase == drained:
			return fmt.Errorf("%s is at work at %v, after Drain has returned", r.Key, r.at)
		case r.event == attempted && phase == draining && !r.Inline: // the attempts of a step belong to one turn
			return fmt.Errorf("%s begins at %v, during a drain", r.Key, r.at)
		}
	}
	calm := t.variant(func(root *script.Node) { root.Args = append(root.Args, "calm") })
	if t.endedAt.IsZero() || t.status != calm.status || !slices.Equal(t.effects(), calm.effects()) {
		return fmt.Errorf("drained: %s with %v; undisturbed: %s with %v", t.status, t.effects(), calm.status, calm.effects())
	}
	return nil
}

func judgePasses(t *trial) error {
	if t.err != nil {
		return fmt.Errorf("the loop has no result: %w", t.err)
	}
	for _, want := range t.all(sent) {
		if got := slices.DeleteFunc(t.all(received), func(r record) bool { return r.Key != want.Key }); len(got) != 1 {
			return fmt.Errorf("%s was confirmed at %v, and the last state has it %d times", want.Key, want.at, len(got))
		}
	}
	return nil
}
