package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file tells the keys of streams which execution of their activity was recorded. The messages are in the record that
// ends the task, so no crash separates the two. See docs/design/feeds.md#settling-a-part.

// streamed describes the outcome of a task that has opened streams. It is volatile, like that outcome.
type streamed struct {
	opened    []msg.Opened
	succeeded uint32 // see msg.Settlement
	repeated  bool   // another execution of the attempt may have opened keys
}

// noWriter stands for a recorded execution that has not opened a key. No writer can have this name.
const noWriter = "(none)"

// openStream replies when a task has stored a key. Its writer sends no value before, so each value gets a settlement.
func (q request) openStream() {
	a := activity{i: q.p.findInstance(q.Target), p: q.p}
	if a.i != nil && len(q.Steps) == 1 && len(q.Refs) == 1 {
		a.task = a.i.task(msg.TaskName{Run: q.Holder.Run, Step: q.Steps[0]})
	}
	switch {
	case a.task == nil, msg.Index(a.Attempt) != q.Version, a.part() != string(q.Payload.Body):
		q.reply(q.p.index, msg.Reply{Err: msg.Errorf(msg.CodeSuperseded, "attempt %d of the activity has ended", q.Version)})
	case !a.running && !a.inherited: // the outcome of another execution waits for its record
		q.refuse(msg.Errorf(msg.CodeUnavailable, "attempt %d of the activity is not running: try again later", q.Version))
	default:
		a.recordStream(q.Refs[0])
		q.reply(q.p.index, msg.Reply{Found: true})
	}
}

// part returns the name of the task's part in each stream.
func (a activity) part() string {
	run := msg.TaskRun{Target: a.i.ref, Task: a.Task}
	return run.Token()
}

// recordStream stores a key that a running attempt opens. If its execution is lost, no outcome names it.
func (a activity) recordStream(key msg.Ref) {
	next := a.Task
	a.streamed = &streamed{opened: []msg.Opened{{Key: key}}}
	next.Streams = a.streams()
	a.streamed.opened = nil // only an outcome tells which writer counts
	if len(next.Streams) > len(a.Streams) {
		a.recordTask(next)
	}
}

// noteStreams keeps the writers of an outcome until its record.
func (a activity) noteStreams(o *msg.TaskOutcome) {
	if len(o.Streams)+len(a.Streams) == 0 {
		return
	}
	a.p.hasStreams = true
	a.streamed = &streamed{opened: o.Streams, repeated: a.lost || a.streamed != nil}
	if o.Err == nil {
		a.streamed.succeeded = a.Attempt
	}
}

// streams returns the keys that the attempts of the task have opened, those of the last outcome first.
func (a activity) streams() (keys []msg.Ref) {
	add := func(key msg.Ref) {
		key.Namespace = a.i.ref.Namespace
		if len(keys) < msg.StreamsMax && a.p.isStreamKey(key) && !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	if a.streamed != nil {
		for _, o := range a.streamed.opened {
			add(o.Key)
		}
	}
	for _, key := range a.Streams {
		add(key)
	}
	return keys
}

// isStreamKey reports whether a settlement can be delivered. An execution also reports the keys that it has failed to open.
func (p *Partition) isStreamKey(key msg.Ref) bool {
	k := p.kinds[key.Kind]
	return k != nil && k.Hidden() && k.handlers[msg.StreamSettleHandler] != nil && msg.ValidKey(key.Key) == nil
}

// settleStreams adds to a record the settlements of the tasks that it ends.
func (p *Partition) settleStreams(r *msg.Record) {
	for _, name := range r.TasksEnded {
		i := p.instance(r.Instance)
		a := activity{i.task(name), i, p}
		if a.task == nil {
			continue
		}
		for _, key := range a.streams() {
			m := &msg.Message{Kind: msg.MessageSend, Sender: i.ref, Target: key, Handler: msg.StreamSettleHandler, Payload: a.settlement(key).Payload()}
			p.channels.Send(r, m, p.partitionOf(key, ""))
		}
	}
}

func (a activity) settlement(key msg.Ref) *msg.Settlement {
	s := &msg.Settlement{Part: a.part()}
	if a.streamed == nil {
		return s
	}
	s.Succeeded = a.streamed.succeeded
	if s.Succeeded > 0 && a.streamed.repeated { // the number of the attempt does not tell them apart
		s.Writer = noWriter
	}
	for _, o := range a.streamed.opened {
		if o.Key.Kind == key.Kind && o.Key.Key == key.Key {
			s.Writer = o.Writer
		}
	}
	return s
}
