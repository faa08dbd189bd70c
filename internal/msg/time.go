package msg

import (
	"math"
	"time"
)

// This file converts times and adds to them, without wrapping around.

// Never is the last Time, in April 2262. It stands for all later times: no clock reaches it.
const Never = Time(math.MaxInt64)

// TimeOf converts a wall-clock time. The result for a time outside the range of Time is the
// nearer end of the range.
func TimeOf(t time.Time) Time {
	const secondsMax = math.MaxInt64 / int64(time.Second)
	if seconds := t.Unix(); -secondsMax < seconds && seconds < secondsMax {
		return Time(t.UnixNano())
	}
	return Time(t.Sub(time.Unix(0, 0)))
}

// DeadlineOf converts a deadline. Only the zero time means no deadline.
func DeadlineOf(t time.Time) Time {
	if t.IsZero() {
		return 0
	}
	return max(1, TimeOf(t))
}

// Add returns t+d, or the nearer end of the range of Time if the sum is outside of it.
func (t Time) Add(d time.Duration) Time {
	sum := t + Time(d)
	switch {
	case d > 0 && sum < t:
		return Never
	case d < 0 && sum > t:
		return math.MinInt64
	}
	return sum
}
