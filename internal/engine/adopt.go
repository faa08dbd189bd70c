package engine

import (
	"github.com/holdfast-io/holdfast/internal/base/sorted"
	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/engine/attempts"
	"github.com/holdfast-io/holdfast/internal/engine/channel"
	"github.com/holdfast-io/holdfast/internal/engine/deadletter"
	"github.com/holdfast-io/holdfast/internal/engine/lock"
	"github.com/holdfast-io/holdfast/internal/engine/ordered"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// This file lets package repartition take partitions apart and put others together. They never run:
// their only use is a Refill.

// Tables is the durable state of a partition without its instances.
type Tables struct {
	Time        msg.Time
	Channels    *channel.Table
	Answers     *answers.Table
	Attempts    *attempts.Table
	DeadLetters *deadletter.Table
	Rules       *sorted.Map[msg.KindRule]
	Locks       *lock.Table
	Declared    *sorted.Map[view.Index]
}

// Tables returns the tables of the partition, not copies.
func (p *Partition) Tables() Tables {
	return Tables{p.time, p.channels, p.answers, &p.attempts, &p.deadLetters, &p.rules, p.locks, p.indexes.Declared()}
}

// NewAfter returns an empty partition whose records follow an index and a time.
func NewAfter(c Config, index msg.Index, time msg.Time) *Partition {
	p := New(c)
	p.index, p.time = index, time
	return p
}

// Instance is an instance that another partition can adopt.
type Instance struct{ i *instance }

// Instances yields all instances but tombstones, in order.
func (p *Partition) Instances(yield func(Instance) bool) {
	p.allInstances(func(i *instance) bool {
		isTombstone := i.live == nil && i.isEmpty(p.locks) && (i.owned == nil || i.owned.ttl == nil)
		return isTombstone || yield(Instance{i})
	})
}

// Header returns the header of a workflow, or nil.
func (p *Partition) Header(ref msg.Ref) *msg.Workflow {
	if i := p.peekInstance(ref); i != nil {
		return i.workflow()
	}
	return nil
}

// Ref returns the name of the instance.
func (x Instance) Ref() msg.Ref { return x.i.ref }

// Workflow returns the header of its workflow, or nil. The caller may change it.
func (x Instance) Workflow() *msg.Workflow { return x.i.workflow() }

// Inbox yields the accepted messages with their ids, in order.
func (x Instance) Inbox(yield func(msg.Index, *msg.Message) bool) {
	if x.i.owned == nil {
		return
	}
	for a := range x.i.owned.inbox.All() {
		if !yield(a.id, a.message) {
			return
		}
	}
}

// Since returns the time at which a message of the inbox was accepted, or 0.
func (x Instance) Since(id msg.Index) msg.Time { return x.i.owned.inbox.Get(id).since }

// Fingerprints returns the fingerprints of the activities and of the next turn of the workflow.
func (x Instance) Fingerprints() (list []msg.Fingerprint) {
	if x.i.owned == nil {
		return nil
	}
	for t := range x.i.owned.tasks.All() {
		list = append(list, activity{t, x.i, nil}.fingerprint())
	}
	if w := x.i.workflow(); w != nil {
		list = append(list, turnFingerprint(x.i, w))
	}
	return list
}

// join adds the instance to a partition. It empties the inbox, whose ids belong to the other partition.
func (x Instance) join(p *Partition) {
	if x.i.owned != nil {
		x.i.owned.inbox = ordered.Table[msg.Index, *accepted]{}
	}
	p.instances.byRef[x.i.ref] = x.i
	p.instances.order.Add(x.i)
}
