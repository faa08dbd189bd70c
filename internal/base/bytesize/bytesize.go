// Package bytesize reads the sizes of command lines.
//
// Invariants:
//
//  1. Every unit is a power of 1024, however it is spelled: 1M, 1mb, 1Mi and 1MiB are the same.
//  2. A size that is too large is an error. It never wraps around.
package bytesize

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"
)

var form = regexp.MustCompile(`^(\d+|\d*\.\d+) *(?:([kmgt])i?)?b?$`)

// Setter returns the parser of a flag with a number of bytes.
func Setter(bytes *int64) func(string) error {
	return func(text string) error {
		if parts := form.FindStringSubmatch(strings.ToLower(strings.TrimSpace(text))); parts != nil {
			n, _ := strconv.ParseFloat(parts[1], 64) // too many digits are infinity
			n = math.Ldexp(n, 10*strings.Index(" kmgt", parts[2]))
			if n < math.MaxInt64 && (n == 0 || n >= 1) {
				*bytes = int64(n)
				return nil
			}
		}
		return errors.New("want a size such as 512MiB or 1.5GiB")
	}
}
