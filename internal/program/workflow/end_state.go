package workflow

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file collects all that the end of a run needs to know, and has the part of the end that concerns the next pass of a
// loop. The end itself is in end.go.

// phase says how far the end of a run has come. A function that is registered late leads back to phaseUndoing.
type phase uint8

const (
	phaseRunning  phase = iota
	phaseUndoing        // the function has returned: the run stops its work, compensates and cleans up
	phaseAwaiting       // the compensations and cleanups have returned: the run waits for its remaining work
	phaseEnded
)

// ending has the functions that run at the end of a run, and the facts that decide its result.
type ending struct {
	phase           phase
	failed          bool       // the compensations are due; an error of a cleanup does not count
	undoFailed      bool       // a compensation has returned an error
	childUndoFailed bool       // a child has failed, and so has a compensation of it or of a descendant
	wasCancelled    bool       // when phaseUndoing began
	waitsOnUse      bool       // the next use of a context waits for the stopped attempts; see runLast
	leftReads       bool       // see leavesReads
	rules           msg.Rules  // of the entry in which the function has returned
	coroutine       *coroutine // that ends the run
	compensations   undoStack
	cleanups        undoStack
	undos           []msg.Undo    // all that were registered
	skipped         []msg.Undo    // those that have succeeded in an earlier run
	tail            *msg.Outgoing // may be nil
	cleanupErr      *msg.Error    // see msg.Outcome
	dropped         []droppedStart
	lastFailed      msg.StepNumber
	setback         msg.StepNumber // the last step before the code has last met an error
	sent            []*sentUpdate
	orphans         []*sentUpdate // those of sent that no code can read any more

	encodeState  func() (msg.Payload, error) // see EncodeAtEnd; may be nil
	lastReported msg.StepNumber              // see warnOfKeptChildren
	advice       string                      // see Advise
}

// hasDueFunction reports whether a compensation or a cleanup has to run.
func (e *ending) hasDueFunction() bool {
	return len(e.cleanups) > 0 || (e.failed && len(e.compensations) > 0)
}

// fate returns what has become of the compensations of a run that ends with an error. A panic leaves the function that
// it has interrupted in the coroutine, and the later ones on their stack.
func (e *ending) fate() msg.Compensations {
	interrupted := e.coroutine.undo.From > 0 && !e.coroutine.undo.Cleanup
	switch {
	case e.undoFailed, interrupted, len(e.compensations) > 0:
		return msg.CompensationsFailed
	case e.childUndoFailed:
		return msg.CompensationsFailedInChild
	}
	return msg.CompensationsIntact
}

// compensation is a function of OnFailure or Cleanup.
type compensation struct {
	undo   msg.Undo
	fn     func(*Context) *msg.Error
	values *keyValue // of the context that has registered it
	heard  uint32    // by the run at that time; see nextSerial
}

// undoStack has the functions that have not run yet. The last one runs first.
type undoStack []compensation

func (s *undoStack) pop() compensation {
	last := (*s)[len(*s)-1]
	*s = (*s)[:len(*s)-1]
	return last
}

// register adds a function that may undo the steps from a batch on. One that another compensation
// registers is part of that one, and comes with its undo.
func (e *ending) register(c compensation, batch msg.StepNumber, cleanup bool) {
	if c.undo.From == 0 {
		c.undo = msg.Undo{From: max(batch, 1), Number: uint32(len(e.undos) + 1), Cleanup: cleanup}
		e.undos = append(e.undos, c.undo)
	}
	if cleanup {
		e.cleanups = append(e.cleanups, c)
	} else {
		e.compensations = append(e.compensations, c)
	}
}

var errOtherEnd = errors.New("it was restarted at a compensation, but does not end with the same compensations: restart it from an earlier step")

// lacksSkipped reports whether the code has not registered a function that it has to skip. With
// another number, that one would run again.
func (e *ending) lacksSkipped() bool {
	return slices.ContainsFunc(e.skipped, func(undo msg.Undo) bool {
		return int(undo.Number) > len(e.undos) || e.undos[undo.Number-1] != undo
	})
}

// wasCompensated reports whether an earlier run has compensated steps of this one, which must not succeed then.
func (e *ending) wasCompensated() bool {
	return slices.ContainsFunc(e.skipped, func(undo msg.Undo) bool { return !undo.Cleanup })
}

