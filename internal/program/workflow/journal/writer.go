package journal

import (
	"slices"
	"strconv"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Writer collects the outcome of a turn. Outside of a turn, and so during replay, it ignores messages, timers and stops.
// Steps and draws need a turn.
type Writer struct {
	outcome *msg.Outcome // nil outside of a turn
	memory  *msg.Outcome // of the last turn
	load    load
	facts   bool

	bytesMax, resultBytesMax int // see msg.Turn
}

// SetLimits takes the limits of a turn. It precedes a replay, whose errors may name them.
func (w *Writer) SetLimits(t *msg.Turn) { w.bytesMax, w.resultBytesMax = t.BytesMax, t.ResultBytesMax }

// Begin returns the empty outcome of a turn. If the last outcome is recorded, Begin uses its memory again,
// because the partition has then copied what it keeps.
func (w *Writer) Begin(t *msg.Turn, lastIsRecorded bool) *msg.Outcome {
	w.outcome = w.newOutcome(t, lastIsRecorded)
	w.facts = t.Facts
	w.load = load{nameBytes: len(t.Message.Target.Kind) + len(t.Message.Target.Key)}
	return w.outcome
}

func (w *Writer) newOutcome(t *msg.Turn, lastIsRecorded bool) *msg.Outcome {
	old := w.memory
	if old == nil || !lastIsRecorded {
		w.memory = &msg.Outcome{Run: t.Run}
		return w.memory
	}

	// The caller has recorded the last outcome, so its lists can be reused.
	clear(old.Steps)
	clear(old.Sends)
	clear(old.Tasks)
	steps, sends, tasks := old.Steps[:0], old.Sends[:0], old.Tasks[:0]
	*old = msg.Outcome{}
	old.Run, old.Steps, old.Sends, old.Tasks = t.Run, steps, sends, tasks

	if invariant.Enabled { // a later use of the old outcome finds a fault
		old.Run, old.Fault = 0, "the memory of this outcome was used again"
		w.memory = &msg.Outcome{Run: t.Run}
	}
	return w.memory
}

// End ends a turn.
func (w *Writer) End() { w.outcome = nil }

// Outcome returns the outcome of the turn, or nil outside of one.
func (w *Writer) Outcome() *msg.Outcome { return w.outcome }

// Facts reports whether the data has msg.FormatFacts, so that no older release can continue the run. It is false during replay.
func (w *Writer) Facts() bool { return w.facts }

// BytesMax returns the limit of one value, or 0 if there is none.
func (w *Writer) BytesMax() int { return w.bytesMax }

// ResultBytesMax returns the limit of the run's result, or 0 if there is none.
func (w *Writer) ResultBytesMax() int { return w.resultBytesMax }

// KeptBytes returns the size of the memory that the writer keeps between turns.
func (w *Writer) KeptBytes() int {
	if w.memory == nil {
		return 0
	}
	return w.memory.Size()
}

// AddStep adds a step. The result is valid until the next one.
func (w *Writer) AddStep(request *Request) *msg.Step {
	o := w.outcome
	o.Steps = append(o.Steps, msg.Step{Kind: request.Kind, Name: request.Text(), Hash: request.Hash})
	return &o.Steps[len(o.Steps)-1]
}

// LastStep returns the step that was just added, or nil outside of a turn.
func (w *Writer) LastStep() *msg.Step {
	if w.outcome == nil {
		return nil
	}
	return &w.outcome.Steps[len(w.outcome.Steps)-1]
}

// Send adds a copy of a message.
func (w *Writer) Send(message *msg.Outgoing) {
	if o := w.outcome; o != nil {
		o.Sends = append(o.Sends, *message)
	}
}

// Lock requests or releases keys.
func (w *Writer) Lock(keys msg.LockKeys) {
	if o := w.outcome; o != nil {
		o.Lock = new(keys)
	}
}

// StopActivity ends an activity without an outcome.
func (w *Writer) StopActivity(step msg.StepNumber) {
	if o := w.outcome; o != nil {
		o.Stop = append(o.Stop, step)
	}
}

// DrainActivity stops an activity like a scope: it still gets an outcome, when no function runs for it.
func (w *Writer) DrainActivity(step msg.StepNumber) {
	if o := w.outcome; o != nil {
		o.Drain = append(o.Drain, step)
	}
}

// FinishActivity is DrainActivity, but a running attempt gets some time before its context ends. A turn uses only one of the two.
func (w *Writer) FinishActivity(step msg.StepNumber) {
	if o := w.outcome; o != nil {
		o.Drain, o.Grace = append(o.Drain, step), true
	}
}

// RevokeStops takes back each StopActivity and DrainActivity of the turn.
func (w *Writer) RevokeStops() {
	o := w.outcome
	if o == nil {
		return
	}
	o.Stop = nil
	if !o.Grace {
		o.Drain = nil
	}
}

// CloseActivities lets the activities up to a step begin no further attempt. Each still gets an outcome.
func (w *Writer) CloseActivities(last msg.StepNumber) {
	if o := w.outcome; o != nil {
		o.Closed = last
	}
}

// RecallAttempts ends the contexts of the running attempts of closed activities.
func (w *Writer) RecallAttempts() {
	if o := w.outcome; o != nil {
		o.Recall = true
	}
}

// SetTimer sets the timer of a step.
func (w *Writer) SetTimer(step msg.StepNumber, due msg.Time) {
	if o := w.outcome; o != nil {
		o.Remind = append(o.Remind, msg.Reminder{Name: timerName(step), Due: due})
	}
}

// ForgetTimer deletes the timer of an earlier turn.
func (w *Writer) ForgetTimer(step msg.StepNumber) {
	if o := w.outcome; o != nil {
		o.Forget = append(o.Forget, timerName(step))
	}
}

// WithdrawTimer deletes a timer of any turn. A record forgets before it reminds, so one of this turn is taken out of the outcome.
func (w *Writer) WithdrawTimer(step msg.StepNumber) {
	o := w.outcome
	if o == nil {
		return
	}
	name := timerName(step)
	if n := slices.IndexFunc(o.Remind, func(m msg.Reminder) bool { return m.Name == name }); n >= 0 {
		o.Remind = slices.Delete(o.Remind, n, n+1)
	} else {
		o.Forget = append(o.Forget, name)
	}
}

func timerName(step msg.StepNumber) string { return strconv.FormatUint(uint64(step), 10) }

// OpenPromise lets the engine accept an answer for a step. The tag may be nil.
func (w *Writer) OpenPromise(step msg.StepNumber, tag []byte) {
	o := w.outcome
	if o == nil {
		return
	}
	o.Promises = append(o.Promises, step)
	if tag == nil {
		return
	}
	if o.PromiseTags == nil {
		o.PromiseTags = map[msg.StepNumber][]byte{}
	}
	o.PromiseTags[step] = tag
}

// Limited returns the result of a local step, or the error that replaces it if it is too large. It shortens the error
// of the retries, which may be nil.
func (w *Writer) Limited(what, name string, output msg.Payload, err *msg.Error, retries *msg.Retries) (msg.Payload, *msg.Error) {
	if w.bytesMax == 0 {
		return output, err
	}
	if retries != nil {
		retries.Err = retries.Err.Shortened(msg.ShownBytes(w.bytesMax))
	}
	return msg.Limited(what, name, output, err, w.bytesMax)
}
