package rewind

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file has the one lock that a cut may keep: that of a child which holds keys of its parent. The new run takes
// the keys over, so no sibling changes the data that the kept steps have read. See docs/design/restarts.md#lent-keys.

// heldSince returns the step since which the run holds keys of its parent that a new run can take over, or 0.
func (l *Ledger) heldSince() msg.StepNumber {
	for n, s := range slices.Backward(l.steps) {
		if s.kind != msg.StepLock {
			continue
		}
		if l.borrows && s.hasSucceeded() && !l.hasOpenRequest() {
			return msg.StepNumber(n + 1)
		}
		break
	}
	return 0
}

// hasOpenRequest reports whether an update or a child of the run may still use its keys, beside a new run.
func (l *Ledger) hasOpenRequest() bool {
	return l.tail.Kind != "" || slices.ContainsFunc(l.steps, func(s ledgerStep) bool {
		switch s.kind {
		case msg.StepCall, msg.StepEvent, msg.StepChild:
			return !s.reads && (!s.ended || s.err.IsOngoing())
		case msg.StepSend:
			return s.underLock && s.endedAfter == 0
		default:
			return false
		}
	})
}

// openChildHazard returns the reason for force if a restart would take borrowed keys away from an open child of the
// run, or "". The child could not compensate, and the new run would repeat its work. See docs/design/restarts.md#lent-keys.
func (l *Ledger) openChildHazard() string {
	for _, s := range l.steps {
		if l.borrows && s.kind == msg.StepChild && s.isOpen() {
			return "the child " + s.name + " could not compensate without the keys of the run: pause the run, cancel that child and let it end, or force the restart"
		}
	}
	return ""
}

// refuseEarlierLock returns an error if a restart from a step would keep only locks that the run has given back.
func (l *Ledger) refuseEarlierLock(step msg.StepNumber) *msg.Error {
	first := msg.StepNumber(1 + slices.IndexFunc(l.steps, func(s ledgerStep) bool { return s.kind == msg.StepLock }))
	if last := l.heldSince(); first < step && step <= last {
		return msg.Errorf(msg.CodeConflict, "the lock in step %d cannot be kept: restart from step %d, or from one after step %d", first, first, last)
	}
	return nil
}

// KeepsLocks reports whether the new run continues under the locks of the old one.
func (c *Cut) KeepsLocks() bool {
	var entry msg.Entry
	return slices.ContainsFunc(c.Journal, func(item []byte) bool {
		return entry.Decode(item) == nil && slices.ContainsFunc(entry.Steps, func(s msg.Step) bool { return s.Kind == msg.StepLock })
	})
}
