package node

import (
	"sync"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/openfiles"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
)

// saver runs a recovery.Saver in a goroutine.
type saver struct {
	*recovery.Saver
	publisher *recovery.Publisher // nil: the partitions take checkpoints
	jobs      chan job
	ended     sync.WaitGroup
}

type job struct {
	loop      int
	slice     partition.Slice
	published *host.Checkpoint
	trim      bool
	batch     partition.Batch
	reasons   partition.Reason
	done      func(error) // with reasons: gets the result of the publication
}

// jobsMax is the size of the queue, beside a batch of each partition. Each loop has only a few slices in it at a time.
const jobsMax = 1024

func newSaver(passive *recovery.Saver, partitions int) *saver {
	s := &saver{Saver: passive, jobs: make(chan job, jobsMax+partitions)}
	s.ended.Add(1)
	go s.run()
	return s
}

func (s *saver) slice(loop int, slice partition.Slice) { s.jobs <- job{loop: loop, slice: slice} }

func (s *saver) publish(loop int, c host.Checkpoint) { s.jobs <- job{loop: loop, published: &c} }

func (s *saver) trim() { s.jobs <- job{trim: true} }

// close stops the goroutine. The loops must have ended.
func (s *saver) close() {
	close(s.jobs)
	s.ended.Wait()
	s.Close()
}

func (s *saver) run() {
	defer s.ended.Done()
	for j := range s.jobs {
		switch {
		case j.published != nil:
			s.Publish(j.loop, *j.published)
		case j.batch.Batch != nil:
			s.publisher.Write(j.loop, j.batch)
		case j.done != nil:
			s.publisher.Await(j.reasons, j.done)
		case j.reasons != 0:
			s.publisher.Request(j.loop, j.reasons)
		case j.trim:
			s.Trim()
		default:
			s.Write(j.loop, j.slice)
		}
	}
}

// Room returns an error if the disk has no room for new work, or the storage waits for a file. The
// host reports only the former, because data is deleted early for it.
func (s *saver) Room() error {
	if err := openfiles.Shortage(); err != nil {
		return err
	}
	return s.Saver.Room()
}
