package workflow

import (
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/attempt"
)

// This file parks a run whose code would silently get a wrong result (docs/design/workflows.md#mistakes-that-park-a-run). The turn is
// not recorded, so corrected code continues from the last entry. A replay passes the mistakes of its journal, whose effects stand.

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

// checkPlace parks the run if its last step is new, and would not run where its call says (docs/design/workers.md#places).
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

// Repeated wins. A run is parked if its loop takes Select or Any for a selector which fires each future once. A future stays ready,
// so such a loop counts one result many times, or never waits.

var (
	errRepeatedSelect = errors.New("a Select has returned the same future again: remove a ready future from the arguments, or keep the first result in a variable")
	errRepeatedAny    = errors.New("an Any has returned the same result again: use Select and remove a ready future from the arguments, or keep the first result in a variable")
)

// winsKept is the number of winners that a strand remembers. One round of a loop may have several races, also in helpers.
const winsKept = 8

// win is a call of Select or Any that has returned a future.
type win struct {
	winner *Future
	of     []*Future
}

// recentWins has the last win of each recent winner of a strand, the oldest first.
type recentWins []win

// add remembers a win, and reports whether it repeats the previous one of its winner.
func (r *recentWins) add(now win) (repeated bool) {
	if i := slices.IndexFunc(*r, func(w win) bool { return w.winner == now.winner }); i >= 0 {
		repeated = now.repeats((*r)[i])
		*r = slices.Delete(*r, i, i+1)
	} else if len(*r) == winsKept {
		*r = slices.Delete(*r, 0, 1)
	}
	*r = append(*r, now)
	return repeated
}

// repeats reports whether an earlier race had the very same futures, in any order. A race of one future
// is no repeat, because it equals Await.
func (w win) repeats(earlier win) bool {
	futures := setOf(w.of)
	return len(futures) > 1 && maps.Equal(futures, setOf(earlier.of))
}

func setOf(futures []*Future) map[*Future]bool {
	set := make(map[*Future]bool, len(futures))
	for _, f := range futures {
		set[f] = true
	}
	return set
}

// noteWin parks the run with an error if the strand has had the same win before. It keeps the slice.
func (x *Context) noteWin(of []*Future, winner int, ifRepeated error) {
	if x.run.strands.current.wins.add(win{winner: of[winner], of: of}) {
		x.FailOrReport(ifRepeated)
	}
}

// Code that a replay leaves out. Such code must not change the way that the run takes, so each way in which it could parks the run.

// insideUnrecorded is run.inside while that code runs. No step has this name, which is not UTF-8.
const insideUnrecorded = "\xffunrecorded"

var errUseInUnrecorded = errors.New("its context was used inside of UnlessReplaying: read the values before the call")

// UnlessReplaying calls a function if the logger of the run would write.
func (x *Context) UnlessReplaying(fn func()) {
	r := x.live()
	if fn == nil {
		r.fail(errors.New("the function of UnlessReplaying is nil"))
	}
	if r.cursor.Replaying() {
		return
	}

	// The panic must reach neither PanicFails nor a recover of the workflow, because no replay would repeat it.
	if panicked := r.callUnrecorded(fn); panicked != nil {
		r.stack = &panicked.stack
		r.fail(fmt.Errorf("panic in the function of UnlessReplaying: %s", panicked.stack.Locate(panicked.text)))
	}
}

// callUnrecorded calls a function that may use no context, and returns its panic or nil.
func (r *run) callUnrecorded(fn func()) (panicked *crash) {
	r.inside = insideUnrecorded
	defer func() {
		r.inside = ""
		if p := recover(); p != nil {
			panicked = &crash{text: attempt.PanicText(p), stack: attempt.PanicStack()}
		}
	}()
	fn()
	return nil
}
