package node

import (
	"sync"

	"github.com/holdfast-io/holdfast/internal/base/openfiles"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
)

// publisher runs a recovery.Publisher in a goroutine.
type publisher struct {
	*recovery.Publisher
	jobs  chan job
	ended sync.WaitGroup
}

type job struct {
	loop    int
	batch   partition.Batch
	reasons partition.Reason
	done    func(error) // with reasons: gets the result of the publication
}

// jobsMax is the size of the queue, beside a batch of each partition.
const jobsMax = 1024

func startPublisher(passive *recovery.Publisher, partitions int) *publisher {
	p := &publisher{Publisher: passive, jobs: make(chan job, jobsMax+partitions)}
	p.ended.Go(p.run)
	return p
}

// close stops the goroutine. The loops must have ended.
func (p *publisher) close() {
	close(p.jobs)
	p.ended.Wait()
}

func (p *publisher) run() {
	for j := range p.jobs {
		switch {
		case j.batch.Batch != nil:
			p.Write(j.loop, j.batch)
		case j.done != nil:
			p.Await(j.reasons, j.done)
		default:
			p.Request(j.loop, j.reasons)
		}
	}
}

// Room returns an error if the disk has no room for new work, or the storage waits for a file. The
// host reports only the former, because data is deleted early for it.
func (p *publisher) Room() error {
	if err := openfiles.Shortage(); err != nil {
		return err
	}
	return p.Publisher.Room()
}
