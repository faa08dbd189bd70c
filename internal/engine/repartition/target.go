package repartition

import (
	"cmp"

	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Store has rows that Run writes and reads. It need not be safe for concurrent use.
type Store interface {
	rows.Source
	Write(changes []rows.Change) error
}

// Target has the empty stores of a new deployment.
type Target struct {
	Groups  []Store // one for each log group
	Scratch Store   // for the notes of Run; of no use afterwards

	// Tests make these small.
	RowBytes  int // see engine.Rows
	HeldBytes int // that all new partitions together collect before they write; default 32 MiB
}

const (
	heldBytesDefault = 32 << 20
	// heldBytesMin is the default of one partition among many. Each batch has the head, of up to 20 kB.
	heldBytesMin = 128 << 10
)

// heldBytes returns the bytes that one of a number of partitions collects.
func (t *Target) heldBytes(partitions int) int {
	return cmp.Or(t.HeldBytes, max(heldBytesDefault, partitions*heldBytesMin)) / partitions
}

// refill returns the writer of a partition.
func (t *Target) refill(p *engine.Partition, id int, rules []msg.KindRule) *engine.Refill {
	store := t.Groups[id%len(t.Groups)]
	return p.Refill(engine.Rows{Source: store, RowBytes: t.RowBytes}, rules, store.Write)
}

// copyRows writes partitions that keep their entities.
func copyRows(all []*engine.Partition, k *kinds, c *Config) error {
	t, err := c.Rows()
	if err != nil {
		return err
	}
	for n, p := range all {
		c.Progress("writing", n, len(all))
		t.refill(p, n, k.rules.Values()).Copy()
	}
	return nil
}

// openTarget gives the job its notes, and the new partitions their stores.
func (j *job) openTarget() error {
	t, err := j.config.Rows()
	if err != nil {
		return err
	}
	j.notes.store = t.Scratch
	j.heldBytes = t.heldBytes(len(j.next))
	for n, p := range j.next {
		j.refills = append(j.refills, t.refill(p, n, j.kinds.rules.Values()))
		j.refills[n].Begin(j.old)
	}
	return nil
}

// spill lets a new partition empty its memory. Its instances must not be changed afterwards.
func (j *job) spill(p msg.Partition) { j.refills[p].Spill(j.heldBytes) }
