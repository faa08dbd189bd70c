package engine

import (
	"cmp"
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/watch"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file shows the changes of instances. It changes nothing.

// detailsMax limits the inputs in the details of an entity.
const detailsMax = 30

// watchedVersion returns 0 if there is no entity or run. The version of a run also changes with its
// header and the attempts of its activities.
func (i *instance) watchedVersion() msg.Index {
	switch {
	case i != nil && i.workflow() != nil && !i.initialising():
		return i.index
	case i != nil && i.exists:
		return i.version
	}
	return 0
}

// watchedState returns the reply to a watcher that has seen another version.
func (i *instance) watchedState(bare bool) msg.Reply {
	if version := i.watchedVersion(); version == 0 || bare {
		return msg.Reply{Version: version}
	}
	reply := descriptionOf(i)
	reply.Version, reply.State = i.watchedVersion(), new(i.snapshot())
	reply.Permits = i.heldPermits()
	return reply
}

// watch replies with the state of an instance as soon as it has another version than the request.
func (q request) watch() {
	switch i := q.p.findInstance(q.Target); {
	case i.watchedVersion() != q.Version:
		q.reply(q.p.replyIndex(i), i.watchedState(q.Bare))
	case !q.Wait:
		q.reply(q.p.replyIndex(i), msg.Reply{Version: q.Version})
	default:
		if err := q.p.watchers.Add(q.Target, q.Version, watch.Watcher{Waiter: q.waiter, Bare: q.Bare}); err != nil {
			q.refuse(err)
		}
	}
}

// replyWatchers replies to the watchers of the instance that a record has changed.
func (p *Partition) replyWatchers(r *msg.Record) {
	i := p.findInstance(r.Instance)
	for _, w := range p.watchers.Take(r.Instance, i.watchedVersion()) {
		p.out.reply(w.Waiter, r.Index, i.watchedState(w.Bare))
	}
}

// details replies with the inputs, the lock and the last changes of an entity.
func (q request) details() {
	p, d := q.p, &msg.Details{Revisions: q.p.revisions.Of(q.Target, watch.ShownMax)}
	reply := msg.Reply{Details: d}
	if i := p.findInstance(q.Target); i != nil {
		d.Touched, reply.Parked = i.touched, descriptionOf(i).Parked
		p.addInputs(d, i)
	}
	if key := p.locks.KeyOf(q.Target); key.IsLocked() {
		reply.Locks = []msg.Lock{{Key: key.Ref, Holders: slices.Clone(key.Holders), Waiting: p.findInstance(key.Ref).lockRequests()}}
	}
	q.reply(p.index, reply)
}

func (p *Partition) addInputs(d *msg.Details, i *instance) {
	l := i.live
	if l == nil {
		return
	}
	add := func(in *input, obstacle msg.Obstacle) {
		m := in.message
		d.Queue = append(d.Queue, msg.Queued{Kind: m.Kind, Handler: m.Handler, Sender: cmp.Or(m.Sender, m.Hold.Workflow),
			Since: in.since(), Attempts: in.attempts, Obstacle: obstacle})
	}
	if l.running != nil && l.running.input != nil {
		add(l.running.input, msg.ObstacleRuns)
	}
	d.Waiting = len(d.Queue) + l.queue.Len() + len(l.aside)
	for n := range min(l.queue.Len(), detailsMax) {
		var state msg.Pending
		p.showQueued(*l.queue.At(n), n, &state)
		add(*l.queue.At(n), state.Obstacle)
	}
	for _, in := range l.aside[:min(len(l.aside), detailsMax)] {
		add(in, msg.ObstacleDeferred)
	}
}
