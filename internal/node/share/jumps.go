package share

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// jumpMin is the longest jump forward that counts as elapsed time. It is above the error of a clock that has
// merely drifted, and short beside the usual retentions.
const jumpMin = time.Hour

// jumps lists the times that a clock has skipped. A reading is compared before it is returned, so that its
// reader finds the jump in the list. The zero value is ready, and safe for concurrent use.
type jumps struct {
	origin atomic.Int64 // a recent reading minus its monotonic time; 0: there was none
	list   atomic.Pointer[msg.Gaps]

	mu      sync.Mutex // for writers
	carried msg.Time   // the end of the gap that the last reset has left; 0: it left none
}

func (j *jumps) all() msg.Gaps {
	if list := j.list.Load(); list != nil {
		return *list
	}
	return nil
}

// isBeyond reports whether a reading has gained more than jumpMin.
func (j *jumps) isBeyond(now msg.Time, elapsed time.Duration) bool {
	return now.Add(-elapsed-jumpMin) > msg.Time(j.origin.Load())
}

// note compares a reading, and makes it the one for later comparisons.
func (j *jumps) note(now msg.Time, elapsed time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()

	if origin := msg.Time(j.origin.Load()); origin != 0 && j.isBeyond(now, elapsed) {
		list := j.all().With(msg.Gap{From: origin.Add(elapsed), To: now})
		j.list.Store(&list)
	}
	j.origin.Store(int64(now.Add(-elapsed)))
}

// reset continues from a reading that is no jump, with data that others may have written until some time. The dates of
// the jumps mean nothing there: a follower's wrong clock skips time in the data only when it begins to lead. So they
// become one gap after the data, which is no longer than the time that the clock is ahead of it.
func (j *jumps) reset(data, now msg.Time, elapsed time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()

	gap := msg.Gap{From: data, To: data}
	for _, jump := range j.all() {
		if jump.To > min(j.carried, data) { // otherwise the data has it from an earlier term
			gap.To += jump.To - jump.From
		}
	}
	gap.To = min(gap.To, now)

	var list msg.Gaps
	if data > 0 && gap.To > data.Add(jumpMin) {
		list = msg.Gaps{gap}
	}
	j.list.Store(&list)
	j.carried = list.End()
	j.origin.Store(int64(now.Add(-elapsed)))
}

// Jumps returns the times that the clock has skipped by jumps of more than an hour, up to its last reading.
func (c *Clock) Jumps() msg.Gaps {
	return c.track(reading{ofDatabase: c.wall.database.Load() != 0}).jumps.all()
}
