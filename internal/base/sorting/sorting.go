// Package sorting has a sort that is compiled once. Those of package slices add about 20 kB to a program for each type
// of item, so code that runs rarely uses this slower one.
//
// Invariants:
//
//  1. The result is that of slices.SortStableFunc.
package sorting

import "sort"

// Slice sorts a list, and keeps the order of equal items.
func Slice[T any](list []T, compare func(a, b T) int) {
	sort.SliceStable(list, func(i, j int) bool { return compare(list[i], list[j]) < 0 })
}
