package partition

import (
	"github.com/holdfast-io/holdfast/internal/msg"
)

// settling is the progress of InputSettle at a partition.
type settling uint8

const (
	settled settling = iota
	sweepWanted
	sweepBegun
)

func (l *Loop) settle(_ *Input, now msg.Time) {
	for _, m := range l.owned {
		l.recordDeletions(m, now)
		m.settling = sweepWanted
		l.continueSettling(m)
		l.schedule(m)
	}
}

func (l *Loop) continueSettling(m *member) {
	switch {
	case m.settling == sweepWanted && m.engine.Remnants().BeginSweep():
		m.settling = sweepBegun
	case m.settling == sweepBegun && !m.engine.Remnants().IsSweeping():
		m.settling = settled
		l.stats.Settled++
	}
}

func (l *Loop) recordDeletions(m *member, now msg.Time) {
	if l.poisoned == nil {
		l.step.Reset()
		m.engine.RecordDeletions(now, &l.step)
		l.finishStep(m, now, 0)
	}
}

func (l *Loop) markMessages(*Input, msg.Time) {
	if l.config.Foreign == nil {
		return
	}
	for _, m := range l.owned {
		m.marked = m.engine.Remnants().LastSent(l.config.Foreign)
	}
}

func (l *Loop) countUnacknowledged() (count int) {
	for _, m := range l.owned {
		if m.engine.Remnants().HasUnacknowledged(m.marked) {
			count++
		} else {
			m.marked = nil
		}
	}
	return count
}
