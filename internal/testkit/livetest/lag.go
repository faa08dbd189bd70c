package livetest

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/schedulerlag"
)

// Lag makes the process predict schedulerlag.Max until the test ends, without any load. The test must not be parallel.
func Lag(tb testing.TB) {
	tb.Helper()
	schedulerlag.Predict(schedulerlag.Max)
	tb.Cleanup(func() { schedulerlag.Predict(0) })
}
