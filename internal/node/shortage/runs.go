package shortage

// This file answers the questions of a run that grows: see program.Memory.

// exhaustedPercent leaves room below collectPercent for the gaps in the heap, and for the garbage between two measurements.
const exhaustedPercent = 72

// LimitBytes returns the limit, or 0.
func (w *Watch) LimitBytes() int64 { return w.Status().Limit.Bytes }

// IsShortWith is Measure for a caller that is about to take more bytes. It reports whether memory is short, or will be then.
func (w *Watch) IsShortWith(comingBytes int64) bool {
	if w == nil {
		return false
	}
	s := w.measureFor(comingBytes)
	return s.Short || s.Used+comingBytes >= s.Limit.part(beginPercent)
}

// IsExhausted is Measure for work that a shortage does not stop. It reports whether the process is about to run out of memory.
func (w *Watch) IsExhausted() bool {
	s := w.Measure()
	return s.Short && s.Used >= s.Limit.part(exhaustedPercent)
}

// CountAttempts makes a function the source of Attempts, until stop is called or another one replaces it.
func (w *Watch) CountAttempts(count func() (running, coming int)) (stop func()) {
	if w == nil {
		return func() {}
	}
	w.attempts.Store(&count)
	return func() { w.attempts.CompareAndSwap(&count, nil) }
}

// Attempts counts the attempts of activities that run in the server, and the waiting ones that are about to.
func (w *Watch) Attempts() (running, coming int) {
	if w == nil {
		return 0, 0
	}
	if count := w.attempts.Load(); count != nil {
		return (*count)()
	}
	return 0, 0
}
