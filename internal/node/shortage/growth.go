package shortage

import "sync/atomic"

// This file looks at the memory when data has entered it. Requests can fill it between two looks of the timer.

const (
	// costFactor is the memory that a noted byte takes. A guess that is too low only delays a look.
	costFactor = int64(Handled)
	// growthShare is the part of the limit, at that cost, after which a look is due.
	growthShare = 16
	// notedBytesMin is the size of the smallest value that counts. A smaller one costs less than its request does.
	notedBytesMin = 4 << 10
)

// growth counts the data that has entered the memory, at its cost.
type growth struct {
	sinceLook atomic.Int64
	due       chan struct{} // has a token if NoteWithoutWait has left a look to the Watch

	// The lock of the Watch guards these.
	sinceCollection int64
	cycles          int64 // of the collector, at the last look
}

// Note counts a value that has entered the memory, such as the input of a request or a row. The call that completes
// a sixteenth of the limit looks at the memory, so the listeners know of a shortage when it returns. It blocks for
// a collection only if the counted values can have begun a shortage, or the collector is behind.
func (w *Watch) Note(bytes int) {
	if w != nil && bytes >= notedBytesMin {
		w.grow(int64(bytes) * costFactor)
	}
}

// NoteWithoutWait is Note for a caller that must not block. The goroutine of the Watch takes the look.
func (w *Watch) NoteWithoutWait(bytes int) {
	if w == nil || bytes < notedBytesMin || w.growth.sinceLook.Add(int64(bytes)*costFactor) < w.growthMax() {
		return
	}
	select {
	case w.growth.due <- struct{}{}:
	default:
	}
}

func (w *Watch) growthMax() int64 { return w.Status().Limit.Bytes / growthShare }

// grow counts a cost, and looks at the memory if that is due.
func (w *Watch) grow(cost int64) {
	g := &w.growth
	sum := g.sinceLook.Add(cost)
	if sum < w.growthMax() || !g.sinceLook.CompareAndSwap(sum, 0) {
		return
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	limit, u := w.readLimit(), w.process.measure()
	if u.cycles != g.cycles {
		g.cycles, g.sinceCollection = u.cycles, 0
	}
	g.sinceCollection += sum

	// Other garbage is no reason for a collection, unless the collector has fallen behind: a run that is read again
	// may reach its size before a cycle has freed its last copy.
	mayBegin := !w.Status().Short && u.used+min(u.fresh, g.sinceCollection) >= limit.part(beginPercent)
	isBehind := u.held >= w.goal && u.fresh >= w.growthMax()
	if mayBegin || isBehind {
		u = w.collectGarbage()
	}
	w.publish(limit, u)
}
