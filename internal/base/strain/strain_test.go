package strain

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestPredictionRisesAtOnceAndEndsLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ms = time.Millisecond
		ctx, cancel := context.WithTimeout(t.Context(), 2*memory)
		defer cancel()
		waits := []time.Duration{harmless, 100 * ms, 0, 80 * ms, 200 * ms, time.Minute}
		measure := func() (wait time.Duration) {
			if len(waits) > 0 {
				wait, waits = waits[0], waits[1:]
			}
			return silenceAfter(wait, 1000, 0)
		}
		var got []time.Duration
		watch(ctx, measure, func(silence time.Duration) { got = append(got, silence) })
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

func TestComputingGoroutinesCauseAPrediction(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var computing sync.WaitGroup
	for range 64 * runtime.GOMAXPROCS(0) {
		computing.Go(func() {
			for ctx.Err() == nil {
				continue
			}
		})
	}
	var got time.Duration
	Watch(ctx, func(silence time.Duration) {
		got = silence
		cancel()
	})
	computing.Wait()
	if got == 0 {
		t.Error("there is no prediction")
	}
}

func TestVirtualTimeIsRecognised(t *testing.T) {
	outside := InVirtualTime()
	synctest.Test(t, func(t *testing.T) {
		if inside := InVirtualTime(); outside || !inside {
			t.Errorf("got %v outside of a bubble and %v inside", outside, inside)
		}
	})
}

func TestBurstOfAttemptsIsAnnouncedBeforeItComputes(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	defer attempts.Store(0)
	var beginning sync.WaitGroup
	beginning.Go(func() {
		for ctx.Err() == nil {
			CountAttempts(burstAttempts * runtime.GOMAXPROCS(0))
			time.Sleep(lookEvery)
		}
	})
	var got time.Duration
	Watch(ctx, func(silence time.Duration) {
		got = silence
		cancel()
	})
	beginning.Wait()
	if got != burstSilence {
		t.Errorf("got %v, want %v", got, burstSilence)
	}
}
