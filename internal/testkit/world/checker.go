package world

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// Checker identifies the group of claims that a violation breaks.
type Checker uint8

// The checkers.
const (
	ByClient     Checker = iota // replies are right; clients check them
	ByInvariant                 // the invariants of production code hold
	ByLog                       // records are dense, ordered by time, and can be read
	ByMessages                  // a message is sent once, consumed once, and then leaves its outbox
	ByInboxes                   // an accepted message is finished once
	ByTimers                    // reminders and delayed messages run when they are due
	ByOrder                     // a message leaves its loop after its record is in the log
	ByDurability                // durable records stay, and clients see only durable records
	ByCheckpoint                // a checkpoint contains only durable records
	ByRebuild                   // a partition is the fold of its records, rebuilt or live
	ByStart                     // a process starts on the storage of the last one
	ByAlways                    // the checks of Always hold
	ByFinally                   // the checks of Finally hold
	ByLiveness                  // every request and workflow ends, and the checks of Eventually hold
	ByBounds                    // queues are empty at rest, and bookkeeping is bounded
	ByStandstill                // code of the program or of a client does not block in real time
	ByRelease                   // no log group makes durable, or sends to another node, an effect of a record that is not
	ByOwnership                 // an epoch has one owner, and only the newest one writes or has a lease
	ByFreshness                 // no reply is older than a write that was durable before its request
	ByMembership                // only a node with a fault of its own is declared dead
	ByQueues                    // work in queues keeps their limits and their order
	ByViews                     // a view has the rows that its indexes make of the states
	ByFates                     // accepted work takes effect, fails at its caller, becomes a dead letter, or still waits
	ByWaits                     // every wait can end
	CheckerCount                // number of checkers
)

var checkerNames = [CheckerCount]string{
	ByClient: "clients", ByInvariant: "invariants", ByLog: "log", ByMessages: "messages", ByInboxes: "inboxes",
	ByTimers: "timers", ByOrder: "order", ByDurability: "durability", ByCheckpoint: "checkpoints", ByRebuild: "rebuild",
	ByStart: "start", ByAlways: "always", ByFinally: "finally", ByLiveness: "liveness", ByBounds: "bounds",
	ByStandstill: "standstill", ByRelease: "release", ByOwnership: "ownership", ByFreshness: "freshness", ByMembership: "membership",
	ByQueues: "queues", ByViews: "views", ByFates: "fates", ByWaits: "waits",
}

// String returns the name of the checker.
func (c Checker) String() string { return checkerNames[c] }

// looksInside reports whether the checker looks into the node, which clients cannot.
func (c Checker) looksInside() bool {
	switch c {
	case ByLog, ByMessages, ByInboxes, ByTimers, ByOrder, ByDurability, ByCheckpoint, ByRebuild, ByBounds,
		ByRelease, ByOwnership, ByFreshness, ByMembership, ByQueues, ByViews, ByFates, ByWaits:
		return true
	}
	return false
}

// violation ends a run.
type violation struct {
	checker Checker
	text    string
}

// fail ends the run with a violation. A blind world ignores checkers that look into
// the node.
func (w *World) fail(by Checker, format string, args ...any) {
	if w.config.Blind && by.looksInside() {
		return
	}
	panic(violation{by, fmt.Sprintf(format, args...)})
}

// wordsAlike is how many words of two violations are compared.
const wordsAlike = 5

// Resembles reports whether two worlds fail in the same way: the checker is the same,
// and the violations begin with the same words, except for numbers.
func (r *Result) Resembles(other *Result) bool {
	return r.Violation != "" && other.Violation != "" && r.Checker == other.Checker &&
		slices.Equal(gist(r.Violation), gist(other.Violation))
}

func gist(violation string) []string {
	words := strings.Fields(strings.Map(func(c rune) rune {
		if unicode.IsDigit(c) {
			return -1
		}
		return c
	}, violation))
	return words[:min(len(words), wordsAlike)]
}
