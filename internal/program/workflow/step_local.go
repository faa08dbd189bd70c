package workflow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/workflow/attempt"
)

// This file runs local steps: those of Step, and activities with the option Local. See docs/design/workflows.md#local-steps.
//
// Invariants, of which the first three need msg.RulesUnified:
//
//  1. Local code begins only when the results of earlier work are durable, except those of steps that share its turn.
//  2. A step that ends its turn says so in Step.Took. A replay follows that record, and reads no clock. The same
//     strand continues first, in a turn with a new time and new inputs.
//  3. No attempt begins after the deadline of its scope.
//  4. No workflow code sees the result of a step that the server has interrupted.

// Local runs code now and records its result with the step. If the step is in the
// journal, it returns the recorded result instead. Invalid options park the run.
func (x *Context) Local(name string, input msg.Payload, options *Options, code Code) (msg.Payload, *msg.Error) {
	return x.LocalThen(name, input, options, code, nil)
}

// LocalThen is Local with a function, or nil, that gets a successful result while the step is still the last one of its entry.
func (x *Context) LocalThen(name string, input msg.Payload, options *Options, code Code, inspect func(msg.Payload)) (msg.Payload, *msg.Error) {
	r := x.live()
	if x.isCancelled(r) {
		return msg.Payload{}, x.noteError(x.stopError())
	}

	x.check(name, options)
	r.recordInputs(options)
	number, step := r.addActivity(msg.StepLocal, name, input)
	r.checkPlace(name, options)
	token, isKept := r.ids.KeptToken(number, step)
	if !r.cursor.Replaying() {
		if !isKept {
			token = msg.TaskToken{Nonce: r.ids.LocalNonce(r.number, &r.strands.current.position), Step: number}
		}
		x.labelStep()
		x.perform(name, token, input, options, code)
	}

	output, err := step.Output, r.end.stepError(number, step.Err)
	if err != nil {
		r.noteSetback()
	}
	if step.Took > 0 && !r.cursor.IsCut() { // after a cut, the first turn of the restarted run follows instead
		r.pace.noteYield(r.inbox.arrived)
		r.ids.NoteFull()
	}

	if err == nil && inspect != nil {
		inspect(output)
	}
	if r.pace.yielded { // unless a use of the context in inspect has ended the turn already
		r.suspend()
	}
	x.noteOutlasted()
	return output, err
}

// perform runs the code of the last step, and writes its result into the step.
func (x *Context) perform(name string, token msg.TaskToken, input msg.Payload, options *Options, code Code) {
	r := x.run
	clock := program.ClockOf(x.run.context)
	deadline := x.deadline()
	now := func() msg.Time { return max(clock.Now(), r.pace.began) }
	r.awaitSeed()

	// If the deadline has passed, the code does not run. The initial result then becomes a timeout below.
	began := now()
	result := attempt.Result{Last: attempt.Verdict{Retryable: true}}
	if began < deadline {
		r.warnOfOneAttempt(name, options)
		result = r.attemptUntil(deadline, name, token, input, options, code)
	}
	ended := now()
	if ended >= deadline && result.Last.Retryable {
		result.Last.Err = errTimeout().Wrapping(result.Last.Err)
	}

	step, retries := r.writer.LastStep(), result.Retries
	step.Output, step.Err = r.writer.Limited("step", name, result.Last.Output, result.Last.Err, retries)
	step.Err = step.Err.AfterAttempts(retries != nil && retries.Err.HidesEffect())
	if r.rules.Defaults() {
		step.Err = step.Err.OfTask(token, result.Last.Stored != 0, result.Last.Retryable)
	}
	step.Retries = retries
	r.delivered += len(step.Output.Body)
	r.restore.hasResult = r.restore.hasResult || len(step.Output.Body) > 0
	if !r.rules.Unified() {
		return
	}

	lasts, yields := r.pace.noteStep(began, ended, result.Waited, options.Local)
	if yields || ended >= deadline {
		// A time other than 0 tells LocalThen, also in a replay, that the step ends its turn.
		step.Took = max(time.Duration(ended-began), 1)
	}
	if lasts {
		// In a series, the next turn would probably end at once to wait for the log. It saves a record to wait first.
		r.writer.Outcome().AwaitsLog = r.pace.yields > 0
		r.noteResults()
	}
}

// deadline returns the time at which the first timeout of the context ends local code, or msg.Never.
func (x *Context) deadline() msg.Time {
	if timer := x.run.work.open[x.scope.firstTimeout()]; timer != nil && x.run.rules.Unified() {
		return timer.due
	}
	return msg.Never
}

