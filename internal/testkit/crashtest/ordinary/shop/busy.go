package shop

import (
	"crypto/sha256"
	"time"
)

const busyGoroutines = 6

// busyService stands for a service that embeds Holdfast, and computes on goroutines of its own.
type busyService chan time.Time

// newBusyService starts the goroutines, which last as long as the process. If a handler started them, they would
// inherit its profiler labels.
func newBusyService() busyService {
	s := make(busyService)
	for range busyGoroutines {
		go func() {
			for end := range s {
				computeUntil(end)
			}
		}()
	}
	return s
}

// occupy lets the idle goroutines compute until a time, and does not wait for them.
func (s busyService) occupy(end time.Time) {
	for range busyGoroutines {
		select {
		case s <- end:
		default:
		}
	}
}

// computeUntil goes by the clock, so it takes the same share of a slow machine as of a fast one.
func computeUntil(end time.Time) {
	var sum [sha256.Size]byte
	for time.Now().Before(end) {
		sum = sha256.Sum256(sum[:])
	}
}
