//go:build unix

package openfiles

import (
	"math"
	"syscall"
)

// limit returns the number of files that the process may have open. An operator can raise it at any time.
func limit() int {
	var l syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l) != nil {
		return math.MaxInt32
	}
	return int(min(l.Cur, math.MaxInt32))
}
