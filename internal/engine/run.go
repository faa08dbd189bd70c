package engine

import (
	"strconv"

	"github.com/holdfast-io/holdfast/internal/engine/lock"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file runs the inputs of entities, one at a time for each instance. startNext removes
// an input from the queue, processInput runs its handler, and stepOutcome processes the
// outcome. Workflows have turns instead: see workflow.go.

// run is a running handler. Reads of entities are not runs: see read.go.
type run struct {
	id      uint64
	target  *instance
	input   *input     // nil: a turn of a workflow
	group   *group     // of a turn of a workflow
	backlog bool       // the input comes from an inbox or a timer
	woken   bool       // a wake-up has brought its target into memory
	opening bool       // it is the first turn of a run for which no caller from outside waits
	fields  msg.Fields // of the turn of an input
}

// firstInput returns the input whose memory the turn may have, or nil.
func (r *run) firstInput() *input {
	if r.group != nil && len(r.group.inputs) > 0 {
		return r.group.inputs[0]
	}
	return r.input
}

// runTable holds the running handlers.
//
// Invariants:
//
//  1. A run in the table is the running one of its target, and an instance has at most one.
//  2. A run is removed once. An outcome that comes later finds nothing, and is ignored.
//  3. backlog is the number of runs whose inputs come from an inbox or a timer.
type runTable struct {
	slotTable[*run]
	backlog int
	woken   map[string]int // runs with that mark, by kind
	opening map[string]int // likewise
}

// backlogMax bounds the runs whose inputs come from inboxes and timers. After a long stop
// there may be any number of such inputs; executors run far fewer at once.
const backlogMax = 1024

// isFull reports whether inputs from inboxes and timers have to wait for a run to end.
func (t *runTable) isFull() bool { return t.backlog >= backlogMax }

// add adds a run and gives it an id.
func (t *runTable) add(entry *run) {
	if entry.backlog {
		t.backlog++
	}
	entry.woken, entry.target.woken = entry.target.woken, false
	if entry.woken || entry.opening {
		t.countMarks(entry, 1)
	}
	entry.id = t.slotTable.add(entry)
	entry.target.live.running = entry
}

// remove removes and returns a run, so that its target may start another one. It returns
// nil if the run was removed before.
func (t *runTable) remove(id uint64) *run {
	entry := t.slotTable.remove(id)
	if entry != nil {
		if entry.backlog {
			t.backlog--
		}
		if entry.woken || entry.opening {
			t.countMarks(entry, -1)
		}
		entry.target.live.running = nil
	}
	return entry
}

func (t *runTable) countMarks(entry *run, by int) {
	if t.woken == nil {
		t.woken, t.opening = map[string]int{}, map[string]int{}
	}
	if entry.woken {
		t.woken[entry.target.ref.Kind] += by
	}
	if entry.opening {
		t.opening[entry.target.ref.Kind] += by
	}
}

// startBatch bounds the inputs that one step completes without a run, and so the size of
// its records. After an input that is given up a step processes no other, because the dead
// letter contains a whole message.
const startBatch = 256

// startNext runs the next input of an instance, unless one runs or all have to wait. Before
// that it completes inputs that need no handler.
func (p *Partition) startNext(i *instance) {
	for count := 0; i.live != nil && i.live.mayStart(p.now) && !i.isWorkflow(); count++ {
		if count >= startBatch || count > 0 && p.isStepFull() {
			p.startNextAt(i, p.now)
			return
		}
		in := p.nextInput(i)
		if in == nil {
			p.quiescence.refuseLockedOut(i)
			break
		}
		if givenUp := p.processInput(in); givenUp {
			count = startBatch
		}
	}
	if i.isWorkflow() {
		if i.kind == nil && i.hasMessageForOpenRun() {
			p.parkRun(i, missingBinding("workflow "+i.ref.Kind).Message, false)
		}
		p.startNextTurn(i)
		earlySignals{p, i}.watch()
		return
	}
	p.releaseInstance(i)
}

// hasMessageForOpenRun reports whether a signal, a start or an update is queued at a run or an initialiser
// that is not parked. Without its kind it has to wait for the code: startNextTurn would give it up for its unknown handler.
func (i *instance) hasMessageForOpenRun() bool {
	if w := i.workflow(); i.live == nil || i.live.parked != nil || w.Status.Ended() || w.HandedOver() {
		return false
	}
	for n := range i.live.queue.Len() {
		switch (*i.live.queue.At(n)).message.Kind {
		case msg.MessageCall, msg.MessageSend, msg.MessageTailCall, msg.MessageSignal:
			return true
		}
	}
	return false
}

// mayStart reports whether the next input may run.
func (l *live) mayStart(now msg.Time) bool {
	return l.running == nil && l.parked == nil && l.queue.Len() > 0 && now >= l.retryAt
}

// startNextAt calls startNext in a tick.
func (p *Partition) startNextAt(i *instance, at msg.Time) {
	p.timers.Arm(at, func(p *Partition) {
		if i.live != nil || i.isDue() {
			p.startNext(i)
		}
	})
}

// processInput runs the handler of an input, or completes the input if it needs none. It
// reports whether the input was given up.
func (p *Partition) processInput(in *input) (givenUp bool) {
	m, i := in.message, in.target
	switch {
	case in.refused != nil && lock.Visits(m):
		visit{in, p}.endWithError(in.refused)
	case in.refused != nil:
		p.completeInput(in, &msg.Outcome{Err: in.refused})
	case m.Kind == msg.MessageLockRequest:
		visit{in, p}.grantLock()
	case m.Kind == msg.MessageEventPrepare:
		visit{in, p}.runEvent()
	case m.Kind == msg.MessageTimer && !in.isReminderSet():
		in.consumed = true
	case in.isReturned():
		in.buryReturned(p)
		return true
	case m.Deadline > 0 && p.now > m.Deadline:
		i.live.noteMissed(p.now)
		p.refuseLate(in)
	case in.attempts >= p.config.Limits.AttemptsMax:
		p.giveUpInput(in, msg.CodeQuarantined, "the process ended or the handler failed in each of its attempts")
		return true
	case p.earlierAnswer(in) != nil:
		p.answerRepeat(in, p.earlierAnswer(in))
	case in.operation == msg.OperationDelete && in.version != 0 && (in.version != i.version || !i.exists):
		p.completeInput(in, &msg.Outcome{Err: changedError(in)})
	case in.operation == msg.OperationDelete:
		p.completeInput(in, &msg.Outcome{Delete: true})
	case in.operation == msg.OperationExists:
		p.completeInput(in, &msg.Outcome{Output: msg.Payload{Body: strconv.AppendBool(nil, i.exists)}})
	case (i.kind == nil || in.isOrphanedReminder()) && i.awaitsDelete():
		p.giveUpInput(in, msg.CodeNotFound, "it has no code, and an operator has deleted the entity")
		return true
	case in.handler == nil || in.handler.Mode != msg.ModeUpdate && in.handler.Mode != msg.ModeRead:
		p.handleFault(in, p.bound.refuseInput(m), true)
	case i.kind.Strict && !i.exists && !in.handler.Creates, i.kind.Initialised && !i.exists && in.handler.Mode == msg.ModeRead:
		p.completeInput(in, &msg.Outcome{Err: notCreatedError(i.ref)})
	case i.kind.Initialised && !i.exists && p.memory.isShort() && in.external:
		p.refuseFlight(in, errShort)
	case i.kind.Initialised && !i.exists:
		p.startInitialiser(in)
	default:
		p.runHandler(in)
	}
	return false
}

// runHandler requests a run of an input's handler. Before a second attempt it records the
// first one, so that an input that ends the process each time is given up.
func (p *Partition) runHandler(in *input) {
	if in.attempts > 0 && !in.external {
		r := p.record(msg.RecordAttempt)
		r.Instance = in.target.ref
		r.Attempts = append(r.Attempts, msg.AttemptCount{Input: p.fingerprint(in), Count: in.attempts})
		p.attempts.Bound(r, 1)
		p.commit(r)
		in.recorded = true
	}
	in.attempts++
	entry, turn := &in.run, &in.turn
	if in.attempted { // an executor may still use those of the first attempt
		entry, turn = new(run), new(msg.Turn)
	}
	in.attempted = true
	entry.target, entry.input, entry.backlog = in.target, in, in.inbox > 0 || in.message.Kind == msg.MessageTimer
	p.runs.add(entry)
	p.stats.Turns++
	turn.Run, turn.Mode, turn.Message, turn.Now, turn.Attempt = entry.id, in.handler.Mode, p.shownMessage(in), p.now, in.attempts
	turn.Rules = p.config.Facts.rules()
	turn.Facts = true
	turn.Gaps = p.expiry.Gaps
	turn.Awaited = in.external && turn.Mode == msg.ModeUpdate
	in.target.live.noteTurn(p.now)
	in.target.snapshotFor(turn)
	if entry.fields = turn.State.Fields; !in.isAnonymous() {
		turn.Input = p.fingerprint(in)
	}
	if turn.Mode == msg.ModeQuery {
		turn.FieldLog = p.checks.fields
		turn.Workflow, turn.Previous = in.target.owned.workflow, in.target.owned.previous
	}
	p.out.run(turn)
}

// shownMessage returns the message that a program gets. Its target is the instance that the
// message visits, and a submitted message has an address for a later reply.
func (p *Partition) shownMessage(in *input) *msg.Message {
	m := in.message
	if in.external {
		return m
	}
	submitted := m.ReplyTo.IsZero() && p.isSubmitted(in)
	if m.Target == in.target.ref && !submitted {
		return m
	}
	shown := *m
	shown.Target = in.target.ref
	if submitted {
		shown.ReplyTo = p.replyHere(m.Invocation)
	}
	return &shown
}

// stepOutcome processes the outcome of a run, and starts the next input of the instance. It
// ignores the outcome of a run that was abandoned.
func (p *Partition) stepOutcome(c *msg.Command) {
	entry := p.runs.remove(c.Outcome.Run)
	if entry == nil {
		return
	}
	i, first := entry.target, entry.firstInput()
	cancels := entry.group != nil && entry.group.cancels()
	p.instances.recent = i // the fold of its record looks for it
	p.shortenTexts(c.Outcome)
	switch {
	case entry.group != nil:
		p.endTurn(entry.group, c.Outcome)
	case entry.fields == nil:
		p.endRun(entry.input, c.Outcome)
	default:
		p.cache.learn(i, entry.fields)
		p.endRun(entry.input, checkRead(entry.fields, c.Outcome))
	}
	if i.awaitsRetry(p.now) {
		p.acceptAt(i, tickBatch)
	}
	p.startNext(i)
	if cancels { // after a fault it is in the queue again
		p.acceptWaitingCancellation(i)
	}
	p.resumeLockRequest(i)
	p.externals.free(first, c.Turn)
}

// stepAbandon ends a run whose handler does not return.
func (p *Partition) stepAbandon(c *msg.Command) {
	c.Outcome = msg.Abandoned(c.Run)
	p.stepOutcome(c)
}

// endRun decides what an outcome means for its input: completeInput consumes it, or it is
// deferred, given up or tried again.
func (p *Partition) endRun(in *input, o *msg.Outcome) {
	l := in.target.live
	switch {
	case in.message.Kind == msg.MessageEventPrepare:
		visit{in, p}.endEvent(o)
	case hasExpired(o):
		l.noteMissed(p.now)
		p.refuseLate(in)
	case o.Fault != "":
		p.excuse(in.target, o)
		p.handleFault(in, o.Fault, o.Park)
	case o.Panicked && !in.isAwaited():
		p.stats.Panics++
		p.retryPanic(in, o.Err)
	case o.DeadLetter != "" && !o.Panicked:
		l.faults = 0
		p.rejectInput(in, o)
	case o.Defer && o.Err == nil:
		l.faults = 0
		p.deferInput(in, o)
	case !in.hasCaller() && (o.Err == nil || o.Keep) && p.bound.refuse(o) != nil:
		p.handleFault(in, p.bound.refuse(o).Message, true)
	case p.memory.isShort() && in.external && in.needsMemory(o):
		l.faults = 0
		p.refuseFlight(in, errShort)
	default:
		if o.Panicked {
			p.stats.Panics++
		}
		l.faults, in.ran = 0, true
		p.completeInput(in, o)
	}
}
