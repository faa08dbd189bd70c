package schedulerlag

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestPredictionRisesAtOnceAndEndsLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ms = time.Millisecond
		var got []time.Duration
		p := prediction{changed: func(silence time.Duration) { got = append(got, silence) }}
		waits := [2 * memory / lookEvery]time.Duration{harmless, 100 * ms, 0, 80 * ms, 200 * ms, time.Minute}
		for _, wait := range waits {
			p.offer(silenceAfter(wait, 1000, 0))
			time.Sleep(lookEvery)
		}
		if want := []time.Duration{2400 * ms, 4800 * ms, Max, 0}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

func TestOnlyGoroutinesThatComputeGetTheLongestPrediction(t *testing.T) {
	for ahead, want := range map[int]time.Duration{0: 0, 3: 0, 8: Max, 100: 2400 * time.Millisecond} {
		if got := silenceAfter(100*time.Millisecond, ahead, 500); got != want {
			t.Errorf("behind %d goroutines: got %v, want %v", ahead, got, want)
		}
	}
}

// Method: the order of events, and no clock. A prediction that waits for its turn comes after each goroutine has had one.
func TestPredictionPassesGoroutinesThatBeginToComputeTogether(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const goroutines = 200
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var begun atomic.Int32
	var computing sync.WaitGroup
	for range goroutines {
		computing.Go(func() {
			for begun.Add(1); ctx.Err() == nil; {
				continue
			}
		})
	}
	var got time.Duration
	var after int32
	Watch(ctx, func(silence time.Duration) {
		if got == 0 {
			got, after = silence, begun.Load()
		}
		cancel()
	})
	computing.Wait()
	if got < goroutines*sliceMax || after == goroutines {
		t.Errorf("got %v after %d goroutines have begun, want a slice for each, before all have", got, after)
	}
}

func TestLastingPredictionIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		p := prediction{changed: func(time.Duration) { calls++ }}
		for range 3 * memory / lookEvery {
			p.offer(Max)
			time.Sleep(lookEvery)
		}
		if calls != 3 {
			t.Errorf("got %d calls, want 3", calls)
		}
	})
}

func TestAttemptsThatOnlyWaitPredictNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		defer attempts.Store(0)
		CountAttempts(1000 * runtime.GOMAXPROCS(0))
		Watch(ctx, func(silence time.Duration) { t.Errorf("got %v, want no prediction", silence) })
	})
}
