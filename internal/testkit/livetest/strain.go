package livetest

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/strain"
)

// Strain makes the process predict strain.Max until the test ends, without any load. The test must not be parallel.
func Strain(tb testing.TB) {
	tb.Helper()
	strain.Predict(strain.Max)
	tb.Cleanup(func() { strain.Predict(0) })
}
