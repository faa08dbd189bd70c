package msg

import (
	"cmp"
	"encoding/json"
	"math"
	"slices"
	"strings"
)

// This file defines the field log, which tells a field that a program has lost from one that it never had
// (docs/design/changing-types.md#the-field-log).

// AnyTime is the time of a value that any earlier program may have written.
const AnyTime Time = 1

// LatestTime is after all entries of a field log.
const LatestTime Time = math.MaxInt64

// Slot names the values of one declaration, such as the inputs of a handler. The texts are stored.
type Slot string

// These slots have no fields, and are recorded also in a full log.
const (
	OwnerSlot Slot = "app"  // its paths are the names of the application
	fullSlot  Slot = "full" // a change has found no room
)

// InputSlot returns the slot of the inputs of a handler. An event has no kind, and an activity has ActivityKind.
func InputSlot(kind, handler string) Slot { return Slot("in " + kind + "/" + handler) }

// OutputSlot is InputSlot for results.
func OutputSlot(kind, handler string) Slot { return Slot("out " + kind + "/" + handler) }

// StateSlot returns the slot of the states of a kind.
func StateSlot(kind string) Slot { return Slot("state " + kind) }

// ActivityKind takes the place of the kind in the slots of an activity.
const ActivityKind = `\activity`

// SlotFields has the paths of the fields of a slot's type, sorted.
type SlotFields struct {
	Slot  Slot
	Paths []string
}

// fieldChange is an entry of the field log. The first one of a slot has no time, and so covers the data of earlier releases.
type fieldChange struct {
	Slot    Slot     `json:"slot"`
	Time    Time     `json:"time,omitempty"`
	Added   []string `json:"added,omitempty"`
	Removed []string `json:"removed,omitempty"`

	// These two accompany a removal. Release 0.5.0 ignores them.
	Strict bool     `json:"strict,omitempty"` // see Rename
	Ahead  []string `json:"ahead,omitempty"`  // paths that the same deployment has added; a merged log has them earlier
}

func (c fieldChange) rule() KindRule {
	text, _ := json.Marshal(c) // texts and numbers have a JSON form
	return KindRule{Kind: fieldRulePrefix + string(text)}
}

// fieldRulePrefix begins the name of a rule whose rest is a fieldChange. Earlier releases keep such a rule, and ignore it.
const fieldRulePrefix = `\fields `

// IsFieldChange reports whether the rule is an entry of the field log, and names no kind.
func (k *KindRule) IsFieldChange() bool { return strings.HasPrefix(k.Kind, fieldRulePrefix) }

// FieldLog has the fields that the programs of a log group have had, over time. It never changes. Nil is an empty log.
type FieldLog struct {
	rules   []KindRule
	changes map[Slot][]fieldChange // by time
	renames map[Slot][]Rename
	slots   []Slot
	bytes   int
	last    Time

	anyRenames bool // see MayHaveAnyRenames
}

// NewFieldLog returns the log in a kind table.
func NewFieldLog(rules []KindRule) *FieldLog {
	l := &FieldLog{rules: rules, changes: map[Slot][]fieldChange{}, renames: map[Slot][]Rename{}}
	var all []fieldChange
	for _, rule := range rules {
		var c fieldChange
		if rule.IsFieldChange() && json.Unmarshal([]byte(rule.Kind[len(fieldRulePrefix):]), &c) == nil {
			all, l.bytes = append(all, c), l.bytes+len(rule.Kind)
		}
	}
	slices.SortStableFunc(all, func(a, b fieldChange) int { return cmp.Compare(a.Time, b.Time) })
	for _, c := range all {
		if !l.Has(c.Slot) {
			l.slots = append(l.slots, c.Slot)
		}
		c.Ahead = append(c.Ahead, l.addedAhead(c.Slot)...)
		l.renames[c.Slot] = c.follow(l.renames[c.Slot])
		l.changes[c.Slot], l.last = append(l.changes[c.Slot], c), c.Time
	}
	l.anyRenames = slices.ContainsFunc(l.slots, func(s Slot) bool { return s.IsInput() && l.MayHaveRenames(s) })
	return l
}

// Rules returns the whole kind table.
func (l *FieldLog) Rules() []KindRule {
	if l == nil {
		return nil
	}
	return l.rules
}

// Has reports whether a program has recorded a slot.
func (l *FieldLog) Has(s Slot) bool { return l != nil && len(l.changes[s]) > 0 }

