//go:build integration

package ordinary

import (
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/tally"
)

// knownFault is harm that the last release does by itself, when a process stops or gives up a log group.
type knownFault struct {
	name string
	harm tally.Harm
	when func(h handover, began time.Time) bool
	text *regexp.Regexp // captures the process at fault, or the payment that leads to it
}

// repeatable matches the calls that may reach the partner twice after a cut.
const repeatable = `^(?:charge|compute|fetch|file|item|lookup|occupy|refund|render|ship|notify) .*`

// timedOut matches the complaints of a stop that times out, and so closes its parts under running work. Other errors
// might come from the data of the newer build.
const timedOut = `(?:shop: stop: |stop with|\{.*"error":".*(?:closed|canceled|deadline exceeded))`

var knownFaults = []knownFault{
	{"a call behind a lock fails the stop", tally.FailedStep, duringOld, regexp.MustCompile(`^stop (\S+): exit code 1 after ` + timedOut)},
	{"a failed stop logs errors", tally.LoggedError, duringOld, regexp.MustCompile(`^(\S+): ` + timedOut)},
	{"a cut activity runs again", tally.RepeatedActivity, cutByOld, regexp.MustCompile(repeatable + `: first by (\S+) `)},
	{"a cut call may arrive after its repeat", tally.RepeatedActivity, duringOld, regexp.MustCompile(repeatable + `, again by (\S+)`)},
	{"a server does not mark attempts as repeatable", tally.RepeatedActivity, cutUnmarked, regexp.MustCompile(`^item .*: first by (\S+) `)},
	{"a cut payment has no outcome", tally.UnknownOutcome, cutByOld, regexp.MustCompile(`^(payment-\d+): `)},
	{"a stopping server refuses its own activity", tally.FailedRun, cutByOld, regexp.MustCompile(`^(payment-\d+) ended at \S+ got unavailable: `)},
	{"a cut or refused payment is not booked", tally.WrongBooks, cutByOld, regexp.MustCompile(`^(payment-\d+) was wired .* booked 0 times$`)},
}

// attemptAgeMax bounds the age of an attempt that a handover can cut: twice the longest activity, and a second until
// a heartbeat is stored. A repeat of an older one means that its result was lost.
const attemptAgeMax = 5 * time.Second

// handover is a period in which a process gives up work.
type handover struct {
	process, build string
	from, until    time.Time

	servedLastRelease bool // see process
}

// cutAfter is the time into a worker's stop from which its timeout of 30 seconds may cut an item, on a busy machine.
const cutAfter = 28 * time.Second

func duringOld(h handover, began time.Time) bool {
	return h.build == lastRelease && !began.Before(h.from)
}

func cutByOld(h handover, began time.Time) bool { return duringOld(h, began.Add(attemptAgeMax)) }

// cutUnmarked is the only case in which a newer process inherits a fault. Without the mark, a worker must assume
// AtMostOnce, so it lets the endless activity run until its timeout (docs/adr/0205).
func cutUnmarked(h handover, began time.Time) bool {
	return h.servedLastRelease && began.Sub(h.from) >= cutAfter
}

// evidence tells the faults of the last release from all others.
type evidence struct {
	handovers []handover
	wired     func(payment string) (process string, at time.Time, ok bool)
}

// explain returns the known fault of a finding, or "". The harmed work must have run in a process that can have the fault,
// at a handover of that process.
func (e evidence) explain(f tally.Finding) string {
	for _, fault := range knownFaults {
		match := fault.text.FindStringSubmatch(f.Text)
		if match == nil || fault.harm != f.Harm {
			continue
		}
		process, at, wired := e.wired(match[1])
		if !wired {
			process = match[1]
			at = f.Began
		}
		// A payment that was cut before it reached the partner has left no trace of its process.
		untraced := f.Harm == tally.UnknownOutcome && !wired
		if slices.ContainsFunc(e.handovers, func(h handover) bool {
			return fault.when(h, at) && (h.process == process || untraced) && !at.After(h.until)
		}) {
			return fault.name
		}
	}
	return ""
}

