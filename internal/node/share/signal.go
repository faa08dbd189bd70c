package share

import "time"

// Signal wakes one goroutine. Make it with NewSignal.
type Signal chan struct{}

// NewSignal returns a signal that is not set.
func NewSignal() Signal { return make(Signal, 1) }

// Set ends the current wait, or else the next one. It never blocks.
func (s Signal) Set() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// Wait returns true when the signal is set or the time limit has passed, where 0
// is no limit, and false when done is closed. It resets the timer, which belongs
// to the caller alone.
func (s Signal) Wait(done <-chan struct{}, timer *time.Timer, limit time.Duration) bool {
	var passed <-chan time.Time
	if limit > 0 {
		timer.Reset(limit)
		passed = timer.C
	}
	select {
	case <-s:
	case <-passed:
	case <-done:
		return false
	}
	return true
}
