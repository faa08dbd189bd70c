package topic

import (
	"cmp"
	"fmt"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// This file has the turns of sinks: subscriptions that give batches to a broker (docs/design/sources-and-sinks.md#sinks).

// The handlers of sinks. Each takes a SinkRequest.
const (
	HandlerSinkSet    = "sink-set"
	HandlerSinkDelete = "sink-delete"
	HandlerSinkPause  = "sink-pause"
	HandlerSinkResume = "sink-resume"
	HandlerSinkSeek   = "sink-seek"
	HandlerSinkSkip   = "sink-skip"
	HandlerSinkSkipAt = "sink-skip-at" // see HandlerSkipAt
	HandlerSinkCheck  = "sink-check"   // stores the pause after a restore
	HandlerSinkShow   = "sink-show"    // SinkStatus; reads
)

const (
	sinkPrefix   = "sink="  // before the name of a sink, it makes a name that no other subscription can have
	ticketPaused = "paused" // no Ack has it, and it makes the topic keep the events
)

// NoSink returns the error for a sink that does not exist.
func NoSink(name string) *msg.Error {
	return msg.UnknownName("sink", name, "holdfast sink list shows them")
}

// forSink returns a handler that changes a sink, and then lets it continue.
func forSink(change func(*turn, *SinkRequest, *Subscription)) func(*turn) error {
	return decoding(func(t *turn, r *SinkRequest) error {
		s, found, err := t.sink(r.Name)
		t.outcome.Exempt = true
		if err == nil && !found {
			t.outcome.Err = NoSink(r.Name)
		}
		if err != nil || !found {
			return err
		}

		change(t, r, &s)
		if t.outcome.Err == nil {
			t.continueSink(sinkPrefix+r.Name, &s)
		}
		return nil
	})
}

// sink returns the subscription of a sink. Its Next is set also if it is not behind.
func (t *turn) sink(name string) (s Subscription, found bool, err error) {
	s, found, err = t.subscription(sinkPrefix + name)
	if err != nil || s.Sink == nil {
		return s, false, err
	}
	s.Sink.noteRestore(t.program.config.Restored)
	if !s.isBehind() {
		s.Next = t.root.Next
	}
	return s, found, nil
}

// continueSink stores a sink, with a new batch unless it waits for the Ack of a write.
func (t *turn) continueSink(name string, s *Subscription) {
	if !s.Sink.Writing {
		t.advanceSink(name, s)
	}
	t.store(name, s)
}

func (t *turn) handleSinkSet(r *SinkRequest) error { return t.setSink(r, t.root.Next) }

// setSink sets a sink. A new one that takes no older events begins at a number.
func (t *turn) setSink(r *SinkRequest, newest uint64) error {
	s, found, err := t.sink(r.Name)
	t.outcome.Exempt = true
	switch {
	case err != nil || (found && s.Sink.Output == r.Output):
		return err
	case !found:
		s.Sink = new(Sink)
		if !r.Restored {
			s.Sink.Since = max(t.Now, t.program.config.Restored)
		}
		s.Sink.renew(t.newTicket(t.Message.Target.Key + r.Name))
		if r.Output.Newest {
			s.Next = newest
		}
		if r.Exports && t.export() == "" { // all events of the log come again
			t.root.Export = s.Sink.Incarnation
			s.Next = newest
		}
		t.subscriptions++
		if r.Notice != nil {
			t.notify(r.Notice)
		}
	}

	s.Sink.Output = r.Output
	s.Failures = 0
	s.Problem = ""
	s.Refused = false
	t.continueSink(sinkPrefix+r.Name, &s)
	return nil
}

func (t *turn) handleSinkDelete(r *SinkRequest) error {
	_, found, err := t.sink(r.Name)
	t.outcome.Exempt = true
	t.root.Deleted = t.root.Deleted || !t.State.Exists
	if found {
		t.remove(sinkPrefix + r.Name)
	}
	return err
}

func (*turn) pauseSink(_ *SinkRequest, s *Subscription) { s.Sink.Paused = true }

// resumeSink also settles all restores so far. Each replica has a time of its own for the same one.
func (t *turn) resumeSink(_ *SinkRequest, s *Subscription) {
	s.Sink.Paused = false
	s.Sink.Reason = ""
	s.Sink.Since = max(s.Sink.Since, t.Now)
}

func (t *turn) seekSink(r *SinkRequest, s *Subscription) {
	to := t.root.Next
	switch {
	case r.Oldest:
		to = t.root.First
	case r.To != nil && (r.To.Number < t.root.First || r.To.Number > t.root.Next):
		t.outcome.Err = msg.Invalid("the topic has no event %d: want %d to %d", r.To.Number, t.root.First, t.root.Next)
		return
	case r.To != nil:
		to = r.To.Number
	}
	t.outcome.Report(fmt.Sprintf("sink %s: an operator has moved the position from %d to %d", r.Name, s.Next, to))
	s.Position = Position{Next: to, Ticket: s.Ticket, Erasing: s.Erasing}
	s.Sink.renew(t.newTicket(""))
}

func (t *turn) handleSinkShow(r *SinkRequest) error {
	s, found, err := t.sink(r.Name)
	if found {
		t.outcome.Output = payload(&SinkStatus{Sink: *s.Sink, Next: s.Next, Lag: t.root.Next - s.Next, Problem: s.problem(), Refused: s.Refused})
	} else {
		t.outcome.Err = NoSink(r.Name)
	}
	return err
}

// problem returns why a subscription does not continue, or "".
func (s *Subscription) problem() string {
	if s.Sink == nil {
		return s.Problem
	}
	return cmp.Or(s.Sink.Reason, s.Problem)
}

// renew makes a new incarnation, for which no mark of the broker counts.
func (k *Sink) renew(unique string) {
	sum := msg.FingerprintOf(k.Incarnation, unique)
	k.Incarnation = fmt.Sprintf("%x", sum[:8])
}

// halt pauses a sink whose data was set back. The numbers of its events may have named other events.
func (k *Sink) halt(cause string, at msg.Time) {
	k.Paused = true
	k.Reason = cause + ", so events may repeat: stop the first server, seek if you want, and run holdfast sink resume"
	k.renew(fmt.Sprint(int64(at)))
}

// noteRestore halts a sink that is older than a restore, once. It reports whether it did.
func (k *Sink) noteRestore(at msg.Time) bool {
	if k.Since >= at {
		return false
	}
	k.Since = at
	k.halt("paused, because the data is from a backup", at)
	return true
}

// advanceSink gives the events from s.Next on to a task. The batch depends only on the position and the events,
// so it begins with each earlier batch from that position. The check of a mark needs that.
func (t *turn) advanceSink(name string, s *Subscription) {
	k := s.Sink
	if !s.isBehind() { // a broker drops the repeat of a batch only if it has the same ids
		k.Hashes = true
	}

	s.Next = max(s.Next, t.root.First)
	k.noteRestore(t.program.config.Restored)
	switch {
	case k.Paused:
		s.Ticket = ticketPaused
		return
	case s.Next == t.root.Next:
		s.Position = Position{}
		return
	}

	w := write{Sink: name[len(sinkPrefix):], Output: k.Output, Incarnation: k.Incarnation, First: s.Next, Hashes: k.Hashes}
	size := 0
	for n := s.Next; n < t.root.Next && len(w.Events) < BatchEventsMax; n++ {
		encoded := t.event(n)

		// After a refusal, a sink without transactions writes one event. Otherwise each
		// try would copy the neighbours of the refused event.
		if size > 0 && (size+len(encoded) > BatchBytesMax || (s.Refused && !k.ExactlyOnce)) {
			break
		}
		w.Events = append(w.Events, encoded)
		size += len(encoded)
	}
	if t.bytes > 0 && t.bytes+size > turnBytesMax {
		t.pause(name, s, 0)
		return
	}

	// Note the ticket in this process. A task without that note may be from a backup, and writes nothing.
	s.Ticket = t.newTicket(name)
	k.Writing = true
	t.bytes += size + deliveryBytes
	w.Ticket = s.Ticket
	t.program.decided.Store([2]string{t.Message.Target.Key, w.Sink}, w.Ticket)
	t.outcome.Tasks = append(t.outcome.Tasks, msg.Task{Activity: ActivityWrite, Handler: HandlerAck, Retry: remote.AttemptsRetry, Input: payload(&w)})
}

// ackSink takes the result of a write, or the end of a pause between two.
func (t *turn) ackSink(name string, s *Subscription, a *Ack) {
	s.Refused = s.Refused && !s.Sink.Writing // a write with an unknown end may have moved the mark
	s.Sink.Writing, t.outcome.Exempt = false, true
	switch {
	case a.Incarnation != s.Sink.Incarnation: // a pause has ended, or the position has moved meanwhile
	case a.Diverged:
		s.Sink.halt("paused, because the broker has events that this server has lost (its data was set back)", t.Now)
		t.outcome.Report(fmt.Sprintf("subscription %s: %s", name, s.Sink.Reason))
	case a.Problem != "":
		s.Next = max(s.Next, a.Next)
		t.fail(name, s, a)
		t.store(name, s)
		return
	default:
		s.Position = Position{Next: a.Next}
	}
	t.continueSink(name, s)
}

// refuseForSinks refuses a deletion of events that a sink has not written.
func (t *turn) refuseForSinks() error {
	return t.eachSubscription(func(name string, s *Subscription) error {
		if s.Sink != nil && s.isBehind() && s.Next < t.root.Next {
			t.outcome.Err = msg.Errorf(msg.CodeConflict, "sink %s has not written %d events: wait, seek it to newest, or delete it",
				name[len(sinkPrefix):], t.root.Next-s.Next)
		}
		return nil
	})
}

// HaltRestored returns the changes of an entity that pause its sinks after a restore at a time. It is for data that
// leaves its directory, which alone has that time.
func HaltRestored(of msg.Ref, state *msg.Snapshot, at msg.Time) ([]msg.Change, error) {
	if of.Kind != Kind || state.Fields == nil {
		return nil, nil
	}
	t := &turn{outcome: new(msg.Outcome), fields: state.Fields}
	err := t.eachSubscription(func(name string, s *Subscription) error {
		if s.Sink != nil && s.Sink.noteRestore(at) {
			t.store(name, s)
		}
		return nil
	})
	return t.outcome.Changes, err
}
