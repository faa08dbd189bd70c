package workflow

import (
	"cmp"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/journal"
)

// This file keeps the signals and requests that have arrived at a run until its code receives them, and replies to the requests.

// inbox has the signals that have arrived, and that the code has not received. The zero value is empty.
type inbox struct {
	signals map[string]*signal
	arrived uint64     // the number of all signals so far
	drops   []msg.Drop // of a restart, which are not applied yet

	overlooked []string // see withoutOverlooked
}

// queued is a signal that has arrived and was not received.
type queued struct {
	order   uint64
	name    string // in the journal, which may have a former name
	payload msg.Payload
	by      *msg.Origin
	headers []msg.Header
}

// signal has the signals of one name.
type signal struct {
	queue   []queued
	counts  msg.SignalCounts // of the queue, without requests
	waiters []*coroutine
	sought  bool   // the code would have taken one at some point of this pass
	shown   uint64 // those of a lower order have made a future ready; see withhold
}

func (s *signal) dequeue() queued {
	q := s.queue[0]
	s.queue[0] = queued{}
	s.queue = s.queue[1:]
	s.count(&q, -1)
	return q
}

func (s *signal) count(q *queued, change int) {
	if q.by.RequestID().IsZero() {
		s.counts.Add(q.name, change)
	}
}

func (in *inbox) signal(name string) *signal {
	if in.signals == nil {
		in.signals = map[string]*signal{}
	}
	s := in.signals[name]
	if s == nil {
		s = new(signal)
		in.signals[name] = s
	}
	return s
}

// add queues a signal under its present name, and wakes the coroutines that wait for it.
func (in *inbox) add(name string, d *msg.Delivery) {
	s := in.signal(name)
	s.queue = append(s.queue, queued{in.arrived, d.Name, d.Payload, d.By, d.Headers})
	s.count(&s.queue[len(s.queue)-1], 1)
	in.arrived++
	wakeAll(s.waiters)
}

// planDrops takes the drops of a restart, which replace those of an earlier one.
func (in *inbox) planDrops(drops []msg.Drop) { in.drops = slices.Clone(drops) }

// dropSignals applies the drops whose step the run has started.
func (in *inbox) dropSignals(lastStep msg.StepNumber) {
	in.drops = slices.DeleteFunc(in.drops, func(drop msg.Drop) bool {
		if drop.Step > lastStep {
			return false
		}
		for _, s := range in.signals {
			for len(s.queue) > 0 && s.queue[0].order < drop.Signals {
				s.dequeue()
			}
		}
		return true
	})
}

// awaitedSignals returns the names of the signals that the run waits for, in order.
func (in *inbox) awaitedSignals() (names []string) {
	if len(in.signals) == 0 {
		return nil
	}
	for name, s := range in.signals {
		if len(s.waiters) > 0 {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// waiting counts the unreceived signals, without requests.
func (in *inbox) waiting() (counts msg.SignalCounts) {
	if len(in.signals) == 0 {
		return nil
	}
	for _, s := range in.signals {
		counts = counts.Plus(s.counts)
	}
	return counts
}

// countSince returns the number of unreceived signals, without requests, that have followed some others.
func (in *inbox) countSince(others uint64) (count int) {
	for _, s := range in.signals {
		for _, q := range s.queue {
			if q.order >= others && q.by.RequestID().IsZero() {
				count++
			}
		}
	}
	return count
}

// hasReceivedAllBut reports whether the code has received all signals and requests before the last few.
func (in *inbox) hasReceivedAllBut(last int) bool {
	for _, s := range in.signals {
		if len(s.queue) > 0 && s.queue[0].order+uint64(last) < in.arrived {
			return false
		}
	}
	return true
}

// unreceived returns the signals that the run has not received, in the order of their
// arrival.
func (in *inbox) unreceived() (list []msg.Delivery) {
	var all []queued
	for _, s := range in.signals {
		all = append(all, s.queue...)
	}
	slices.SortFunc(all, func(a, b queued) int { return cmp.Compare(a.order, b.order) })
	for _, a := range all {
		list = append(list, msg.Delivery{Kind: msg.DeliverySignal, Name: a.name, Payload: a.payload, By: a.by, Headers: a.headers})
	}
	return list
}

// sought returns the starting signals, out of some present names, for which the code has looked in this pass. The engine
// decides whether the run continues for them, because only it knows the signals that no turn has got yet.
func (in *inbox) sought(starting []string) *msg.Sought {
	s := &msg.Sought{HasReceived: !in.hasReceivedNone()}
	for _, name := range starting {
		if signal := in.signals[name]; signal != nil && signal.sought {
			s.Names = append(s.Names, name)
		}
	}
	return s
}

// Reply answers the request that a future has taken. It is a local step, whose recorded result is the reply, so
// the answer is stored with the turn. A replay does not compare the value. A cancellation does not prevent it.
//
// A signal that was sent under the same name has no caller, and only leaves the step.
func (x *Context) Reply(name string, to *Future, output msg.Payload, err *msg.Error) {
	r := x.live()
	_, step := r.addStep(journal.Request{Kind: msg.StepLocal, Name: [3]string{"reply to " + name}, Hash: msg.ReplyHash})
	if r.cursor.Replaying() {
		return
	}
	output, err = r.writer.Limited("request", name, output, err, nil)
	step.Output, step.Err = output, err
	if id := to.Origin().RequestID(); !id.IsZero() {
		o := r.writer.Outcome()
		o.Replies = append(o.Replies, msg.LateReply{To: msg.ReplyTo{Origin: id.Partition(), Invocation: id}, Payload: output, Err: err})
	}
}
