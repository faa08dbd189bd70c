package world

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file handles the failures of user code, and shows tests what an operator would see of them.

// serverAttemptsMax is the number of attempts after which a server gives up an input that panics.
var serverAttemptsMax = engine.Limits{}.WithDefaults().AttemptsMax

// lastPanic returns the outcome that ends an input whose own code has panicked in the last attempt that a server makes.
// Otherwise it returns o. The engines of a world have a far higher limit, so that faults use up no input.
func (w *World) lastPanic(t *msg.Turn, o *msg.Outcome) *msg.Outcome {
	m := t.Message
	switch {
	case !o.Panicked || t.Attempt < serverAttemptsMax || w.config.Limits.AttemptsMax != attemptsMax:
		return o
	case t.Waiter != nil || t.Mode == msg.ModeWorkflow:
		return o
	case t.Mode == msg.ModeEvent:
		return &msg.Outcome{Run: t.Run, Err: o.Err}
	}
	err := msg.Errorf(msg.CodePanic, "%s of %s was given up after %d attempts: %s", m.Handler, m.Target, t.Attempt, o.Err.Message)
	return &msg.Outcome{Run: t.Run, Err: err, DeadLetter: err.Message}
}

// noteFault remembers why the latest turn of an instance has had no outcome.
func (e *executors) noteFault(t *msg.Turn, o *msg.Outcome) {
	switch {
	case t.Message == nil:
	case o.Fault == "" || o.Passing:
		delete(e.faulty, t.Message.Target)
	case e.faulty == nil:
		e.faulty = map[msg.Ref]string{t.Message.Target: o.Fault}
	default:
		e.faulty[t.Message.Target] = o.Fault
	}
}

// Faulty describes the instances whose code could not run in their latest turn, in order. A server parks those.
func (w *World) Faulty() (list []string) {
	for g := range w.groups {
		for ref, reason := range g.executors.faulty {
			list = append(list, fmt.Sprintf("%s cannot run: %s", ref, reason))
		}
	}
	slices.Sort(list)
	return list
}

// DeadLetters returns the dead letters, the oldest first.
func (s State) DeadLetters() []*msg.DeadLetter {
	return slices.SortedFunc(maps.Values(s.world.watch.account.letters), func(x, y *msg.DeadLetter) int {
		return cmp.Or(cmp.Compare(x.Time, y.Time), cmp.Compare(x.Place(), y.Place()))
	})
}

// Entities yields all entities with their states, partition by partition.
func (s State) Entities(yield func(msg.Ref, msg.Snapshot) bool) {
	for p := range s.world.twins {
		partition := s.engine(msg.Partition(p))
		for _, ref := range slices.Collect(partition.Entities) {
			if !yield(ref, partition.State(ref)) {
				return
			}
		}
	}
}

// hopelessAttempts is the number of failed attempts from which an activity is the probable reason why a world does not end.
// The default policy reaches it after ten minutes.
const hopelessAttempts = 20

// checkRetries fails a world that has not ended in time, if an activity keeps failing without a limit.
func (w *World) checkRetries() {
	var failing []string
	for ref, tasks := range w.watch.account.tasks {
		for _, t := range tasks {
			if t.Attempt > hopelessAttempts && t.Err != nil && t.Err.IsPlain() && t.Retry.Attempts == 0 && t.Deadline == 0 {
				failing = append(failing, fmt.Sprintf("%s: activity %s of %s has failed %d times", t.Err.Message, t.Activity, ref, t.Attempt-1))
			}
		}
	}
	if len(failing) > 0 {
		w.fail(ByLiveness, "%s\nplain errors and panics are retried without end: return an error of holdfast.NewError, or limit the attempts with Retry\n%s",
			slices.Min(failing), w.unfinished())
	}
}