func TestKnownFaultsExplainOnlyTheHandoversOfTheLastRelease(t *testing.T) {
	stop := time.Unix(1000, 0)
	e := evidence{
		handovers: []handover{
			{"old", lastRelease, stop, stop.Add(time.Second), false},
			{"new", "tree", stop, stop.Add(time.Hour), false},
			{"mixed", "tree", stop, stop.Add(30 * time.Second), true},
		},
		wired: func(payment string) (string, time.Time, bool) {
			process, ok := map[string]string{"payment-1": "old", "payment-2": "new"}[payment]
			return process, stop, ok
		},
	}
	for _, c := range []struct {
		harm  tally.Harm
		text  string
		after time.Duration
		known bool
	}{
		{tally.RepeatedActivity, "ship order-1: first by old (attempt 1), again by new", -time.Second, true},
		{tally.RepeatedActivity, "ship order-1: first by old (attempt 1), again by new", -time.Minute, false},
		{tally.RepeatedActivity, "ship order-1: first by new (attempt 1), again by old", -time.Millisecond, false},
		{tally.RepeatedActivity, "ship order-1: first by new (attempt 1), again by old", 0, true},
		{tally.RepeatedActivity, "wire payment-1: first by new (attempt 1), again by old", 0, false},
		{tally.RepeatedActivity, "item 7 of export-1: first by mixed (attempt 1), again by old", cutAfter, true},
		{tally.RepeatedActivity, "item 7 of export-1: first by mixed (attempt 1), again by old", 2 * time.Second, false},
		{tally.RepeatedActivity, "item 7 of export-1: first by new (attempt 1), again by old", cutAfter, false},
		{tally.RepeatedActivity, "ship order-1: first by mixed (attempt 1), again by old", cutAfter, false},
		{tally.RepeatedActivity, "wire payment-1: first by old (attempt 1), again by new", 0, false},
		{tally.WrongBooks, "payment-1 was wired by old, and booked 0 times", 0, true},
		{tally.WrongBooks, "payment-1 was wired by old, and booked 2 times", 0, false},
		{tally.WrongBooks, "payment-1 has completed, but is booked 0 times", 0, false},
		{tally.UnknownOutcome, "payment-1: outcome_unknown", 0, true},
		{tally.UnknownOutcome, "payment-2: outcome_unknown", 0, false},
		{tally.UnknownOutcome, "payment-3: outcome_unknown", 0, true},
		{tally.UnknownOutcome, "payment-3: outcome_unknown", time.Minute, false},
		{tally.LoggedError, "old: stop with 2 unfinished handlers", 0, true},
		{tally.LoggedError, "new: stop with 2 unfinished handlers", 0, false},
		{tally.LoggedError, "old: stop without the last checkpoints", 0, true},
		{tally.FailedStep, "stop old: exit code 1 after stop without the last checkpoints", 0, true},
		{tally.FailedStep, "stop new: exit code 1 after stop without the last checkpoints", 0, false},
		{tally.FailedStep, "stop old: exit code 2 after panic", 0, false},
		{tally.LoggedError, `old: {"error":"file already closed"}`, 0, true},
		{tally.LoggedError, `old: {"error":"file already closed"}`, -time.Millisecond, false},
		{tally.LoggedError, `new: {"error":"file already closed"}`, 0, false},
		{tally.LoggedError, `old: {"error":"unknown record"}`, 0, false},
		{tally.FailedStep, "stop old: exit code 1 after unknown record", 0, false},
		{tally.LoggedError, "old: panic", 0, false},
		{tally.FailedRequest, "payment-1: unavailable", 0, false},
	} {
		if got := e.explain(tally.Finding{Harm: c.harm, Text: c.text, Began: stop.Add(c.after)}); (got != "") != c.known {
			t.Errorf("%q, %v after the stop: got the fault %q, want one: %v", c.text, c.after, got, c.known)
		}
	}
}
