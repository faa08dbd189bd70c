package sorted

import "sort"

// Slice sorts a list, and keeps the order of equal items. The sorts of package slices add about 25 kB to a program for
// each type of item, so code that runs rarely uses this slower one.
func Slice[T any](list []T, compare func(a, b T) int) {
	sort.SliceStable(list, func(i, j int) bool { return compare(list[i], list[j]) < 0 })
}
