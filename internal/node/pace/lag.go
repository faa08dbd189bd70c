package pace

import (
	"runtime"
	"time"
)

// Go has no priorities. A goroutine that returns from the disk or the network waits for a time slice of each one that
// computes. This wait is the lag, and heartbeats and the log are quick only while it is short.
const (
	// QuietLag is the lag below which a processor is free. Timers are up to a millisecond late.
	QuietLag = 2 * time.Millisecond
	// slice is the time after which Go preempts a goroutine: 10 to 20 ms.
	slice = 15 * time.Millisecond
)

// Lag sleeps, gives way to all other goroutines, and returns how long it has waited for a processor.
func Lag(sleep time.Duration) time.Duration {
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
