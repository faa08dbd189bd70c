package spelling

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"
)

var sizeSyntax = regexp.MustCompile(`^(\d+|\d*\.\d+) *(?:([kmgt])i?)?b?$`)

// Size parses a number of bytes. Every unit is a power of 1024: 1M, 1mb, 1Mi and 1MiB are the same.
func Size(text string) (int64, error) {
	if parts := sizeSyntax.FindStringSubmatch(Fold(text)); parts != nil {
		n, _ := strconv.ParseFloat(parts[1], 64) // too many digits are infinity
		n = math.Ldexp(n, 10*strings.Index(" kmgt", parts[2]))
		if n < math.MaxInt64 && (n == 0 || n >= 1) {
			return int64(n), nil
		}
	}
	return 0, errors.New("want a size such as 512MiB or 1.5GiB")
}

// SetSize returns the function of a flag with a size.
func SetSize(bytes *int64) func(string) error {
	return func(text string) (err error) {
		*bytes, err = Size(text)
		return err
	}
}
