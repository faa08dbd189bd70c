package pace

import (
	"runtime"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/census"
)

// Go has no priorities. A goroutine that returns from the disk or the network waits for a time slice of each one that
// computes. This wait is the lag, and heartbeats and the log are quick only while it is short.
const (
	// QuietLag is the lag below which a processor is free. Timers are up to a millisecond late.
	QuietLag = 2 * time.Millisecond
	// Slice is the time after which Go preempts a goroutine: 10 to 20 ms.
	Slice = 15 * time.Millisecond
)

// Scheduler tells how busy the processors are, and with whose code.
type Scheduler interface {
	Processors() int
	// Lag sleeps, gives way to all other goroutines, and returns how long it has waited for a processor.
	Lag(sleep time.Duration) time.Duration
	// Census takes time in proportion to Goroutines.
	Census() map[*census.Label]census.Count
	Goroutines() int
}

// Runtime is the Scheduler of this process.
type Runtime struct{}

// Processors implements Scheduler.
func (Runtime) Processors() int { return runtime.GOMAXPROCS(0) }

// Census implements Scheduler.
func (Runtime) Census() map[*census.Label]census.Count { return census.Take() }

// Goroutines implements Scheduler.
func (Runtime) Goroutines() int { return runtime.NumGoroutine() }

// Lag implements Scheduler.
func (Runtime) Lag(sleep time.Duration) time.Duration {
	began := time.Now()
	time.Sleep(sleep)
	late := time.Since(began) - sleep
	round := giveWay()
	if round < QuietLag { // now and then, Go lets a goroutine pass the others
		round = giveWay()
	}
	return max(late, round)
}

func giveWay() time.Duration {
	began := time.Now()
	runtime.Gosched()
	return time.Since(began)
}
