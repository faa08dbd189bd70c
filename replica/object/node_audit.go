//go:build linux || darwin || windows

package object

// This file tells the program when a snapshot would not restore its value as it is.

import (
	"log/slog"
	"reflect"
	"time"
)

const (
	// pauseFactor keeps the audits within 1 % of the node's time.
	pauseFactor = 100
	// largePause follows a walk that has seen only a part of the value. A large value has been audited
	// while it was small, so an occasional sample is enough.
	largePause = 10 * time.Second
)

// flaw is a reason why a value does not survive a snapshot.
type flaw struct{ problem, remedy string }

var (
	flawOverlap = flaw{
		"two places overlap in memory, but a restored node has two copies: if change writes to one, the nodes will differ",
		"store a copy or an index, or let both places have the same pointer, map or whole slice",
	}
	flawZone = flaw{
		"a restored time keeps only the offset of its zone, so AddDate and the like will differ between nodes",
		"store a plain time.Time in a zone that time.LoadLocation finds, or store it in UTC",
	}
	flawZonedKey = flaw{
		"a restored time has another *time.Location, so a restored node will not find this key",
		"use the time in UTC as the key",
	}
	flawUnwritable = flaw{
		"MarshalBinary fails, so the next snapshot will stop every node",
		"correct the method, or use another type",
	}
	flawUnreadable = flaw{
		"UnmarshalBinary fails on the bytes of MarshalBinary, so no node will start from the next snapshot",
		"correct the methods, or use another type, such as a pointer for a value that may be absent",
	}
	flawAltered = flaw{
		"UnmarshalBinary does not restore what MarshalBinary wrote, so a restored node may differ from the others",
		"correct the methods, or use another type",
	}
)

// cause is a flaw in one field of one struct type. A recursive type has any number of paths to that field.
type cause struct {
	flaw  flaw
	owner reflect.Type
	field string
}

// auditor walks the value after commands, and logs each cause once. Its clock decides only when it logs,
// and it has no effect on the node's steps.
type auditor struct {
	logger  *slog.Logger
	isStale bool      // a command has run since the last audit
	next    time.Time // no audit begins earlier
	logged  map[cause]bool
	traits  map[reflect.Type]*traits
}

func newAuditor(logger *slog.Logger) *auditor {
	return &auditor{logger: logger, logged: map[cause]bool{}, traits: map[reflect.Type]*traits{}}
}

// auditIfDue audits the value behind a pointer, if it has changed and the pause is over.
// snapshotBytes is the size of its last snapshot.
func (a *auditor) auditIfDue(value any, snapshotBytes int) {
	if !a.isStale || time.Until(a.next) > 0 {
		return
	}

	began := time.Now()
	w := walk{auditor: a, left: visitsMax, seen: map[storage]bool{}, isLarge: snapshotBytes > smallSnapshotBytes}
	w.visit(reflect.ValueOf(value), &place{step: "value"})
	w.findOverlaps()

	pause := pauseFactor * time.Since(began)
	if w.isPartial {
		pause = max(pause, largePause)
	}
	a.isStale, a.next = false, time.Now().Add(pause)
}

// report logs a flaw of a value of type t. The other place is nil unless the flaw has two.
func (a *auditor) report(f flaw, t reflect.Type, at, other *place) {
	c := cause{flaw: f}
	if field := at.field(); field != nil {
		c.owner, c.field = field.owner, field.step
	}
	if a.logged[c] {
		return
	}
	a.logged[c] = true

	attributes := []any{"path", at.String(), "type", t.String()}
	if other != nil {
		attributes = append(attributes, "other", other.String())
	}
	attributes = append(attributes, "problem", f.problem, "remedy", f.remedy)

	// A right program may share data that never changes, restore an equal value in another form, or never look a key up.
	if f == flawOverlap || f == flawAltered || f == flawZonedKey {
		a.logger.Warn("the value may not survive a snapshot", attributes...)
		return
	}
	a.logger.Error("the value will not survive a snapshot", attributes...)
}
