package node

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
)

// folders fold records into partitions in parallel. One goroutine folds all records of a
// partition, in order.
type folders struct {
	into       *recovery.Recovery
	workers    []*folder
	ended      sync.WaitGroup
	failed     chan error // one error for each folder that has failed
	readsAhead bool       // the store is far away, so rows are read in parallel before the fold needs them
}

// folder is a goroutine with its input.
type folder struct {
	batch   batch
	batches chan batch
}

// batch holds copies of records.
type batch struct {
	bytes []byte
	ends  []int
}

const (
	batchBytes   = 256 << 10 // large, so that sending it to a folder takes little time in all
	batchesAhead = 8         // queue of a folder: 2 MiB
	// recordsAhead is the distance of the reads from the fold. Package preload must still have their slices
	// then, or the fold may read them again, one after the other.
	recordsAhead = 64
)

func newFolders(into *recovery.Recovery, count int, readsAhead bool) *folders {
	f := &folders{into: into, readsAhead: readsAhead, failed: make(chan error, count)}
	for range count {
		w := &folder{batches: make(chan batch, batchesAhead)}
		f.workers = append(f.workers, w)
		f.ended.Add(1)
		go f.run(w)
	}
	return f
}

// add copies a record into the batch of its folder.
func (f *folders) add(_ msg.Position, record []byte) error {
	p, err := f.into.PartitionOf(record)
	if err != nil {
		return err
	}
	w := f.workers[int(p)%len(f.workers)]
	w.batch.bytes = append(w.batch.bytes, record...)
	w.batch.ends = append(w.batch.ends, len(w.batch.bytes))
	if len(w.batch.bytes) < batchBytes {
		return nil
	}
	return f.flush(w)
}

func (f *folders) flush(w *folder) error {
	full := w.batch
	w.batch = batch{bytes: make([]byte, 0, batchBytes+batchBytes/4), ends: make([]int, 0, len(full.ends))}
	select {
	case w.batches <- full:
		return nil
	case err := <-f.failed:
		f.failed <- err // close returns it
		return errFolding
	}
}

// errFolding stops the reader of the log. The method close returns the cause.
var errFolding = errors.New("fold the log")

// close waits until all records are folded and returns the first error.
func (f *folders) close() error {
	for _, w := range f.workers {
		select {
		case w.batches <- w.batch:
		case err := <-f.failed:
			f.failed <- err
		}
		close(w.batches)
	}
	f.ended.Wait()
	close(f.failed)
	return <-f.failed
}

func (f *folders) run(w *folder) {
	defer f.ended.Done()
	for b := range w.batches {
		if err := f.fold(b); err != nil {
			f.failed <- err
			return
		}
	}
}

func (f *folders) fold(b batch) error {
	var ready []chan struct{}
	if f.readsAhead {
		var stop func()
		ready, stop = b.readAhead(f.into.ReadAhead)
		defer stop()
	}
	for n := range b.ends {
		if f.readsAhead {
			<-ready[n%len(ready)]
		}
		if err := f.into.Fold(b.record(n)); err != nil {
			return err
		}
	}
	return nil
}

func (b batch) record(n int) []byte {
	if n == 0 {
		return b.bytes[:b.ends[0]]
	}
	return b.bytes[b.ends[n-1]:b.ends[n]]
}

// readAhead calls read for the records, in parallel. The caller receives from the channels in turn, once for each
// record, which is then read. No read begins more than recordsAhead records before that. Stop waits for the reads in progress.
func (b batch) readAhead(read func(record []byte)) (ready []chan struct{}, stop func()) {
	var readers sync.WaitGroup
	var stopped atomic.Bool
	ready = make([]chan struct{}, min(recordsAhead, len(b.ends)))
	for first := range ready {
		ready[first] = make(chan struct{})
		readers.Go(func() {
			defer close(ready[first])
			for n := first; n < len(b.ends) && !stopped.Load(); n += recordsAhead {
				read(b.record(n))
				ready[first] <- struct{}{}
			}
		})
	}
	return ready, func() {
		stopped.Store(true)
		for _, one := range ready {
			for range one {
			}
		}
		readers.Wait()
	}
}
