package world

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/world/trace"
)

// This file has the claims of the watch that only a cluster can break.

// firstWrite is the moment at which the first frame of an epoch became durable.
type firstWrite struct {
	epoch msg.Epoch
	at    time.Duration
}

// departing checks a command for another log group: the record that causes it is durable.
func (o *watch) departing(c *msg.Command) {
	switch c.Kind {
	case msg.CommandDeliver:
		if id := c.Message.ID; o.sent[id] == 0 || o.sent[id] > o.logOf(id.Source).stored {
			o.world.fail(ByRelease, "message %s leaves its log group, but is not durable", trace.ID(id))
		}
	case msg.CommandAck:
		if id := c.Ack; o.consumed[id] == 0 || o.consumed[id] > o.logOf(id.Destination).stored {
			o.world.fail(ByRelease, "the acknowledgement of %s leaves its log group, but is not durable", trace.ID(id))
		}
	}
}

// acquired checks that no other node has had an epoch, and that the log is whole.
func (o *watch) acquired(epoch msg.Epoch, last *host.Frame) {
	if epoch <= o.logs[last.Group].epoch {
		o.world.fail(ByOwnership, "epoch %d of log group %d has a second owner", epoch, last.Group)
	}
	o.recovered(last.Group, epoch, endOf(last))
}

// stored checks that the frames which the database has accepted together are of the newest epochs. The
// twins get their records in the order in which they were made, so that they have each cause before its effect.
func (o *watch) stored(list []host.Entry) {
	var all []*entry
	for _, e := range list {
		f, l := e.Frame, &o.logs[e.Frame.Group]
		if f.Epoch != l.epoch {
			o.world.fail(ByOwnership, "log group %d stores a frame of epoch %d in epoch %d", f.Group, f.Epoch, l.epoch)
		}
		if n := len(l.writes); n == 0 || l.writes[n-1].epoch != f.Epoch {
			l.writes = append(l.writes, firstWrite{f.Epoch, o.world.clock})
		}
		for n := 0; n < len(l.open) && l.open[n].position <= endOf(f); n++ {
			all = append(all, l.open[n])
		}
	}
	slices.SortFunc(all, func(a, b *entry) int { return a.order - b.order })
	for _, e := range all {
		o.foldDurable(o.logOf(e.record.Partition), e.position)
	}
	for _, e := range list {
		o.durable(e.Frame.Group, endOf(e.Frame))
	}
}

// answered notes that the owner of an epoch has made a reply, which its node may hold or drop.
func (o *watch) answered(id msg.InvocationID, epoch msg.Epoch) {
	if !id.IsZero() {
		o.answers[id] = max(o.answers[id], epoch)
	}
}

// replied checks a reply that leaves for a client: no later epoch than its own had written
// anything when the request was sent. An owner knows all writes up to its epoch.
func (o *watch) replied(id msg.InvocationID, sent time.Duration) {
	epoch, known := o.answers[id]
	for _, write := range o.logOf(id.Partition()).writes {
		if known && write.epoch > epoch && write.at < sent {
			o.world.fail(ByFreshness, "a reply of partition %d is from epoch %d, but epoch %d wrote %v before the request",
				id.Partition(), epoch, write.epoch, sent-write.at)
		}
	}
}

// lag returns a function that takes the watch and the twins back to this moment.
func (o *watch) lag() (rewind func()) {
	kept, logs := o.kept, slices.Clone(o.logs)
	return func() {
		o.world.rewinds++
		o.init(o.world)
		for _, e := range kept {
			o.append(e.position, msg.AppendRecord(nil, e.record))
			o.foldDurable(o.logOf(e.record.Partition), e.position)
		}
		for n := range logs {
			o.logs[n].epoch = logs[n].epoch
		}
	}
}
