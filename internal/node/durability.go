package node

import (
	"context"
	"sync"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// durability lets the turns of a group wait for the first record of their run. It is safe for concurrent use.
type durability struct {
	group      *group
	partitions int
	affinities map[string]string // by kind

	mu      sync.Mutex
	durable map[msg.Partition]msg.Index // at least
}

var _ program.Durability = (*durability)(nil)

func newDurability(g *group) *durability {
	d := &durability{
		group: g, partitions: g.config.Host.Identity().Partitions,
		affinities: map[string]string{}, durable: map[msg.Partition]msg.Index{},
	}
	for _, k := range g.config.Program.Describe().Kinds {
		d.affinities[k.Name] = k.Affinity
	}
	return d
}

// AwaitRun implements program.Durability. It asks for the run's description, whose reply waits for all of its records.
func (d *durability) AwaitRun(ctx context.Context, workflow msg.Ref, run msg.Index) error {
	p := msg.PartitionOf(workflow, d.affinities[workflow.Kind], d.partitions)
	if run > 0 && d.advance(p, 0) >= run {
		return nil
	}
	if _, err := d.describe(ctx, p, workflow); err != nil {
		return err
	}
	d.advance(p, run)
	return nil
}

// HasEnded implements program.Durability.
func (d *durability) HasEnded(ctx context.Context, workflow msg.Ref, run msg.Index) bool {
	w, err := d.describe(ctx, msg.PartitionOf(workflow, d.affinities[workflow.Kind], d.partitions), workflow)
	return err == nil && (w == nil || w.Run != run || w.Status.Ended())
}

// describe returns the durable header of a workflow, or nil if it has none.
func (d *durability) describe(ctx context.Context, p msg.Partition, workflow msg.Ref) (*msg.Workflow, error) {
	described := make(describedRun, 1)
	request := &msg.Request{Operation: msg.OperationDescribe, Target: workflow}
	d.group.driver.Command(p, msg.Command{Kind: msg.CommandRequest, Request: request, Waiter: described})
	select {
	case reply := <-described:
		if reply.Err != nil {
			return nil, reply.Err
		}
		return reply.Workflow, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// advance notes that a record is durable, and returns the last one that is known to be.
func (d *durability) advance(p msg.Partition, to msg.Index) msg.Index {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.durable[p] = max(d.durable[p], to)
	return d.durable[p]
}

// describedRun gets the description of a run.
type describedRun chan msg.Reply

// Answer implements msg.Waiter.
func (w describedRun) Answer(r msg.Reply) { w <- r }
