package engine

import (
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/deadlock"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file brings activities into the search for deadlocks: a run waits for its attempts, an attempt for a line, for the
// holders of slots or for the calls of its function, and a call for a run or an input.
// See docs/design/deadlocks.md#attempts-their-calls-and-their-slots.

const (
	// openWorkMax bounds the unfinished steps of a run with activities that a search follows.
	openWorkMax = deadlock.HoldersMax
	// openEntriesMax bounds the journal of such a run, which each search decodes: in about a millisecond.
	openEntriesMax = 2000
)

// searchFromCalls begins a search at an attempt whose function has waited long.
func (d *deadlocks) searchFromCalls(a activity, calls msg.Calls) {
	if len(calls) > 0 && !invariant.Mutated(invariant.IgnoreDeadlocks) {
		d.continueSearch(deadlock.NewSearch(msg.Wait{Party: a.i.attemptOf(a.task), For: calls}), msg.Ref{})
	}
}

// attemptOf returns the party of the present attempt of a task.
func (i *instance) attemptOf(t *task) msg.Party {
	return msg.Party{Ref: i.ref, Task: t.Name(), Attempt: t.Attempt}
}

// unlimitedTask returns the task whose present attempt a party is, unless a deadline ends its waits. Otherwise it returns nil.
func (d *deadlocks) unlimitedTask(party msg.Party) *task {
	if party.Attempt == 0 {
		return nil
	}
	i := d.p.findInstance(party.Ref)
	if i == nil {
		return nil
	}
	if t := i.task(party.Task); t != nil && t.Attempt == party.Attempt && t.Deadline == 0 {
		return t
	}
	return nil
}

// waitOfAttempt returns the wait of an attempt that no runner has.
func (d *deadlocks) waitOfAttempt(party msg.Party) msg.Wait {
	wait := msg.Wait{Party: party}
	if t := d.unlimitedTask(party); t != nil && t.wanted() != nil && !t.ticket.Granted {
		wait.For = d.p.findInstance(party.Ref).lineOf(t.ticket)
	}
	return wait
}

// waitOfCall returns the run or the input for which a request of an activity waits.
func (d *deadlocks) waitOfCall(i *instance, call msg.Party) msg.Wait {
	wait := msg.Wait{Party: call}
	if i.isWorkflow() {
		if w := i.workflow(); w != nil && w.Deadline == 0 && (call.Call == msg.CallOfRun || d.awaitsReply(i, call)) {
			wait.For = []msg.Party{{Ref: i.ref, Run: w.Run}}
		}
		return wait
	}
	for n := 0; i.live != nil && n < min(i.live.queue.Len(), lookMax) && wait.For == nil; n++ {
		if in := *i.live.queue.At(n); in.message.Identity.IdempotencyKey == call.Call {
			wait.For = []msg.Party{partyOf(in)}
		}
	}
	return wait
}

// awaitsReply reports whether a call is a request that the run has not answered. The call may be older than a reply on its way.
func (d *deadlocks) awaitsReply(i *instance, call msg.Party) bool {
	name, key, isRequest := strings.Cut(call.Call, "/")
	if !isRequest || !i.runsFunction() {
		return false
	}
	q := request{Request: &msg.Request{Target: i.ref, Handler: name, Identity: msg.Identity{IdempotencyKey: key}}, p: d.p}
	known := d.p.answers.Find(q.identity(q.handler()))
	return known != nil && known.Pending()
}

// openWork returns the attempts of a run and its other unfinished steps. The journal does not say which of them the
// run awaits, so any one counts as enough. It returns none if the run has no activity, or has a timer.
func (d *deadlocks) openWork(i *instance) (attempts []msg.Party, steps []msg.StepNumber) {
	w := i.workflow()
	if w.Continues() || i.owned.reminders.Len() > 0 || i.owned.tasks.Len() > openWorkMax || i.entries() > openEntriesMax {
		return nil, nil
	}
	for t := range i.owned.tasks.All() {
		if t.Run == w.Run && endsWithRun(&t.Task) {
			attempts = append(attempts, i.attemptOf(t))
		}
	}
	if len(attempts) == 0 {
		return nil, nil
	}
	steps, known := d.awaitableSteps(i.journal())
	if !known || len(steps) > openWorkMax {
		return nil, nil
	}
	return attempts, steps
}

// awaitableSteps returns the steps of a journal whose outcomes will come from outside of the run's instance. It
// reports false for the journal of a newer version.
func (d *deadlocks) awaitableSteps(journal [][]byte) (steps []msg.StepNumber, known bool) {
	var entry msg.Entry
	number, delivered := msg.StepNumber(0), map[msg.StepNumber]bool{}
	promises := map[msg.StepNumber]bool{}
	for _, item := range journal {
		if entry.Decode(item) != nil {
			return nil, false
		}

		for n := range entry.Deliveries {
			if x := &entry.Deliveries[n]; x.Kind == msg.DeliveryOutcome {
				delivered[x.Step] = true
			}
		}

		for n := range entry.Steps {
			number++
			s := &entry.Steps[n]
			if d.isAwaitable(s) {
				steps = append(steps, number)
			}
			if s.Kind == msg.StepPromise {
				promises[number] = true
			}

			// A stop closes promises. Its activities still get an outcome, so they stay awaitable.
			for step := range s.Stopped(number) {
				delivered[step] = delivered[step] || promises[step]
			}
		}
	}

	return slices.DeleteFunc(steps, func(step msg.StepNumber) bool { return delivered[step] }), true
}

func (d *deadlocks) isAwaitable(s *msg.Step) bool {
	switch s.Kind {
	case msg.StepCall, msg.StepChild, msg.StepEvent, msg.StepLock, msg.StepPromise:
		return true
	case msg.StepSend: // by Finish, unless it is an activity, an event or a signal
		target, name := s.Addressee()
		k := d.p.kinds[target.Kind]
		return k != nil && (k.handlers[name] == nil || k.handlers[name].Mode != msg.ModeSignal)
	}
	return false
}

// refuseCalls ends a deadlock with an error for the calls of an attempt. Their work continues.
func (d *deadlocks) refuseCalls(b *msg.Probe) {
	t := d.unlimitedTask(b.Victim)
	if t == nil || !t.running {
		return
	}
	d.p.stats.Deadlocks++
	need, class := "that activity", msg.ClassOf(msg.CodeWouldDeadlock)
	if b.Holds {
		need, class = "that activity's permit or slot", msg.ClassExhausted // a function that returns the error is retried
	}
	err := msg.Errorf(msg.CodeWouldDeadlock, "deadlock: activity %s of %s waits for %s, which waits for %s; make the call in the workflow",
		t.Activity, b.Victim.Ref, b.At.Ref, need)
	err.Class = class
	d.sendProbe(&msg.Probe{To: d.p.config.Partition, Runner: b.Victim, Err: err})
}
