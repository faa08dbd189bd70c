package partition

import (
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file passes the loads and batches of partitions to and from their store.

// Load is a load of a partition. The caller runs it, and then sends InputLoaded.
type Load struct {
	*engine.Load
	Partition msg.Partition
}

// Batch is a batch whose records are durable. The caller writes it, and then sends InputWritten.
type Batch struct {
	*engine.Batch
	Checkpoint host.Checkpoint // of the partition, once the batch is published
	LogBytes   int64           // that the loop has appended since its last batch
}

// Reason is a set of reasons for a publication.
type Reason uint8

// The reasons.
const (
	ReasonGrowth Reason = 1 << iota // a start would take too long
	ReasonRoom                      // the disk is full
	ReasonFlush                     // the loop waits for InputPublished
)

// heldBatch is a batch that is held until the log is durable at a position.
type heldBatch struct {
	position msg.Position
	batch    Batch
}

func (l *Loop) fail(err error) {
	if l.poisoned == nil {
		l.out.Failed = err
		l.poison(&Input{Err: err}, 0)
	}
}

// releaseRows adds the loads of a step to the output, and holds its batch until its records are durable. The store
// must not show a change that the next start does not find in the log.
func (l *Loop) releaseRows(m *member) {
	for _, load := range l.step.Loads {
		l.out.Loads = append(l.out.Loads, Load{load, m.id})
	}
	b := l.step.Batch
	if b == nil {
		return
	}
	batch := Batch{b, host.Checkpoint{Partition: m.id, Start: b.Index, End: b.Index, Frame: l.config.Buffer.Frame()}, int64(l.stats.RecordBytes - l.batched)}
	l.batched = l.stats.RecordBytes
	l.grown += int64(b.Bytes)
	if b.Index <= m.durable || invariant.Mutated(invariant.WriteBatchEarly) {
		l.out.Batches = append(l.out.Batches, batch)
		return
	}
	l.batches.Push(heldBatch{l.position, batch})
}

func (l *Loop) loaded(in *Input, _ msg.Time) {
	m := l.members[in.Partition]
	m.engine.Loaded(in.Load)
	l.schedule(m)
}

func (l *Loop) written(in *Input, _ msg.Time) {
	if m := l.members[in.Partition]; in.Err != nil {
		l.fail(in.Err)
	} else if l.poisoned == nil {
		m.engine.Written()
		l.continueSettling(m)
		l.schedule(m)
	}
}

func (l *Loop) requestBatches(in *Input, _ msg.Time) {
	l.grown = 0
	for _, m := range l.owned {
		m.engine.RequestBatch(in.Command.Short)
		l.schedule(m)
	}
}

func (l *Loop) relieve(*Input, msg.Time) {
	for _, m := range l.owned {
		m.engine.Relieve()
		l.schedule(m)
	}
}
