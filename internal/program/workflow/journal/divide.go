package journal

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file measures a turn, and divides it into two entries. See docs/design/engine-failures.md#large-values-and-batches.

// turnStepsMax bounds the steps of a turn. Its partition applies them in one record, and serves no
// other key meanwhile. Bytes alone would allow 30,000 timers. A turn with a call or an activity has no
// such bound: the engine treats those of a run's last turn differently, so a program could tell.
const turnStepsMax = 1024

// load is the part of a turn's outcome that was measured.
type load struct {
	steps, sends, tasks int // the numbers
	bytes               int
	calls               bool // it has an activity, or a message with a reply

	nameBytes int // of the run
	opening   opening
}

// opening has the lengths of an outcome's lists at the code's first use of the context in a turn. The items before
// that follow from the turn's inputs, so an execution of the journal does not request them again.
type opening struct {
	noted                                 bool
	steps, draws, sends, tasks            int
	stops, reminders, forgotten, promises int
}

func openingOf(o *msg.Outcome) opening {
	return opening{
		noted: true, steps: len(o.Steps), draws: len(o.Draws), sends: len(o.Sends), tasks: len(o.Tasks),
		stops: len(o.Stop), reminders: len(o.Remind), forgotten: len(o.Forget), promises: len(o.Promises),
	}
}

// NoteOpening notes that the requests of the code begin here.
func (w *Writer) NoteOpening() { w.load.opening = openingOf(w.outcome) }

// IsFull reports whether the turn takes no further step. It is called at each use of the context, so its first call notes the opening.
func (w *Writer) IsFull() bool {
	if !w.load.opening.noted {
		w.NoteOpening()
	}
	return w.bytesMax != 0 && len(w.outcome.Steps) != w.load.steps && w.addLoad()
}

// addLoad measures the new steps of the turn, and reports whether they fill it.
func (w *Writer) addLoad() bool {
	o, l := w.outcome, &w.load
	steps := o.Steps[l.steps:]
	sends := o.Sends[l.sends:]
	tasks := o.Tasks[l.tasks:]
	named := 2 * l.nameBytes // a message names its sender, and the receiver of its reply

	l.calls = l.calls || len(tasks) > 0 || slices.ContainsFunc(sends, func(o msg.Outgoing) bool { return o.Step != 0 })
	l.steps = len(o.Steps)
	l.sends = len(o.Sends)
	l.tasks = len(o.Tasks)
	l.bytes += msg.RequestsSize(steps, sends, tasks) + named*len(sends)

	tooManySteps := l.steps >= turnStepsMax && !l.calls
	return (tooManySteps || l.bytes >= msg.BatchBytes(w.bytesMax)) && !invariant.Mutated(invariant.NeverEndTurnEarly)
}

// HasUpdates reports whether the turn has a call that may change its target.
func (w *Writer) HasUpdates() bool {
	return slices.ContainsFunc(w.outcome.Steps, func(s msg.Step) bool { return s.Kind == msg.StepCall && !s.IsRead() })
}

// Postpone leaves the turn as if it had been full at its opening, and returns all later requests.
func (w *Writer) Postpone() msg.Outcome {
	first, opening := w.outcome, w.load.opening
	rest := *first
	*first = msg.Outcome{Run: rest.Run, PromiseTags: rest.PromiseTags}
	first.Steps, rest.Steps = divide(rest.Steps, opening.steps)
	first.Draws, rest.Draws = divide(rest.Draws, opening.draws)
	first.Sends, rest.Sends = divide(rest.Sends, opening.sends)
	first.Tasks, rest.Tasks = divide(rest.Tasks, opening.tasks)
	first.Stop, rest.Stop = divide(rest.Stop, opening.stops)
	first.Remind, rest.Remind = divide(rest.Remind, opening.reminders)
	first.Forget, rest.Forget = divide(rest.Forget, opening.forgotten)
	first.Promises, rest.Promises = divide(rest.Promises, opening.promises)
	return rest
}

// Resume gives the requests from Postpone to the next turn.
func (w *Writer) Resume(rest *msg.Outcome) {
	rest.Run = w.outcome.Run
	*w.outcome = *rest
}

// divide returns the first items of a list, and a copy of the others.
func divide[T any](list []T, n int) (first, rest []T) {
	n = min(n, len(list))
	return list[:n], slices.Clone(list[n:])
}
