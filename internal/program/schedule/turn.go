package schedule

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// Handlers that operators do not call, and the reminders. The names are stored.
const (
	handlerKeep  = "keep"  // called at every start, for a schedule of the code
	handlerTick  = "tick"  // by reminderNext
	handlerMore  = "more"  // by reminderMore
	handlerErase = "erase" // by an erasure, with the id of a run
	reminderNext = "next"  // for the next time
	reminderMore = "more"  // for the waiting times that a turn has left
)

// Shadowed is the problem of a stored schedule whose id the code has declared later.
const Shadowed = "the code declares this id, too: the stored schedule counts until it is deleted"

// errorBytesMax bounds the error of a run in the state. The run has the whole one.
const errorBytesMax = 200

// Declared is a schedule of the code.
type Declared struct {
	Plan
	Input    msg.Payload
	InputErr error // of encoding the input; it fails each start
}

// Root returns a state with only the rule and the policies. Readers use it before the first turn, and it is never stored.
func (d *Declared) Root() []byte {
	root, _ := json.Marshal(&State{Rule: d.rule(), Policy: d.normal()}) // texts and numbers have a JSON form
	return root
}

// Kind describes the hidden kind of schedules.
func Kind() msg.Kind {
	k := msg.Kind{Name: program.ScheduleKind}
	for _, name := range []string{
		msg.HandlerReplied, program.ScheduleBackfill, program.ScheduleDelete, program.ScheduleDrop, handlerErase, handlerKeep, handlerMore,
		program.SchedulePause, program.SchedulePut, program.ScheduleResume, program.ScheduleRun, program.ScheduleRunIfIdle, handlerTick,
		msg.HandlerRestarted,
	} {
		k.Handlers = append(k.Handlers, msg.Handler{Name: name, Mode: msg.ModeUpdate, Steers: !addsWork(name)})
	}
	return k
}

// addsWork reports whether a handler may be refused for lack of room. The start of a server waits for handlerKeep.
func addsWork(handler string) bool {
	switch handler {
	case program.ScheduleRun, program.ScheduleRunIfIdle, program.SchedulePut, program.ScheduleBackfill:
		return true
	}
	return false
}

// Startup returns the request that a schedule of the code needs at every start.
func Startup(key string) msg.Request {
	return msg.Request{Operation: msg.OperationCall, Target: msg.Ref{Kind: program.ScheduleKind, Key: key}, Handler: handlerKeep}
}

// Refuse returns why the code cannot start a workflow with an input, or nil.
type Refuse func(workflow string, input msg.Payload) *msg.Error

// turn is a turn of a schedule.
type turn struct {
	State
	now          msg.Time
	message      *msg.Message
	workflow, id string
	declared     *Declared // nil: the code does not have the id
	refuse       Refuse
	callee       *invoke.Callee // nil unless it IsOfService; refuse sets it
	outcome      *msg.Outcome
}

// Turn runs a turn of a schedule. Declared is nil if the code does not have its id.
func Turn(of *msg.Turn, declared *Declared, refuse Refuse) *msg.Outcome {
	t := &turn{declared: declared, refuse: refuse}
	return t.serve(of)
}

func (t *turn) serve(of *msg.Turn) *msg.Outcome {
	return program.RunOwn(of, func(o *msg.Outcome) (err error) {
		t.now = of.Now
		t.message = of.Message
		t.outcome = o
		t.workflow, t.id = SplitKey(of.Message.Target.Key)
		if t.State, err = DecodeState(of.State.Root.Body); err != nil {
			return err
		}

		handler := of.Message.Handler
		o.Exempt = !addsWork(handler)
		o.Erases = handler == handlerErase
		o.Err = t.run()
		if stores := o.Err == nil && !o.Delete; !stores {
			return nil
		}

		t.reviewHold()
		t.startWaiting()
		root, err := answer.Encode(&t.State)
		if !bytes.Equal(root, of.State.Root.Body) {
			o.Root = &msg.Payload{Body: root}
		}

		// The recorded answer outlives the schedule and the erasure of a run, so it
		// has neither the input nor the last error.
		if handler == program.SchedulePut && err == nil {
			t.SetInput(msg.Payload{})
			t.LastError = ""
			o.Output.Body, err = answer.Encode(&t.State)
		}
		return err
	})
}

