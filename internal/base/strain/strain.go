// Package strain predicts how long a process may be silent because its goroutines wait for the processors. A node
// announces that time, so that the others do not take it for dead (docs/adr/0174).
//
// Invariants:
//
//  1. The prediction is zero, unless goroutines of this process have kept another one waiting, or many attempts have
//     just begun. A pause of the whole process predicts nothing.
//  2. It is at most Max, and ends a few seconds after the last long wait.
package strain

import (
	"context"
	"runtime"
	"runtime/metrics"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// Max bounds the prediction, and so the additional pause if a strained node does die.
const Max = 30 * time.Second

const (
	lookEvery = 50 * time.Millisecond
	// sliceMax is the longest time for which Go lets a goroutine run while others wait.
	sliceMax = 20 * time.Millisecond
	// hops is the number of times that a heartbeat may wait for a processor.
	hops = 4
	// harmless is the wait with which it is still in time.
	harmless = 3 * sliceMax
	// margin allows for those hops, and for a wait that grows several times before the next look has ended.
	margin = 6 * hops
	// A burst is so many additional attempts for each processor between two looks. If they end their waits together and
	// compute, nothing gives a warning. Most do not, so their prediction is short.
	burstAttempts = 32
	burstSilence  = 5 * time.Second
	// memory bridges the gaps between the waves of work that begins in steps.
	memory = 2 * time.Second
)

// Watch calls changed with each new prediction, until ctx ends.
func Watch(ctx context.Context, changed func(silence time.Duration)) {
	if InVirtualTime() {
		<-ctx.Done()
		return
	}
	defer latest.Store(0)
	before := attemptsEach()
	predict := func() time.Duration {
		running := attemptsEach()
		isBurst := running-before >= burstAttempts
		before = running
		if isBurst && Predicted() <= burstSilence { // the look itself may already come too late
			return burstSilence
		}
		return look()
	}
	watch(ctx, predict, func(silence time.Duration) {
		latest.Store(int64(silence))
		changed(silence)
	})
}

// latest belongs to the process, as its scheduler does.
var latest atomic.Int64

// Predicted returns the prediction of a running Watch, or zero. A timeout that adds it does not blame a partner for
// the delays of this process.
func Predicted() time.Duration { return time.Duration(latest.Load()) }

func watch(ctx context.Context, predict func() time.Duration, changed func(time.Duration)) {
	var predicted time.Duration
	var since time.Time
	for retry.Sleep(ctx, lookEvery) {
		silence := predict()
		if silence < predicted && time.Since(since) < memory {
			continue
		}
		if silence != predicted {
			changed(silence)
		}
		predicted, since = silence, time.Now()
	}
}

// attempts is the number of goroutines that may begin to compute at any moment.
var attempts atomic.Int64

// CountAttempts adds to the number of running attempts of activities, which need not be exact.
func CountAttempts(by int) { attempts.Add(int64(by)) }

func attemptsEach() int { return int(attempts.Load()) / runtime.GOMAXPROCS(0) }

// look lets all other goroutines run, and returns the prediction.
func look() time.Duration {
	samples := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	metrics.Read(samples)
	processors, began, used := runtime.GOMAXPROCS(0), time.Now(), processorTime()
	runtime.Gosched()
	wait := min(time.Since(began), 2*(processorTime()-used)/time.Duration(processors)) // other processes may have taken half
	return silenceAfter(wait, int(samples[0].Value.Uint64())/processors, attemptsEach())
}

func processorTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only for wrong arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// silenceAfter returns the prediction after a wait behind some goroutines. Both counts are for each processor.
func silenceAfter(wait time.Duration, ahead, attempts int) time.Duration {
	longest := sliceMax * time.Duration(ahead)
	if min(wait, longest) <= harmless {
		return 0
	}
	silence := margin * wait
	if wait > longest/4 { // they compute, and all attempts may end their waits and join them
		silence += hops * sliceMax * time.Duration(attempts)
	}
	return min(silence, Max)
}

// InVirtualTime reports whether the caller is in a bubble of testing/synctest, whose clock has no monotonic reading.
// Computing takes no time there, so there is nothing to measure.
func InVirtualTime() bool {
	now := time.Now()
	return now == now.Round(0) //nolint:staticcheck // Equal would ignore the monotonic reading
}
