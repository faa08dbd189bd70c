package workflow

import (
	"fmt"
	"runtime"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file parks a run whose code would silently get a wrong result (docs/adr/0242). The turn is not recorded, so
// corrected code continues from the last entry. A replay passes the mistakes of its journal, whose effects stand.

// mistakes has the facts by which a run notices the mistakes of its code.
type mistakes struct {
	unwaited []unwaitedStart // since the last wait of the code
	children *laterChildren  // may be nil

	reports  bool          // the run only checks its journal, and collects replayed
	replayed []msg.Unheard // each has another text

	isLikeNew bool  // a new run would take the way of this replay so far; see AsNewRun
	parksNew  error // the first mistake on that way, or nil
}

// unwaitedStart is an activity whose future the code has got.
type unwaitedStart struct {
	step   msg.StepNumber
	caller uintptr // a program counter, which is cheaper to get than its line
}

// replayedMax bounds the mistakes that the check of one run reports. Each has its own source line.
const replayedMax = 16

// FailOrReport is FailUnlessReplaying for a mistake that the code is likely to repeat. The check of a journal reports it.
func (x *Context) FailOrReport(err error) { x.live().failOrReport(err) }

// checkPlace parks the run if its last step is new, and would not run where its call says (docs/adr/0262).
func (r *run) checkPlace(name string, o *Options) {
	if o.Misplaced != nil {
		r.failOrReport(fmt.Errorf("%s: %w", name, o.Misplaced))
	}
}

func (r *run) failOrReport(err error) {
	if !r.cursor.Replaying() {
		r.fail(err)
	}

	m := &r.mistakes
	if m.isLikeNew && m.parksNew == nil {
		m.parksNew = &mistake{r.target, userLine(), err}
	}
	if !m.reports || len(m.replayed) == replayedMax {
		return
	}
	if report := (msg.Unheard{Reason: "at " + userLine() + ": " + err.Error()}); !slices.Contains(m.replayed, report) {
		m.replayed = append(m.replayed, report)
	}
}

// ExpectWait notes that user code gets the future of an activity, and so may forget it. User code must have called
// the caller of ExpectWait.
func (x *Context) ExpectWait(f *Future) {
	r := x.run
	if f.done || r.cursor.Replaying() {
		return
	}
	var caller [1]uintptr
	runtime.Callers(3, caller[:])
	r.mistakes.unwaited = append(r.mistakes.unwaited, unwaitedStart{f.step, caller[0]})
}

// noteWait notes a wait of the code. A wait counts even if its input has already come, or the timing of inputs would
// decide whether an early return parks the run.
func (m *mistakes) noteWait(on []*Future) {
	if len(m.unwaited) > 0 && slices.ContainsFunc(on, func(f *Future) bool { return !f.done || !f.awaited }) {
		m.unwaited = m.unwaited[:0]
	}
}

// parkIfUnwaited parks a successful run whose end would stop an activity before its first attempt.
func (r *run) parkIfUnwaited() {
	o := r.writer.Outcome()
	for _, start := range r.mistakes.unwaited {
		// A scope has stopped the activity on purpose, or the code has looked at its future.
		if f := r.work.open[start.step]; f == nil || f.awaited {
			continue
		}

		// The task of an earlier turn has begun, as it does during a slow local step.
		n := slices.IndexFunc(o.Tasks, func(t msg.Task) bool { return t.Step == start.step })
		if n < 0 {
			continue
		}

		frame, _ := runtime.CallersFrames([]uintptr{start.caller}).Next()
		r.failAt(fmt.Sprintf("%s:%d", frame.File, frame.Line),
			fmt.Errorf("the run ends before activity %s can begin: await it, use Send, or stop its scope", o.Tasks[n].Activity))
	}
}