// HasChanges reports whether any slot has changed since it was first recorded.
func (l *FieldLog) HasChanges() bool { return l != nil && l.last > 0 }

// IsFull reports whether the log has stopped recording fields.
func (l *FieldLog) IsFull() bool { return l.Has(fullSlot) }

// MayHaveChanged reports whether a slot may have changed since it was first recorded.
func (l *FieldLog) MayHaveChanged(s Slot) bool {
	return (l != nil && len(l.changes[s]) > 1) || l.IsFull()
}

// AddedAt returns the last time at which a slot gained a path, or LatestTime if it never did.
func (l *FieldLog) AddedAt(s Slot, path string) Time {
	if l != nil {
		for _, c := range slices.Backward(l.changes[s]) {
			if slices.Contains(c.Added, path) {
				return c.Time
			}
		}
	}
	return LatestTime
}

// At returns the paths that a slot had at a time, sorted. For AnyTime it returns all that it has ever had.
func (l *FieldLog) At(s Slot, t Time) (paths []string) {
	if l == nil {
		return nil
	}
	for _, c := range l.changes[s] {
		if t == AnyTime {
			paths = append(paths, c.Added...)
		} else if c.Time <= t {
			paths = append(PathsWithout(paths, c.Removed), c.Added...)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// changeTo returns the change from the last recorded fields of a slot to those of a program.
func (l *FieldLog) changeTo(f SlotFields) fieldChange {
	before := l.At(f.Slot, LatestTime)
	if slices.ContainsFunc(before, isOpaqueMark) {
		return l.changeToOutline(f)
	}
	return l.changeBetween(f.Slot, before, f.Paths)
}

func (l *FieldLog) changeBetween(s Slot, before, after []string) fieldChange {
	c := fieldChange{Slot: s, Added: PathsWithout(after, before), Removed: PathsWithout(before, after)}
	c.Strict = len(c.Removed) > 0 && !l.IsFull() // a full log does not show which release has made the change
	return c
}

// MergeFieldLogs returns the rules of a log in which a slot has a path as long as it has it in any of the logs.
func MergeFieldLogs(logs []*FieldLog) (rules []KindRule) {
	var slots []Slot
	for _, l := range logs {
		slots = append(slots, l.slots...)
	}
	slices.Sort(slots)
	for _, s := range slices.Compact(slots) {
		rules = append(rules, mergeSlot(logs, s)...)
	}
	return rules
}

func mergeSlot(logs []*FieldLog, s Slot) (rules []KindRule) {
	type change struct {
		fieldChange
		log int
	}
	var all []change
	for n, l := range logs {
		for _, c := range l.changes[s] {
			all = append(all, change{c, n})
		}
	}
	slices.SortStableFunc(all, func(a, b change) int { return cmp.Compare(a.Time, b.Time) })

	var before []string
	paths := make([][]string, len(logs))
	for n, c := range all {
		paths[c.log] = append(PathsWithout(paths[c.log], c.Removed), c.Added...)
		if n+1 < len(all) && all[n+1].Time == c.Time {
			// Changes with the same time become one change.
			continue
		}

		after := slices.Compact(slices.Sorted(slices.Values(slices.Concat(paths...))))
		if !slices.Equal(before, after) {
			merged := fieldChange{Slot: s, Time: c.Time, Added: PathsWithout(after, before), Removed: PathsWithout(before, after)}
			if len(merged.Removed) > 0 {
				merged.Strict = c.Strict
				merged.Ahead = PathsWithout(c.additions(), merged.Added)
			}
			rules = append(rules, merged.rule())
		}
		before = after
	}
	return rules
}

// PathsWithout returns the paths that a sorted list does not have.
func PathsWithout(paths, sorted []string) (rest []string) {
	for _, path := range paths {
		if _, found := slices.BinarySearch(sorted, path); !found {
			rest = append(rest, path)
		}
	}
	return rest
}

// InputTime returns the time at which the field log has the type of the run's input.
func (w *Workflow) InputTime() Time { return cmp.Or(w.InputAt, w.StartedAt) }

// IsForeign reports whether a topic, a source or a frontend has sent the message. They do not check its payload.
func (m *Message) IsForeign() bool {
	return strings.HasPrefix(m.Sender.Kind, `\`) && m.Sender.Kind != `\schedule`
}

// InputTime is Workflow.InputTime for a message. One of the program may have waited at its sender before it arrived.
func (m *Message) InputTime(arrived Time) Time {
	if m.Sender.Kind == "" || m.IsForeign() {
		return arrived
	}
	return AnyTime
}