// attemptUntil makes the attempts of the last step. It does not return if the turn has to be discarded.
func (r *run) attemptUntil(deadline msg.Time, name string, token msg.TaskToken, input msg.Payload, options *Options, code Code) attempt.Result {
	ctx := program.WithHeaders(r.context, r.headers)
	if deadline != msg.Never {
		var cancel context.CancelFunc
		ctx, cancel = program.ClockOf(ctx).WithDeadline(ctx, deadline)
		defer cancel()
	}
	r.inside = name
	defer func() { r.inside = "" }()
	task := msg.TaskName{Run: r.number, Step: r.cursor.Steps()}
	first := attempt.Local(r.target, task, token)
	result, err := r.runtime.runner().Inline(ctx, name, first, input, options, code)
	r.needDurable(cmp.Or(err, r.context.Err()))
	return result
}

// noteResults notes that the turn has the result of work which a crash would repeat.
func (r *run) noteResults() {
	if o := r.writer.Outcome(); o != nil && r.rules.Unified() {
		o.HasResults = true
	}
}

// admitEarly lets the waits of the run see the inputs that have arrived between steps.
func (r *run) admitEarly() {
	if r.pace.admitEarly(r.inbox.arrived) {
		r.strands.wakeAll()
	}
}

// Waits for the log. A local step waits until a crash can no longer change the ids and receipts that its code may pass to the
// outside. Package ids decides whether that is needed.

// showRequests lets the run read the requests in the fields of a turn. Nil ends that.
func (r *run) showRequests(fields msg.Fields) {
	if r.definition.Requests != nil {
		r.ids.ShowRequests(fields)
	}
}

// recordInputs ends the turn before a local step, if an id or the receipt of a request depends on its inputs,
// or for the two reasons below. The engine waits for the log, so that no executor has to.
//
// Code that is executed again stops right after the last step of an unfinished entry, so the values that follow
// that step belong to the next entry. If a crash loses that one, the recorded inputs give the same values again.
func (r *run) recordInputs(o *Options) {
	for !r.cursor.Replaying() {
		needsLog := r.ids.NeedsRecord() || r.needsLog(o)
		if !needsLog && !r.holdsBackSteps(o) {
			return
		}
		r.pace.ahead = true
		r.divideBeforeStep(needsLog)
		r.pace.ahead = false
	}
}

// needsLog reports whether local code would act on something that a crash can still change: the result of earlier work,
// or the beginning of a compensation, of which a restart has to know. A Step also needs the inputs that have led to it,
// or the repeat of its turn could take another branch. The time is such an input. Only the plain beginning of a run has none.
func (r *run) needsLog(o *Options) bool {
	c := r.strands.current
	switch {
	case !r.rules.Unified() || c.halts:
		return false
	case r.pace.unsettled || r.writer.Outcome().HasResults || (c.undo.From > 0 && c.undo != r.pace.undoing):
		return true
	}

	isPlainStart := r.cursor.Entries() == 0 && r.pace.inputs == 1 && len(r.end.undos) == 0 && len(r.inbox.signals) == 0 && !r.showedTime
	return !o.Local && r.pace.inputs > 0 && !isPlainStart
}

// holdsBackSteps reports whether a Step would delay the messages, activities and timers that the turn has requested.
func (r *run) holdsBackSteps(o *Options) bool {
	isWork := func(s msg.Step) bool { return s.Kind != msg.StepPatch }
	return r.rules.Unified() && !o.Local && !r.strands.current.halts && slices.ContainsFunc(r.writer.Outcome().Steps, isWork)
}

// divideBeforeStep is one division of recordInputs.
func (r *run) divideBeforeStep(needsLog bool) {
	if o := r.writer.Outcome(); r.rules.Unified() {
		o.HasResults, o.AwaitsLog = needsLog, needsLog
	} else if r.writer.HasUpdates() && !r.ids.IsSteered() { // a result that has led to a receipt must be in this record
		// The next turn may end the run, and the failure of an update becomes a dead letter only in a run's last turn.
		rest := r.writer.Postpone()
		r.suspend()
		r.writer.Resume(&rest)
		return
	}
	late := r.writer.TakeValuesAfter(r.cursor.Steps())
	r.suspend()
	r.writer.AddDraws(late...)
}

// isPastJournal reports whether the run waits in recordInputs. A query must not see it there, but where an execution
// of its journal stops.
func (r *run) isPastJournal() bool {
	return r.pace.ahead || (r.cursor.Continues() && r.ids.NeedsRecord())
}

// awaitSeed precedes the code of a local step, which may pass drawn values and the ids of promises to the outside.
// A run that a crash has lost gets other ones, so its first record must be durable by then.
func (r *run) awaitSeed() {
	if r.ids.NeedsDurable() {
		r.needDurable(program.AwaitJournal(r.context, r.target))
		r.ids.NoteDurable()
		return
	}
	if r.ids.HasDrawn() || (len(r.promises) > 0 && r.ids.HasSeed()) {
		r.needDurable(program.AwaitRun(r.context, r.target, r.number))
	}
}

// errNotDurable ends a turn, which the engine repeats without parking the run.
var errNotDurable = errors.New("a local step cannot run, because the turns before it are not durable")

// needDurable ends the turn if a wait for the log has failed.
func (r *run) needDurable(err error) {
	if err != nil {
		r.fail(fmt.Errorf("%w: %w", errNotDurable, err))
	}
}
