package msg

import (
	"slices"
	"strings"
)

// This file records the outline of a type for which the field log has no room. Its large parts are opaque there, so the
// program's own fields beside them keep their protection (docs/design/changing-types.md#large-types).
//
// An outline needs FormatDefaults. Release 0.9.0 takes it for an earlier type, and fills the log for good when it finds no
// room for the rest of a state.

// opaqueMark, followed by the path of a field and a dot, stands for all paths below that field. It is a type mark.
const opaqueMark = `\opaque `

// outlineLimit is the size of the log that a first outline may not pass. It leaves half of the reserve to small changes.
const outlineLimit = fieldLogBytesMax - fieldLogReserveBytes/2

// outlineOf returns the sorted paths of a type with a mark in place of each large part. It enters a large struct of the
// first level, which may be the program's own wrapper of an SDK's type.
func outlineOf(paths []string) []string {
	below, direct := map[string]int{}, map[string]int{} // bytes, by the path of a struct with its dot
	for _, path := range paths {
		parent, _ := SplitPath(path)
		direct[parent] += len(path)
		for ; parent != ""; parent = outerStruct(parent) {
			below[parent] += len(path)
		}
	}

	outline := make([]string, len(paths))
	for n, path := range paths {
		outline[n] = path

		// The outermost opaque struct counts, and this loop reaches it last.
		for parent, _ := SplitPath(path); parent != ""; parent = outerStruct(parent) {
			isEntered := outerStruct(parent) == "" && direct[parent] <= smallEntryBytesMax
			if below[parent] > smallEntryBytesMax && !isEntered {
				outline[n] = opaqueMark + parent
			}
		}
	}
	slices.Sort(outline)
	return slices.Compact(outline)
}

// outerStruct returns the struct around another. Both paths end with a dot, unless they are empty.
func outerStruct(path string) string {
	outer, _ := SplitPath(strings.TrimSuffix(path, "."))
	return outer
}

func isOpaqueMark(path string) bool { return strings.HasPrefix(path, opaqueMark) }

// isHidden reports whether a mark of a sorted outline stands for a path.
func isHidden(outline []string, path string) bool {
	for parent, _ := SplitPath(path); parent != ""; parent = outerStruct(parent) {
		if _, found := slices.BinarySearch(outline, opaqueMark+parent); found {
			return true
		}
	}
	return false
}

// IsOutlined reports whether the log has only the outline of a slot's latest type.
func (l *FieldLog) IsOutlined(s Slot) bool {
	return slices.ContainsFunc(l.At(s, LatestTime), isOpaqueMark)
}

// changeToOutline is changeTo for the outline of a type. The recorded paths within its opaque parts stay as they are.
func (l *FieldLog) changeToOutline(f SlotFields) fieldChange {
	outline := outlineOf(f.Paths)
	before := slices.DeleteFunc(l.At(f.Slot, LatestTime), func(path string) bool { return isHidden(outline, path) })
	return l.changeBetween(f.Slot, before, outline)
}
