package partition

import "github.com/holdfast-io/holdfast/internal/msg"

// latestOf returns the time of the latest record of some partitions.
func latestOf(group []Recovered) (latest msg.Time) {
	for _, r := range group {
		latest = max(latest, r.Engine.Tables().Time)
	}
	return latest
}

// ShareGaps gives each partition of a log group the gaps that any of them has recorded. After a restore, it adds
// the time from their latest record until now.
func ShareGaps(group []Recovered, isRestored bool, now msg.Time) {
	// Each record has the whole list of its group, so the newest one includes the others.
	var gaps msg.Gaps
	for _, r := range group {
		if own := r.Engine.Expiry().Gaps; own.End() > gaps.End() {
			gaps = own
		}
	}

	if latest := latestOf(group); isRestored && latest > 0 {
		gaps = gaps.With(msg.Gap{From: latest, To: now})
	}
	for _, r := range group {
		r.Engine.SetGaps(gaps)
	}
}

// hasNewJump reports whether the clock has jumped over a time that the partitions would count.
func (l *Loop) hasNewJump() bool { return l.config.Jumps != nil && l.config.Jumps().End() > l.jumped }

// noteJumps makes gaps of the new jumps. It must precede the steps at a time that is later than one.
func (l *Loop) noteJumps(now msg.Time) {
	if !l.hasNewJump() || l.poisoned != nil || len(l.owned) == 0 {
		return
	}

	// The clock also knows jumps from before the log group has opened. Those before its last record are none of its gaps.
	jumps := l.config.Jumps()
	var gaps []msg.Gap
	for _, jump := range jumps {
		gaps = append(gaps, msg.Gap{From: max(jump.From, l.jumped), To: jump.To})
	}
	l.jumped = jumps.End()
	for _, m := range l.owned {
		m.engine.SetGaps(m.engine.Expiry().Gaps.With(gaps...))
	}
	l.recordGaps(now)
}

// recordGaps stores the gaps that no record has yet, if the format allows that. An idle server would write nothing,
// and its next start could not tell a gap from an outage.
func (l *Loop) recordGaps(now msg.Time) {
	if l.poisoned != nil || len(l.owned) == 0 || len(l.owned[0].engine.Expiry().Gaps) == 0 {
		return
	}
	l.step.Reset()
	l.owned[0].engine.RecordExpiry(now, &l.step)
	l.finishStep(l.owned[0], now, 0)
}
