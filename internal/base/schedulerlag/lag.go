// Package schedulerlag predicts how long a process may be silent because its goroutines wait for the processors. A node
// announces that time, so that the others do not take it for dead (docs/design/overload.md#a-cpu-starved-node-delays-failover and
// docs/design/overload.md#the-notice).
//
// Invariants:
//
//  1. The prediction is zero, unless goroutines of this process have kept another one waiting.
//     A pause of the whole process predicts nothing.
//  2. It is at most Max, and ends a few seconds after the last long wait.
//  3. It is announced before a long wait has ended.
package schedulerlag

import (
	"context"
	"runtime"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/platform"
	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// Max bounds the prediction, and so the additional pause if a node with scheduler lag does die.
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
	// memory bridges the gaps between the waves of work that begins in steps.
	memory = 2 * time.Second
)

// Watch calls changed with each new prediction, until ctx ends. It repeats one that lasts.
//
// The calls come from several goroutines, one at a time. Changed should send the news itself, and wait for nothing:
// another goroutine may not get a processor for seconds.
func Watch(ctx context.Context, changed func(silence time.Duration)) {
	defer Predict(0)
	p := &prediction{changed: func(silence time.Duration) {
		Predict(silence)
		changed(silence)
	}}
	defer p.end()
	overdue := newAlarm(p.offer)
	defer overdue.stop()
	for retry.Sleep(ctx, lookEvery) {
		p.offer(look())
		overdue.postpone()
	}
}

// latest belongs to the process, as its scheduler does.
var latest atomic.Int64

// Predict sets the prediction of the process.
func Predict(silence time.Duration) { latest.Store(int64(silence)) }

// Predicted returns the prediction of a running Watch, or zero. A timeout that adds it does not blame a partner for
// the delays of this process.
func Predicted() time.Duration { return time.Duration(latest.Load()) }

// prediction rises at once, and falls later. It is safe for concurrent use.
type prediction struct {
	mu            sync.Mutex
	changed       func(time.Duration) // nil: the watch has ended
	silence       time.Duration
	since, toldAt time.Time
}

func (p *prediction) offer(silence time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.changed == nil || (silence < p.silence && time.Since(p.since) < memory) {
		return
	}
	if silence != p.silence || (silence > 0 && time.Since(p.toldAt) >= memory) {
		p.changed(silence)
		p.toldAt = time.Now()
	}
	p.silence, p.since = silence, time.Now()
}

func (p *prediction) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.changed = nil
}

// silenceBehind returns the silence if so many goroutines compute on each processor.
func silenceBehind(goroutines int) time.Duration {
	return min(hops*sliceMax*time.Duration(goroutines), Max)
}

// attempts is the number of goroutines that may begin to compute at any moment.
var attempts atomic.Int64

// CountAttempts adds to the number of running attempts of activities, which need not be exact.
func CountAttempts(by int) { attempts.Add(int64(by)) }

func attemptsEach() int { return int(attempts.Load()) / runtime.GOMAXPROCS(0) }

// look lets all other goroutines run, and returns the prediction.
func look() time.Duration {
	ahead := runnableEach()
	began := now()
	runtime.Gosched()
	return silenceAfter(began.busySince(), ahead, attemptsEach())
}

// runnableEach returns the number of goroutines that wait for each processor.
func runnableEach() int {
	samples := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	metrics.Read(samples)
	return int(samples[0].Value.Uint64()) / runtime.GOMAXPROCS(0)
}

// moment is a reading of the clock and of platform.ProcessorTime.
type moment struct {
	at   time.Time
	used time.Duration
}

func now() moment { return moment{time.Now(), platform.ProcessorTime()} }

// busySince returns the time since a moment, as far as the work of this process explains it. Other processes may have taken half.
func (m moment) busySince() time.Duration {
	return min(time.Since(m.at), 2*(platform.ProcessorTime()-m.used)/time.Duration(runtime.GOMAXPROCS(0)))
}

// silenceAfter returns the prediction after a wait behind some goroutines. Both counts are for each processor.
func silenceAfter(wait time.Duration, ahead, attempts int) time.Duration {
	longest := sliceMax * time.Duration(ahead)
	if min(wait, longest) <= harmless {
		return 0
	}
	silence := margin * wait
	if wait > longest/4 { // they compute, and all attempts may end their waits and join them
		silence += silenceBehind(attempts)
	}
	return min(silence, Max)
}
