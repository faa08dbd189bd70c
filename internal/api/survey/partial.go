package survey

import (
	"context"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

const (
	// unavailableAfter is how long a partial read waits for a log group. A planned move is shorter.
	unavailableAfter = time.Second
	// statusEvery is the time between two checks of the cluster while a partial read is in progress.
	statusEvery = 250 * time.Millisecond
)

// outage has the log groups that were found unavailable during one read.
type outage struct {
	status     func() answer.Cluster
	partitions int
	lost       []context.Context // by log group; its cause is a *groupError
	lose       []context.CancelCauseFunc
}

// groupError is the cause of the end of a log group's context.
type groupError struct{ answer.UnavailableGroup }

func (e *groupError) Error() string { return "the log group is " + e.State }

// Partial returns a Reader for one read. It leaves out the log groups that status reports as
// unavailable, and names them in its answers. It must not be used for Act and Tables. The caller calls
// stop after the read.
func (r *Reader) Partial(status func() answer.Cluster) (partial *Reader, stop func()) {
	cluster := status()
	o := &outage{status: status, partitions: cluster.Partitions}
	for range cluster.Groups {
		lost, lose := context.WithCancelCause(context.Background())
		o.lost, o.lose = append(o.lost, lost), append(o.lose, lose)
	}
	o.note(cluster, r.config.Now())
	stopped, ticker := make(chan struct{}), time.NewTicker(statusEvery)
	var watching sync.WaitGroup
	watching.Go(func() {
		for { // until stop
			select {
			case <-stopped:
				return
			case <-ticker.C:
				o.note(status(), r.config.Now())
			}
		}
	})
	partial = new(*r)
	partial.census, partial.outage, partial.prompt = r.partialCensus, o, false
	return partial, func() { close(stopped); watching.Wait(); ticker.Stop() }
}

// note ends the contexts of the log groups that are unavailable.
func (o *outage) note(c answer.Cluster, now time.Time) {
	for _, g := range c.Groups {
		if g.State != answer.StateServing && now.Sub(g.Since) >= unavailableAfter {
			partitions := (c.Partitions - g.Group + len(c.Groups) - 1) / len(c.Groups)
			o.lose[g.Group](&groupError{answer.UnavailableGroup{Group: g.Group, Partitions: partitions, State: g.State, Owner: g.Owner, Since: g.Since}})
		}
	}
}

func (o *outage) groupOf(p msg.Partition) int { return int(p) % len(o.lost) }

// leavesOut reports whether a partition is in an unavailable log group. It is false for nil.
func (o *outage) leavesOut(p msg.Partition) bool {
	return o != nil && o.lost[o.groupOf(p)].Err() != nil
}

// Coverage returns the log groups that the Reader has left out so far.
func (r *Reader) Coverage() (c answer.Coverage) {
	if r.outage == nil {
		return c
	}
	for _, lost := range r.outage.lost {
		if e, ok := context.Cause(lost).(*groupError); ok {
			c.Unavailable = append(c.Unavailable, e.UnavailableGroup)
		}
	}
	return c
}

// LeavesOut reports whether an entity is in a log group that the Reader leaves out.
func (r *Reader) LeavesOut(target msg.Ref) bool {
	p, known := r.partitionOf(&msg.Request{Target: target})
	return known && r.outage.leavesOut(p)
}

// Do is the Do of the Door. A partial Reader refuses a request for one partition as soon as its log
// group is unavailable, where the Door would wait.
func (r *Reader) Do(ctx context.Context, request *msg.Request) msg.Reply {
	p, known := r.partitionOf(request)
	if !known {
		return r.config.Door.Do(ctx, request)
	}
	target, group := request.Target, r.outage.groupOf(p)
	if !r.outage.leavesOut(p) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(r.outage.lost[group], cancel)()
		if reply := r.config.Door.Do(ctx, request); reply.Err == nil || !r.outage.leavesOut(p) {
			return reply
		}
	}
	return msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "%s is in log group %d, which is unavailable: see holdfast cluster status", target, group)}
}

// partitionOf returns the only partition of a request. It is known only to a partial Reader.
func (r *Reader) partitionOf(request *msg.Request) (p msg.Partition, known bool) {
	switch {
	case r.outage == nil:
		return 0, false
	case request.Survey != nil:
		return request.Survey.Partition, true
	}
	target := request.Target
	target.Kind = r.storedKind(target.Kind)
	kind := r.kind(target.Kind)
	if kind == nil || target.Key == "" {
		return 0, false
	}
	return msg.PartitionOf(target, kind.Affinity, r.outage.partitions), true
}
