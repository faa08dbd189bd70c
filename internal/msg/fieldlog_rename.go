package msg

import (
	"encoding/base64"
	"slices"
	"strings"
)

// This file decides from the two types of a deployment which fields it has renamed (docs/design/changing-types.md#renamed-inputs).

// Rename is a field that a deployment has removed while it added others in its place.
type Rename struct {
	From string
	To   []string // under their latest names

	// Strict is set unless release 0.5.0 or earlier has served the change. Those read a field as zero if it moved
	// to another struct or its handler got a new name, and data that they have read must stay readable.
	Strict bool
}

// IsInput reports whether the slot is an InputSlot.
func (s Slot) IsInput() bool { return strings.HasPrefix(string(s), "in ") }

// MayHaveAnyRenames is MayHaveRenames for all inputs. Each request asks it, so it looks nothing up.
func (l *FieldLog) MayHaveAnyRenames() bool { return l != nil && l.anyRenames }

// MayHaveRenames reports whether Renames may return any for the last program that has opened the log.
func (l *FieldLog) MayHaveRenames(s Slot) bool {
	return (l != nil && len(l.renames[s]) > 0) || l.IsFull()
}

// Renames returns the renamed fields of a program's slot. If the log lacks the program, it counts as the next deployment.
func (l *FieldLog) Renames(f SlotFields) []Rename {
	if l == nil {
		return nil
	}
	return l.changeTo(f).follow(l.renames[f.Slot])
}

// follow returns the renames of a slot after a change, given those before it.
func (c fieldChange) follow(before []Rename) (after []Rename) {
	added := c.additions()
	fresh := slices.DeleteFunc(slices.Clone(added), func(path string) bool { return isTypeMark(path) || HasPath(c.Removed, path) })
	gone := slices.DeleteFunc(slices.Clone(c.Removed), func(path string) bool { return isTypeMark(path) || HasPath(added, path) })
	for _, r := range before {
		kept := slices.DeleteFunc(slices.Clone(r.To), func(path string) bool { return HasPath(gone, path) })
		lost := slices.DeleteFunc(slices.Clone(r.To), func(path string) bool { return !HasPath(gone, path) })
		r.To = append(kept, c.replacements(fresh, lost...)...)
		if len(r.To) > 0 && !HasPath(fresh, r.From) {
			after = append(after, r)
		}
	}
	for _, path := range gone {
		if to := c.replacements(fresh, path); len(to) > 0 {
			after = append(after, Rename{From: path, To: to, Strict: c.Strict})
		}
	}
	return after
}

// additions returns all paths that the deployment of a change has added.
func (c fieldChange) additions() []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(c.Added, c.Ahead))))
}

// replacements returns the fresh fields that are in the struct of a removed one, or have its name.
func (c fieldChange) replacements(fresh []string, removed ...string) (paths []string) {
	for _, path := range fresh {
		parent, name := SplitPath(path)
		isReplaced := func(old string) bool {
			oldParent, oldName := SplitPath(old)
			return strings.EqualFold(parent, oldParent) || (c.Strict && name != "*" && strings.EqualFold(name, oldName))
		}
		if slices.ContainsFunc(removed, isReplaced) {
			paths = append(paths, path)
		}
	}
	return paths
}

// addedAhead returns fieldChange.Ahead for the next change of a log that an earlier release has merged. A
// deployment is two changes there, and the first one adds the mark of the new type without removing the old one.
func (l *FieldLog) addedAhead(s Slot) []string {
	changes := l.changes[s]
	if len(changes) < 2 {
		return nil
	}
	if last := changes[len(changes)-1]; len(last.Removed) == 0 && slices.ContainsFunc(last.Added, isTypeMark) {
		return last.additions()
	}
	return nil
}

// IntroducedAt is AddedAt for a field under any spelling, to which a change of case makes no difference.
func (l *FieldLog) IntroducedAt(s Slot, path string) Time {
	if l != nil {
		for _, c := range slices.Backward(l.changes[s]) {
			if HasPath(c.Added, path) && !HasPath(c.Removed, path) {
				return min(c.Time, l.AddedAt(s, path))
			}
		}
	}
	return LatestTime
}

// isTypeMark reports whether a path stands for the whole type.
func isTypeMark(path string) bool { return strings.HasPrefix(path, `\`) }

// HasPath reports whether a list has a path. As in JSON, case does not count.
func HasPath(paths []string, path string) bool {
	return slices.ContainsFunc(paths, func(other string) bool { return strings.EqualFold(other, path) })
}

// SplitPath splits the path of a field after its last dot.
func SplitPath(path string) (parent, name string) {
	n := strings.LastIndexByte(path, '.') + 1
	return path[:n], path[n:]
}

// FieldCodeLength is the length of a FieldCode, which has three bytes of a hash.
const FieldCodeLength = 4

// FieldCode returns the code of a path, as in Task.InputFields. Journals depend on this function, so it must not change.
func FieldCode(path string) string {
	sum := FingerprintOf(strings.ToLower(path))
	return base64.RawURLEncoding.EncodeToString(sum[:3])
}

// InputFieldsOf returns InputFields for an attempt of a task. The result lacks the fields that were only
// removed since, because a worker has no field log, and would pair them with any newer field.
func (l *FieldLog) InputFieldsOf(t *Task) string {
	if !l.HasChanges() {
		return t.InputFields
	}
	s := InputSlot(ActivityKind, t.Activity)
	if !l.HasRemovals(s) {
		return t.InputFields
	}
	relevant := l.At(s, LatestTime)
	for _, r := range l.renames[s] {
		relevant = append(relevant, r.From)
	}
	codes := slices.Collect(slices.Chunk([]byte(t.InputFields), FieldCodeLength))
	for _, path := range l.At(s, AnyTime) {
		if !HasPath(relevant, path) {
			removed := FieldCode(path)
			codes = slices.DeleteFunc(codes, func(code []byte) bool { return string(code) == removed })
		}
	}
	return string(slices.Concat(codes...))
}
