package partition

import (
	"slices"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// worldRows is the store of a world. A crash leaves only the published state.
type worldRows struct {
	written, published worldState

	loads   []Load
	batches []Batch
	awaited int // batches before the next publication
}

// worldState is the rows of all partitions, with the checkpoints of their last batches.
type worldState struct {
	rows        *rows.Memory
	checkpoints []host.Checkpoint
}

func (s worldState) clone() worldState { return worldState{s.rows.Copy(), slices.Clone(s.checkpoints)} }

// openRows returns the partitions of the last publication.
func (w *world) openRows() (list []Recovered) {
	published := w.rows.published
	if published.rows == nil {
		published = worldState{new(rows.Memory), make([]host.Checkpoint, w.partitions)}
	}
	w.rows = &worldRows{written: published.clone(), published: published}
	for n, c := range published.checkpoints {
		p := engine.New(engine.Config{Partition: msg.Partition(n), Partitions: w.partitions, Kinds: worldKinds,
			Rows: engine.Rows{Source: w.rows.written.rows, Budget: rows.Keep(0)}})
		if err := p.Open(); err != nil {
			w.fail("%v", err)
		}
		list = append(list, Recovered{ID: msg.Partition(n), Engine: p, Checkpoint: c})
	}
	return list
}

// takeRows notes the loads and batches of an output, and begins a publication if the loop asks for one.
func (w *world) takeRows(loop int, o *Output) {
	if o.Failed != nil {
		w.fail("loop %d has stopped: %v", loop, o.Failed)
	}
	for _, b := range o.Batches {
		if at := w.positions[b.Checkpoint.Partition][b.Index]; at > w.stored {
			w.fail("a batch of partition %d includes record %d at %d, the log is durable up to %d", b.Checkpoint.Partition, b.Index, at, w.stored)
		}
	}
	s := w.rows
	s.loads, s.batches = append(s.loads, o.Loads...), append(s.batches, o.Batches...)
	if o.Publish != 0 && s.awaited == 0 {
		s.awaited = w.partitions
		for i := range w.boxes {
			w.tell(i, Input{Kind: InputBatches})
		}
	}
}

// load runs one of the loads.
func (w *world) load() {
	if len(w.rows.loads) == 0 || w.planted == plantLostLoad {
		return
	}
	n := w.random.IntN(len(w.rows.loads))
	l := w.rows.loads[n]
	w.rows.loads = slices.Delete(w.rows.loads, n, n+1)
	l.Run()
	w.loads++
	w.tell(w.owner(l.Partition), Input{Kind: InputLoaded, Partition: l.Partition, Load: l.Load})
}

// saveRows writes the batches. When each partition has made a requested one, it publishes them and trims the log.
func (w *world) saveRows() {
	s := w.rows
	for _, b := range s.batches {
		p := b.Checkpoint.Partition
		w.tell(w.owner(p), Input{Kind: InputWritten, Partition: p, Err: b.Write(s.written.rows, s.written.rows.Write)})
		s.written.checkpoints[p] = b.Checkpoint
		if w.planted == plantWrongStart {
			s.written.checkpoints[p].Frame++
		}
		if !b.Asked {
			continue
		}
		s.awaited--
		if s.awaited == 0 {
			w.publishRows()
		}
	}
	s.batches = nil
}

func (w *world) publishRows() {
	w.publications++
	w.rows.published = w.rows.written.clone()
	oldest := w.committer.Frame()
	for _, c := range w.rows.published.checkpoints {
		oldest = min(oldest, c.Frame)
	}
	if w.planted == plantTrim {
		oldest++
	}
	if oldest > w.host.Log().Oldest() {
		w.trims++
	}
	if err := w.host.Log().Trim(oldest); err != nil {
		w.fail("%v", err)
	}
}
