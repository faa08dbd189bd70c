package engine

import (
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// RecordDeletions writes a record with the deletions that wait for one: acknowledged messages and expired answers.
// The record may be empty.
func (p *Partition) RecordDeletions(now msg.Time, out *Output) {
	p.beginStep(now, out)
	p.commit(p.record(msg.RecordAck))
	p.out = nil
}

// BeginSweep lets the next batches delete the rows of all expired answers. It reports false while a batch is
// not written.
func (p *Partition) BeginSweep() bool {
	c := p.cache
	if c.flying != nil {
		return false
	}
	c.sweepFrom, c.tending = c.keys.Table(rows.TableAnswer), true
	return true
}

// IsSweeping reports whether batches are deleting expired answers.
func (p *Partition) IsSweeping() bool { return p.cache.sweepFrom != "" }

// LastSent returns the number of the last message to each chosen partition, and 0 for the others.
func (p *Partition) LastSent(isChosen func(msg.Partition) bool) []msg.Number {
	last := make([]msg.Number, len(p.channels.Outboxes))
	for to := range last {
		if isChosen(msg.Partition(to)) {
			last[to] = p.channels.Outboxes[to].Next
		}
	}
	return last
}

// HasUnacknowledged reports whether an outbox has a message up to a result of LastSent.
func (p *Partition) HasUnacknowledged(last []msg.Number) bool {
	for to, number := range last {
		box := &p.channels.Outboxes[to]
		for n := box.Base + 1; n <= number; n++ {
			if box.Has(n) {
				return true
			}
		}
	}
	return false
}
