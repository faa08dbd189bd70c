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