// run runs the handler.
func (t *turn) run() *msg.Error {
	switch handler := t.message.Handler; {
	case handler == program.SchedulePut:
		return t.put()
	case handler == program.ScheduleDelete:
		return t.delete()
	case t.Stored && !(handler == handlerTick && invariant.Mutated(invariant.DeleteStored)):
		// A stored schedule needs no declaration. Only a request deletes it.
	case t.declared != nil:
		if changed := t.adopt(&t.declared.Plan); changed && handler == handlerTick {
			return nil // of the old rule
		}
	case handler == handlerTick || handler == handlerMore || handler == handlerKeep || handler == handlerErase || handler == msg.HandlerReplied || handler == msg.HandlerRestarted:
		// The code has dropped the schedule, so any of these messages deletes it.
		t.outcome.Delete = true
		return nil
	default:
		return NoSchedule(t.message.Target.Key)
	}
	return t.handle()
}

// handle runs a handler of a schedule that exists.
func (t *turn) handle() *msg.Error {
	switch t.message.Handler {
	case handlerKeep:
		if t.Stored {
			t.report(Shadowed)
		}
	case handlerTick:
		t.tick(t.message.NotBefore)
	case handlerErase:
		t.erase(string(t.message.Payload.Body))
	case msg.HandlerReplied:
		t.noteEnd()
	case msg.HandlerRestarted:
		t.noteRestart(string(t.message.Payload.Body))
	case program.ScheduleRun:
		return t.runNow()
	case program.ScheduleRunIfIdle:
		return t.runIfIdle()
	case program.ScheduleBackfill:
		return t.backfill()
	case program.SchedulePause:
		t.pause()
	case program.ScheduleDrop:
		t.dropWaiting()
	case program.ScheduleResume:
		t.Paused = false
		if t.Missed != 0 {
			t.admit(span{First: t.Missed, Last: t.Missed, Count: 1})
		}
		t.Missed = 0
	}
	return nil
}

// adopt copies a valid plan into the state. It reports whether the rule is another one, and then sets
// the times anew.
func (t *turn) adopt(p *Plan) (changed bool) {
	rule, policy := p.rule(), p.normal()
	changed = t.Rule != rule || t.hasLostTimes() || (t.Policy != policy && invariant.Mutated(invariant.ResetOnPolicy))
	t.Policy = policy
	if !changed {
		return false
	}

	// Times of the old rule that are due will not run any more.
	if t.Due != 0 && !t.Paused {
		dropped, _ := count(repeatOf(t.Rule), t.Due, t.now)
		t.Skipped += dropped
	}

	due, _, err := p.Next(t.now)
	if err != nil { // it was right when the app was validated
		t.outcome.Fault = fmt.Sprintf("schedule %s of workflow %s: %v", t.id, t.workflow, err)
	}
	if !p.At.IsZero() {
		due = msg.TimeOf(p.At) // also if it has passed: it names the run
	}

	t.Rule = rule
	t.Missed = 0
	t.Held = false
	t.Hold = nil
	t.setNext(due)
	return true
}

func (t *turn) put() *msg.Error {
	if t.declared != nil {
		return t.inCode()
	}
	plan, input, err := Decode(t.message.Payload.Body, t.now)
	if err != nil {
		return err
	}
	if err := t.refuse(t.workflow, input); err != nil && t.callee == nil { // the request has seen newer deployments than this node may have
		return err
	}
	if !t.Stored { // one that the code has dropped may be left, with a next time that the state does not have
		t.State = State{Stored: true, Running: t.Running, Restarted: t.Restarted}
	}
	t.SetInput(input)
	t.adopt(plan)
	return nil
}