// droppedStart is a step that a cancellation has refused.
type droppedStart struct {
	future *Future
	text   string
}

// drop notes a refused step that would have outlived the function.
func (e *ending) drop(f *Future, text string) {
	f.unseen = true
	e.dropped = append(e.dropped, droppedStart{f, text})
}

// droppedError returns the error of a function that has not awaited such a step, or nil.
func (e *ending) droppedError() *msg.Error {
	for _, d := range e.dropped {
		if d.future.unseen {
			return msg.Errorf(msg.CodeCancelled, "the workflow was cancelled before it could start %s", d.text)
		}
	}
	return nil
}

// stepError returns the error of a step as the code gets it. The error may be nil.
func (e *ending) stepError(step msg.StepNumber, err *msg.Error) *msg.Error {
	if err == nil {
		return nil
	}
	e.lastFailed = max(e.lastFailed, step)
	return err.OfStep(step)
}

// compensationError returns the error, or nil, of a compensation whose steps begin at first. If the error
// names none of them, the last failed one stands for it: a restart must not pass over a failed compensation.
func (e *ending) compensationError(err *msg.Error, first msg.StepNumber) *msg.Error {
	if err == nil || e.lastFailed < first || slices.ContainsFunc(err.Steps, func(step msg.StepNumber) bool { return step >= first }) {
		return err
	}
	return err.OfStep(e.lastFailed)
}

// joined returns err with the text and the codes of a later error. Either may be nil.
func joined(err *msg.Error, source msg.LaterWork, later *msg.Error) *msg.Error {
	if err == nil || later == nil {
		return cmp.Or(err, later)
	}
	both := err.With(later.Code).With(later.Also...)
	both.Quote(source.Opening(), later, math.MaxInt)
	both.Steps = joinedCauses(err, later)
	return both
}

// causesOfRunMax bounds the steps that the error of a run names. A restart begins at the first ones.
const causesOfRunMax = 32

// joinedCauses returns the steps of two errors.
func joinedCauses(err, later *msg.Error) []msg.StepNumber {
	steps := slices.Concat(err.Steps, later.Steps)
	return steps[:min(len(steps), causesOfRunMax)]
}

// The next pass. This part of a run's end adds no wait, step or mark, so no replay depends on it.

// EncodeAtEnd names the function that encodes the state of a loop. If cleanups or strands can still change that state, the
// run calls it after them, for the input of its tail call or else for its result.
func (x *Context) EncodeAtEnd(encode func() (msg.Payload, error)) {
	if r := x.usable(); len(r.end.cleanups) > 0 || r.strands.others() > 0 {
		r.end.encodeState = encode
	}
}

// lastState calls the function of EncodeAtEnd, and returns the result of the run. If that state cannot be stored, the run
// parks: it is too late to compensate, and an earlier state would lack signals and requests that the code has received.
func (r *run) lastState(output msg.Payload) msg.Payload {
	stored, limit := &output, r.writer.ResultBytesMax()
	if r.end.tail != nil {
		stored, limit = &r.end.tail.Payload, r.writer.BytesMax()
	}
	state, err := r.end.encodeState()
	if err == nil && limit != 0 && len(state.Body) > max(limit, len(stored.Body)) { // The engine refuses a state that was too large before.
		err = msg.TooLarge("the state of "+r.target.String(), len(state.Body), limit)
	}
	if err != nil {
		r.fail(fmt.Errorf("store the state of the loop after its cleanups and strands: %w", err))
	}
	*stored = state
	return output
}

// warnOfLateReceipt follows the receipt of a signal or request after Tail.
func (r *run) warnOfLateReceipt() {
	if e := &r.end; e.encodeState == nil && e.tail.Target.Kind == r.target.Kind && r.strands.current != e.coroutine {
		r.warnOnce("a strand has received a signal or request after Tail, so the next run lacks it: use a Loop, or stop the strand first")
	}
}

// answerWaiting answers the queries that a pass has put off until its end. The others wait for a later pass.
func (r *run) answerWaiting(queries msg.WaitingQueries) {
	for n := range queries {
		if q := &queries[n]; r.queries[q.Message.Handler] != nil && r.inbox.hasReceivedAllBut(q.PassedBy) {
			q.Answer = new(msg.Outcome)
			r.answerQuery(&q.Message, q.Answer)
		}
	}
}
