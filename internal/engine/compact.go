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