func (t *turn) delete() *msg.Error {
	switch {
	case t.declared == nil && t.Stored:
		t.outcome.Delete = true
	case t.declared == nil:
		return NoSchedule(t.message.Target.Key)
	case t.Stored: // see Shadowed
		t.State = State{Running: t.Running, Restarted: t.Restarted}
		t.adopt(&t.declared.Plan)
	default:
		return t.inCode()
	}
	return nil
}

func (t *turn) inCode() *msg.Error {
	return msg.Errorf(msg.CodeConflict, "the code declares schedule %.100q of workflow %s: change it there, or use another id", t.id, t.workflow)
}

func (t *turn) backfill() *msg.Error {
	var b Backfill
	if err := json.Unmarshal(t.message.Payload.Body, &b); err != nil {
		return msg.Invalid("decode the backfill: %v", err)
	}
	times, err := t.timesOf(b, t.id, t.now)
	if err != nil {
		return err
	}
	t.outcome.Output.Body, _ = json.Marshal(answer.Backfilled{Times: times.Count}) // a number has a JSON form
	if times.Count == 0 {
		return nil
	}
	return t.ask(times)
}

func (t *turn) runNow() *msg.Error { return t.ask(span{First: t.now, Last: t.now, Count: 1}) }

// runIfIdle is runNow, unless the new time would have to wait for another run. Times that a pause holds do not count.
func (t *turn) runIfIdle() *msg.Error {
	switch {
	case t.Overlap == "":
		return msg.Invalid("schedule %.100q allows overlaps, so it does not track its runs: give it the overlap policy skip, wait or cancel", t.id)
	case t.Running != nil:
		return msg.Errorf(msg.CodeConflict, "schedule %.100q is not idle: its run %s is open", t.id, t.Running.shownID())
	case t.oldest() != nil:
		return msg.Errorf(msg.CodeConflict, "schedule %.100q is not idle: an earlier time waits to start", t.id)
	}
	return t.runNow()
}

// ask lets the times wait that an operator has asked for.
func (t *turn) ask(times span) *msg.Error {
	if err := t.obstacle(); err != nil && err != invoke.ErrNotRead {
		return msg.Invalid("schedule %s of workflow %s: %s", t.id, t.workflow, err.Message)
	}
	times.Reason = asked
	if !t.add(times) {
		return msg.Errorf(msg.CodeConflict, "schedule %.100q has %d ranges of times that wait: ask again when some have run", t.id, spansMax)
	}
	return nil
}

// noteEnd processes the reply of a run. A start that was refused has one, too.
func (t *turn) noteEnd() {
	err := t.message.Err
	if t.Running == nil || !t.isReplyOf(t.Running.ID) {
		t.noteRestartedEnd() // or a deleted schedule with this id has called it
		return
	}
	if err != nil && invariant.Mutated(invariant.MissFailedEnd) {
		return
	}

	switch {
	case err == nil:
		t.LastError = ""
	case t.Running.Erased:
		t.LastError = erasedError(t.Running.ID)
	case t.callee != nil:
		t.LastError = invocationError(t.Running, err)
	default:
		t.LastError = t.Running.ID + ": " + msg.Shortened(err.Error(), errorBytesMax)
		if err.Code == msg.CodeConflict { // there may be no run that shows it
			t.report(t.LastError)
		}
	}

	// The sender tells a refusal from a failure. The error code alone would not,
	// because a run may fail with the same one.
	from := t.message.Sender.Kind
	objectFull := from == invoke.ObjectKind && err != nil && err.Code == msg.CodeResourceExhausted
	if from == msg.QueueKind || objectFull {
		t.noteRefusal(t.Running)
	} else {
		t.Refused = nil
	}
	t.Running = t.takeRestarted()
}

// report logs a text for operators.
func (t *turn) report(text string) { t.outcome.Report(text) }
