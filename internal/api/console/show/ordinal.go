package show

import "fmt"

// Ordinal formats a place in a sequence, such as 1st or 12th.
func Ordinal(n uint64) string {
	suffix := "th"
	if n%10 <= 3 && n%100/10 != 1 {
		suffix = []string{"th", "st", "nd", "rd"}[n%10]
	}
	return fmt.Sprint(n, suffix)
}
