package livetest

import (
	"context"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/strain"
)

// Strain makes the process predict strain.Max until the test ends, without any load. The test must not be parallel, and
// calls it before it enters virtual time.
func Strain(tb testing.TB) {
	tb.Helper()
	burst := 1000 * runtime.GOMAXPROCS(0)
	strain.CountAttempts(burst)
	defer strain.CountAttempts(-burst)
	ctx, cancel := context.WithCancel(tb.Context())
	var watching sync.WaitGroup
	tb.Cleanup(func() {
		cancel()
		watching.Wait()
	})
	watching.Go(func() {
		strain.Watch(ctx, func(silence time.Duration) {
			if silence == strain.Max {
				<-ctx.Done() // the watch stands still, so its prediction does not fall
			}
		})
	})
	Eventually(tb, "the process predicts a delay", func() bool { return strain.Predicted() == strain.Max })
}
