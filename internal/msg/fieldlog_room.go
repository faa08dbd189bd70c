package msg

import (
	"cmp"
	"slices"
	"strings"
)

// This file shares the room of the field log between the slots. A full log records nothing ever again, so a large
// type goes without a record before it takes the protection from all others (docs/design/changing-types.md#large-types).

const (
	// fieldLogBytesMax bounds the log, which is a part of each checkpoint. It has room for about 10,000 changes.
	fieldLogBytesMax = 1 << 20

	// fieldLogReserveBytes is the end of the log that only small entries may use: about a thousand changes.
	fieldLogReserveBytes = fieldLogBytesMax / 8

	smallEntryBytesMax  = 1 << 10 // some dozens of fields
	mediumEntryBytesMax = 8 << 10 // some hundreds of fields; larger types are those of SDKs
)

// isMessage reports whether the slot is an InputSlot or an OutputSlot.
func (s Slot) isMessage() bool { return s.IsInput() || strings.HasPrefix(string(s), "out ") }

// Label names the slot for people.
func (s Slot) Label() string {
	sort, name, _ := strings.Cut(string(s), " ")
	name = strings.Replace(name, ActivityKind+"/", "activity ", 1)
	name = strings.TrimLeft(name, `/\`)
	return "the " + cmp.Or(map[string]string{"in": "input", "out": "result"}[sort], sort) + " of " + name
}

// fieldEntry is a change that asks for room.
type fieldEntry struct {
	SlotFields
	rule     KindRule
	limit    int // the size of the log that it may not pass
	admitted bool
}

// limitOf returns the limit of an entry with a size.
func (l *FieldLog) limitOf(s Slot, bytes int) int {
	isLarge := bytes > mediumEntryBytesMax
	isNewMessage := s.isMessage() && !l.Has(s)
	isNewState := strings.HasPrefix(string(s), string(StateSlot(""))) && !l.Has(s)

	// Layouts and the changes of a state decide how stored data is read. They may be missing only if the log says that it is full.
	isOptional := s.isMessage() || isNewState

	switch {
	case isNewMessage && isLarge:
		return fieldLogBytesMax / 2
	case isNewMessage && bytes > smallEntryBytesMax, isOptional && isLarge:
		return fieldLogBytesMax - fieldLogReserveBytes
	}
	return fieldLogBytesMax
}

// Changes returns the rules that record the fields of a program from a time on. Other slots stay as they are, and so do
// those without room.
func (l *FieldLog) Changes(program []SlotFields, now Time) []KindRule {
	rules, _ := l.Deploy(program, now)
	return rules
}

// Deploy is Changes, and also returns the slots that are left out for their size, as a whole or but for their outlines.
// A full log has none of those.
func (l *FieldLog) Deploy(program []SlotFields, now Time) (rules []KindRule, leftOut []Slot) {
	var entries []*fieldEntry
	for _, f := range program {
		if c := l.changeTo(f); len(c.Added)+len(c.Removed) > 0 {
			rule := l.ruleAt(c, now)
			entries = append(entries, &fieldEntry{SlotFields: f, rule: rule, limit: l.limitOf(f.Slot, len(rule.Kind))})
		} else if l.IsOutlined(f.Slot) {
			leftOut = append(leftOut, f.Slot)
		}
	}

	used, full := l.admit(entries)
	for _, e := range entries {
		if e.admitted {
			rules = append(rules, e.rule)
		}
	}
	if full {
		if !l.IsFull() {
			rules = append(rules, fieldChange{Slot: fullSlot, Added: []string{"log"}}.rule())
		}
		return rules, nil
	}

	for _, e := range entries {
		isOutline := l.IsOutlined(e.Slot) && e.hasLargePart()
		if isOutline || !e.admitted {
			leftOut = append(leftOut, e.Slot)
		}
		if isOutline || e.admitted || !e.hasLargePart() {
			continue
		}
		if rule := l.ruleAt(l.changeToOutline(e.SlotFields), now); used+len(rule.Kind) <= outlineLimit {
			rules = append(rules, rule)
			used += len(rule.Kind)
		}
	}
	return rules, leftOut
}

func (e *fieldEntry) hasLargePart() bool {
	return slices.ContainsFunc(outlineOf(e.Paths), isOpaqueMark)
}

// ruleAt returns the rule of a change that a program makes at a time.
func (l *FieldLog) ruleAt(c fieldChange, now Time) KindRule {
	if l.Has(c.Slot) {
		c.Time = max(now, l.last+1)
	}
	return c.rule()
}

// admit gives room to as many entries as it can, and returns the size of the log afterwards, and whether it is full.
func (l *FieldLog) admit(entries []*fieldEntry) (used int, full bool) {
	byClaim := func(a, b *fieldEntry) int { return cmp.Or(b.limit-a.limit, len(a.rule.Kind)-len(b.rule.Kind)) }
	used = l.bytes
	full = l.IsFull()

	for _, e := range slices.SortedStableFunc(slices.Values(entries), byClaim) {
		fits := !full && used+len(e.rule.Kind) <= e.limit
		if fits || e.Slot == OwnerSlot {
			e.admitted = true
			used += len(e.rule.Kind)
		} else if e.limit == fieldLogBytesMax {
			full = true
		}
	}
	return used, full
}
