package engine

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file runs the turns of workflows. A turn gets all inputs that have arrived, as
// deliveries, and runs until the workflow waits again. Its deliveries and the steps that it
// has started become one entry of the journal, in one record with everything else that the
// turn causes.

// groupMax bounds the number of inputs of one turn, as msg.BatchBytes does their size. The next turn
// gets the rest.
const groupMax = 256

// group holds the inputs of one turn of a workflow.
//
// Invariants:
//
//  1. The inputs are in no queue while the turn runs. completeTurn consumes all of them in
//     one record; otherwise putBackInputs returns all of them, in their order.
//  2. The first turn of a run begins with the deliveries in the header. Carried signals
//     come next, in as many turns as they need. Neither belong to an input.
//  3. A partition uses the memory of a group again after free. No group is freed whose
//     inputs return to the queue, and programs never see a group: they keep the deliveries.
type group struct {
	p           *Partition
	i           *instance
	run         run
	inputs      []*input // may be empty in the first turn of a run
	deliveries  []msg.Delivery
	bytes       int              // of the deliveries
	carried     []string         // keys of the deliveries that come from msg.CarriedField
	sifted      msg.SignalCounts // that end with the pass, and are no dead letters
	turn        *msg.Turn        // its executor may advance its time
	fingerprint msg.Fingerprint  // zero if the partition has counted no attempts
	input       [1]*input        // memory for the usual group
}

// groupsMax bounds the free groups that a partition keeps. Few turns end in one step.
const groupsMax = 64

// workflow returns the header of the workflow at an instance, or nil.
func (i *instance) workflow() *msg.Workflow {
	if i.owned == nil {
		return nil
	}
	return i.owned.workflow
}

// isWorkflow reports whether inputs of the instance run in turns.
func (i *instance) isWorkflow() bool {
	return i.kind != nil && i.kind.Form == msg.FormWorkflow || i.workflow() != nil
}

// entries returns the number of entries in the journal.
func (i *instance) entries() int { return len(i.journal()) }

// startNextTurn starts the next turn of a workflow, unless one runs or there is no input
// for it. Before that it processes inputs that need no turn.
func (p *Partition) startNextTurn(i *instance) {
	l := p.instances.ensureLive(i)
	for count := 0; l.running == nil && l.parked == nil && p.now >= l.retryAt; count++ {
		if count >= startBatch || count > 0 && p.isStepFull() {
			p.startNextAt(i, p.now)
			break
		}
		if i.owned != nil && i.owned.previous == 0 && i.runsFunction() {
			i.adoptCode(p)
		}
		if !p.startTurn(i) {
			break
		}
	}
	if l.running == nil && p.quiescence.holds(i) { // no turn will make them durable
		p.acceptOutcomes(i)
	}
	permits{p, i}.confirmStarts()
	p.releaseInstance(i)
}

// startTurn starts a turn, or processes one input that needs none. It reports false if
// there is nothing to do.
func (p *Partition) startTurn(i *instance) bool {
	w := i.workflow()
	if i.owesMessages() {
		p.sendRest(i)
		return true
	}
	if w == nil || w.Status.Ended() || w.HandedOver() {
		return p.processWithoutRun(i, w)
	}
	if i.live.queue.Len() == 0 && (!i.isDue() || p.cache.postpone(i)) || w.Lineage != nil && i.awaitsVerdicts() {
		return false
	}
	if w.Unfinished && !w.Paused && p.cache.isBatchWaiting() { // it waits for no record, and would soon stall all keys
		i.live.retryAt = p.now.Add(unfinishedPause)
		p.startNextAt(i, i.live.retryAt)
		return false
	}
	return p.newGroup(i, w).gather(w)
}

// cancels reports whether a group has a cancellation.
func (g *group) cancels() bool {
	return slices.ContainsFunc(g.deliveries, func(d msg.Delivery) bool { return d.Kind == msg.DeliveryCancel })
}

// isCancelling reports whether the run has been asked to stop, before the turn or in it.
func (g *group) isCancelling() bool { return g.i.workflow().Cancelling || g.cancels() }

// unfinishedPause is about the time in which the store writes a batch.
const unfinishedPause = 2 * time.Millisecond

// newGroup returns a group that begins with the deliveries in the header.
func (p *Partition) newGroup(i *instance, w *msg.Workflow) *group {
	var g *group
	if last := len(p.groups) - 1; last >= 0 {
		g, p.groups = p.groups[last], p.groups[:last]
	} else {
		g = new(group)
	}
	g.p, g.i, g.deliveries, g.bytes = p, i, slices.Clip(w.Begin), msg.SizeOf(w.Begin)
	g.inputs = g.input[:0]
	return g
}

// free ends the use of a group.
func (g *group) free() {
	p := g.p
	if *g = (group{}); !invariant.Enabled && len(p.groups) < groupsMax { // otherwise a later use finds nil
		p.groups = append(p.groups, g)
	}
}

// processWithoutRun processes the first input of a workflow that has not begun, has ended or has
// handed over, and reports whether there was one. Plain signals wait for a workflow that has not begun.
func (p *Partition) processWithoutRun(i *instance, w *msg.Workflow) bool {
	for l := i.live; l.passed < l.queue.Len(); l.passed++ {
		in := *l.queue.At(l.passed)
		if in.mode() == msg.ModeSignal && in.handler.StartsRun && isFree(w) {
			p.startForSignal(i, l.passed)
			return true
		}
		if w == nil && (in.mode() != msg.ModeSignal || in.message.IsRequest() || in.isForRemoteOutbox()) || w != nil && (w.Status.Ended() || !i.awaitsEnd(l.passed, w)) {
			p.processWithoutTurn(p.queues.removeBehind(i, l.passed))
			return true
		}
	}
	return false
}

// processWithoutTurn processes an input that is not for a turn: a start, a query, or an
// input that is late or stale.
func (p *Partition) processWithoutTurn(in *input) {
	m, w := in.message, in.target.workflow()
	switch mode := in.mode(); {
	case in.isForRemoteOutbox():
		in.passToRemoteOutbox(p)
	case w.IsErased():
		p.eraseInput(in)
	case m.IsRequest() && !in.target.runsFunction():
		in.refuseRequest(p)
	case in.isDetach():
		in.detachCaller(p, w)
	case m.Deadline > 0 && p.now > m.Deadline && (mode == msg.ModeWorkflow || mode == msg.ModeQuery):
		p.refuseLate(in)
	case mode == msg.ModeWorkflow:
		p.startWorkflow(in, w)
	case mode == msg.ModeQuery && w == nil:
		p.completeInput(in, &msg.Outcome{Err: notBegunError(m.Target)})
	case mode == msg.ModeQuery && w.Due > 0:
		p.completeInput(in, &msg.Outcome{Err: msg.NotBegun(m.Target, w.ShownStatus())})
	case mode == msg.ModeQuery && w.Queued && !in.target.kind.isForeign():
		p.completeInput(in, &msg.Outcome{Err: msg.NotFound("%s has not got a permit of its queue", m.Target)})
	case mode == msg.ModeQuery:
		p.runHandler(in)
	case mode == msg.ModeSignal && p.earlierAnswer(in) != nil:
		p.answerRepeat(in, p.earlierAnswer(in))
	case w != nil && w.HandedOver() && p.passOn(in):
	case mode == msg.ModeSignal:
		p.giveUpInput(in, msg.CodeConflict, "the workflow has ended")
	case m.Kind == msg.MessageCall || m.Kind == msg.MessageSend || m.Kind == msg.MessageTailCall || m.Kind == msg.MessageSignal:
		p.giveUpInput(in, msg.CodeNotFound, "the workflow has no such handler")
	case m.Kind == msg.MessageCancel && w != nil && !w.Status.Ended() && isFromJoiner(m, w) && !stillWaits(m):
		starters{p}.releaseJoiner(in, w)
	case m.Kind == msg.MessageCancel && (w == nil || w.Tombstone):
		err := msg.NotFound("the cancellation from %s finds no run: if one has ended with Tail and has expired, cancel the run that follows it", m.Sender)
		p.buryInput(in, err, err.Message)
	case m.Kind == msg.MessageReply && m.Unawaited && m.Err != nil:
		p.dropLateFailure(in)
	case m.Kind == msg.MessageReply:
		in.reportLateSuccess(p)
		p.dropInput(in)
	default:
		p.dropInput(in)
	}
}

func notBegunError(ref msg.Ref) *msg.Error {
	return msg.NotFound("there is no workflow %s", ref)
}

// dropInput consumes an input without any effect.
func (p *Partition) dropInput(in *input) {
	r := p.record(msg.RecordStep)
	r.Instance = in.message.Target // whose inbox it may be in
	p.consumeInput(r, in, &msg.Outcome{})
	if !isEmpty(r) {
		p.commit(r)
	}
}

// isStale reports whether an input is not for the current run of a workflow: it belongs to
// an earlier run, or its timer was cancelled.
func (in *input) isStale(w *msg.Workflow) bool {
	switch m := in.message; m.Kind {
	case msg.MessageReply, msg.MessageActivityOutcome:
		return m.ReplyTo.Run != w.Run
	case msg.MessageTimer:
		return !in.isReminderSet()
	case msg.MessageCancel:
		return !cancels(m, w)
	}
	return in.mode() != msg.ModeSignal
}

// isForWorkflow reports whether a message is the outcome of an activity that a workflow or
// an initialiser has started. Handlers of entities can start activities, too.
func isForWorkflow(m *msg.Message) bool {
	return m.Kind == msg.MessageActivityOutcome && m.Handler == msg.HandlerRun
}

// delivery returns the delivery that a turn gets for an input.
func (in *input) delivery() msg.Delivery {
	switch m := in.message; m.Kind {
	case msg.MessageReply, msg.MessageActivityOutcome:
		d := msg.Delivery{Kind: msg.DeliveryOutcome, Step: m.ReplyTo.Step, Payload: m.Payload, Err: m.Err, OldChild: m.OldChild}
		if !m.Marks.IsZero() {
			d.By = msg.OriginOf(msg.Ref{}, m.Marks)
			d.SetChildRun(m.Marks.Run())
		}
		if in.inbox == 0 {
			d.Retries = in.target.task(in.task).retries()
		} else if a := in.target.owned.inbox.Get(in.inbox); a != nil {
			d.Retries = a.retries
		}
		return d
	case msg.MessageTimer:
		step, _ := strconv.ParseUint(m.Reminder, 10, 64) // there is no step 0
		return msg.Delivery{Kind: msg.DeliveryOutcome, Step: msg.StepNumber(step)}
	case msg.MessageCancel:
		return msg.Delivery{Kind: msg.DeliveryCancel, By: msg.OriginOf(m.Sender, m.Marks)}
	default:
		d := msg.Delivery{Kind: msg.DeliverySignal, Name: in.handler.Name, Payload: m.Payload, By: msg.OriginOf(m.Sender, m.Marks)}
		if in.handler.StartsRun { // as a dead letter, it may yet start a run
			d.Headers = in.target.kind.Carried.Of(m.Headers)
		}
		return d
	}
}

// requestRun requests a run of the turn.
func (g *group) requestRun() {
	p, i, w := g.p, g.i, g.i.workflow()
	if p.attempts.Len() > 0 {
		g.fingerprint = turnFingerprint(i, w)
	}
	attempts := p.attempts.Of(g.fingerprint, p.now)
	switch {
	case i.kind == nil || i.kind.Form != msg.FormWorkflow && !i.kind.Initialised:
		g.handleFault(missingBinding("workflow "+i.ref.Kind).Message, true)
		return
	case attempts >= p.config.Limits.AttemptsMax:
		g.handleFault(fmt.Sprintf("the process ended in each of %d attempts at this turn", attempts), true)
		return
	}
	g.run = run{target: i, group: g, opening: len(w.Begin) > 0 && !i.live.awaited}
	p.runs.add(&g.run)
	turn := g.turnMemory()
	g.turn = turn
	p.stats.Turns++
	*turn = msg.Turn{}
	turn.Run, turn.Mode, turn.Message, turn.Now = g.run.id, msg.ModeWorkflow, g.shownMessage(), p.now
	turn.Rules = p.config.Facts.rules()
	turn.Facts = true
	turn.Awaited, i.live.awaited = i.live.awaited, false
	turn.Attempt, turn.Entries, turn.Previous = attempts+i.live.faults+1, uint32(i.entries()), i.owned.previous
	turn.Workflow, turn.FieldLog, turn.Deliveries, turn.Senders = w, p.checks.fields, g.deliveries, g.senders()
	turn.BytesMax, turn.ResultBytesMax = p.config.Limits.RecordBytesMax, p.resultBytesMax(i)
	turn.HasPermit, turn.Seen = i.runTicket() != nil, i.owned.results
	turn.OpenTasks, turn.NeededKiB = uint32(i.owned.tasks.Len()), i.live.neededKiB()
	i.setSnapshot(&turn.State)
	if w.Lineage != nil && i.kind.isRemoteChild() { // the start of a remote child depends on its earlier runs
		turn.State.Fields = field.ViewOf(i.fields)
	}
	if w.Unfinished {
		turn.Queries = g.waitingQueries()
	}
	if i.owned.awaitsLog {
		p.out.runWhenDurable(turn)
	} else {
		p.out.run(turn)
	}
}

// turnMemory returns memory for a turn. It uses the memory of the first input, unless an
// executor may still use that.
func (g *group) turnMemory() *msg.Turn {
	if len(g.inputs) == 0 || g.inputs[0].attempted {
		return new(msg.Turn)
	}
	first := g.inputs[0]
	first.attempted = true
	return &first.turn
}

// shownMessage returns the message that logs and interceptors see for the turn.
func (g *group) shownMessage() *msg.Message {
	handler := msg.HandlerRun
	if g.i.initialising() {
		handler = msg.HandlerCreate
	}
	if len(g.inputs) == 0 {
		return &msg.Message{Kind: msg.MessageSend, Target: g.i.ref, Handler: handler}
	}
	first := g.inputs[0].message
	if first.Target == g.i.ref && first.Handler == handler { // the outcome of an activity
		return first
	}
	shown := *first
	shown.Target, shown.Handler = g.i.ref, handler
	return &shown
}

// traceparent returns the trace that the turn continues.
func (g *group) traceparent() string {
	if len(g.inputs) == 0 {
		return ""
	}
	return g.inputs[0].message.Traceparent
}

// senders returns the traces of the inputs after the first.
func (g *group) senders() (list []string) {
	for n := 1; n < len(g.inputs); n++ {
		if parent := g.inputs[n].message.Traceparent; parent != "" {
			list = append(list, parent)
		}
	}
	return list
}

// turnFingerprint returns a value that is the same if the next turn of a run comes again
// after a crash.
func turnFingerprint(i *instance, w *msg.Workflow) msg.Fingerprint {
	return msg.Point{Target: i.ref, Run: w.Run, Number: uint64(i.entries())}.Fingerprint()
}

// endTurn processes the outcome of a turn. If the turn has failed, or names something that is not
// bound, the workflow is parked.
func (p *Partition) endTurn(g *group, o *msg.Outcome) {
	if o.NeededKiB > 0 {
		g.parkWide(o)
		return
	}
	g.i.live.wide = nil
	switch {
	case o.Unfit:
		p.stats.Faults++
		g.putBackInputs()
		p.parkRun(g.i, o.Fault, true)
	case o.Passing && (g.i.workflow().Paused || p.quiescence.holds(g.i) && !g.i.workflow().Queued): // the turn was withdrawn, or is needed only after the pause
		g.putBackInputs()
		g.i.live.passed = 0 // a query may have waited for this turn
		p.acceptOutcomes(g.i)
	case o.Fault != "":
		p.excuse(g.i, o)
		g.handleFault(o.Fault, o.Park)
	case o.Panicked:
		p.stats.Panics++
		g.handleFault(o.Err.Message, true)
	case g.i.workflow().Queued:
		g.i.live.faults = 0
		permits{p, g.i}.askForRun(o.Claim, g.fingerprint)
		g.free()
	case g.doubtfulStart(o) != nil:
		g.parkBefore(g.doubtfulStart(o))
	case p.bound.refuse(o) != nil:
		g.handleFault(p.bound.refuse(o).Message, true)
	case p.checkEvents(o.Sends) != nil:
		g.handleFault(p.checkEvents(o.Sends).Message, true)
	case o.Tail != nil && o.Tail.Target != g.i.ref && g.i.workflow().Paused: // the target would not be paused
		g.putBackInputs()
		p.acceptOutcomes(g.i)
	default:
		g.i.live.faults = 0
		if g.turn.Attempt > 1 || g.i.owned.repeats || g.i.workflow().StartedAt < p.started {
			g.markRepeatedSteps(o)
		}
		if o.Ended && g.isCancelling() { // after a tail call the run ends later, but the cancellation stays
			p.buryExcessSignals(g.i)
		}
		g.completeTurn(o)
		g.free()
	}
}

// putBackInputs puts the inputs of the turn back into the queue.
func (g *group) putBackInputs() {
	for n := len(g.inputs) - 1; n >= 0; n-- {
		g.p.queues.putBack(g.inputs[n])
	}
}

// handleFault ends a turn that had no outcome and consumed nothing. The workflow tries the
// turn again later, or is parked.
func (g *group) handleFault(reason string, park bool) {
	p, l := g.p, g.i.live
	l.faults++
	p.stats.Faults++
	g.putBackInputs()
	if park || l.faults >= p.config.Limits.AttemptsMax {
		p.parkRun(g.i, reason, false)
		return
	}
	p.retryLater(g.i, l.faults)
}

// completeTurn writes the outcome of a turn into one record: its inputs are consumed, and
// the entry of the journal, messages, activities and timers belong to it.
func (g *group) completeTurn(o *msg.Outcome) {
	p, i, r := g.p, g.i, g.p.recordOf(g.i)
	for _, in := range g.inputs {
		if p.consumeInput(r, in, o); in.mode() == msg.ModeSignal && p.isPending(in) && !in.message.IsRequest() {
			p.answers.Complete(r, answerOf(in.message.Invocation, msg.Payload{}, nil))
		}
		in.confirmSignal(p, r)
	}
	signals := r.Answers
	g.rememberKeys(r)
	if p.attempts.Of(g.fingerprint, p.now) > 0 {
		r.Attempts = append(r.Attempts, msg.AttemptCount{Input: g.fingerprint})
	}
	g.appendEntry(r, o)
	g.consumeCarried(r)
	openPromises(r, o)
	g.decideNext(r, o)
	w, changed := g.nextHeader(o)
	f := runRecord{r, p, i, w}
	signals = g.settleRequests(f, o, signals)
	f.addPermits(o)
	for n := range o.Sends {
		f.sendStep(&o.Sends[n], g.traceparent(), o.Ended)
	}
	if o.Lock != nil {
		changed = p.lockKeys(r, i, w, o.Lock, cmp.Or(o.Lock.Traceparent, g.traceparent())) || changed
	}
	if changed {
		r.Workflow = w
	}
	if o.CleanupErr != nil {
		f.buryCleanup(o.CleanupErr)
	}
	if o.Ended && i.initialising() {
		p.endInitialiser(r, i, o)
		return
	}
	p.addTasks(r, w.Run, f.withoutRefused(o.Tasks))
	p.checks.holdAfterRestore(w, r.Tasks)
	var end *ending
	var hastened *task
	var stopped []*task
	if o.Ended {
		g.dropUnread(f, o)
		end = f.finishRun(o)
	} else {
		for _, step := range o.Stop {
			r.TasksEnded = append(r.TasksEnded, msg.TaskName{Run: w.Run, Step: step})
		}
		stopped = stops{r, i, w, p.now}.write(o)
		r.Remind, r.Forget = append(r.Remind, o.Remind...), append(r.Forget, o.Forget...)
		if i.kind.isForeign() && g.cancels() {
			hastened = i.hastenAttempt(r, p.now)
		}
	}
	p.commit(r)
	if hastened != nil {
		p.timers.Disarm(hastened.timer)
		activity{hastened, i, p}.scheduleAt(atOnce)
	}
	f.closeActivities(stopped, true)
	if o.Closed > 0 || o.Recall {
		f.closeActivities(slices.Collect(i.owned.tasks.All()), o.Recall)
	}
	g.prepareNext(o, r.Index)
	replyAnswered(p, signals, r.Index)
	p.replyEnd(i, end, r.Index)
}

// decideNext changes the outcome of a turn where the engine decides how the run goes on. The limit comes first,
// because a run that fails at it gets no further pass.
func (g *group) decideNext(r *msg.Record, o *msg.Outcome) {
	g.p.limitEnd(g.i, o)
	if o.Sought != nil {
		g.continueForSignals(r, o)
	}
	if o.Yielded && o.Unfinished {
		g.chooseNext(o)
	}
}

// appendEntry writes the journal entry of a turn into its record.
func (g *group) appendEntry(r *msg.Record, o *msg.Outcome) {
	p := g.p
	journal := msg.Entry{Time: g.turn.Now, Deliveries: g.deliveries, Steps: o.Steps, AwaitsSignals: o.AwaitsSignals, AwaitsSteps: o.AwaitsSteps,
		AwaitsFinish: o.AwaitsFinish, Unawaited: o.Unawaited, Unfinished: o.Unfinished, Draws: o.Draws, Rules: o.Rules,
		Undoing: o.Undoing, NoneReceived: o.NoneReceived}
	p.scratch = msg.AppendEntry(p.scratch[:0], &journal)
	r.Changes = append(r.Changes, msg.Change{Kind: msg.ChangeAppend, Field: msg.JournalField, Value: bytes.Clone(p.scratch)})
	if cap(p.scratch) > scratchBytesMax {
		p.scratch = nil
	}
}

// scratchBytesMax bounds the buffer that a partition keeps for journal entries. No budget counts it, and nothing evicts it.
const scratchBytesMax = 32 << 10

// nextHeader returns the header after a turn, and whether it differs from the present one.
// It is a copy if the turn may still change it, because a header in a record never changes.
func (g *group) nextHeader(o *msg.Outcome) (next *msg.Workflow, changed bool) {
	w := g.i.workflow()
	cancelling := g.isCancelling()
	lineage := g.lineageAfter(w)
	changed = len(w.Begin) > 0 || o.Ended || w.Marked == o.Unmarked || lineage != w.LineageOrZero() || cancelling != w.Cancelling || o.Unfinished != w.Unfinished
	signals, signalsChanged := g.notesAfter(w, o)
	changed = changed || o.Closed > 0 || o.Yielded != w.Yielded || signalsChanged
	progress, attributes := progressAfter(w, o), attributesAfter(w, o)
	if changed = changed || progress != w.Progress || !slices.Equal(attributes, w.Attributes); !changed && o.Lock == nil {
		return w, false
	}
	header := *w
	header.Begin, header.Cancelling, header.Unfinished = nil, cancelling, o.Unfinished
	header.Marked, header.Progress, header.Attributes = !o.Unmarked, progress, attributes
	header.Closed, header.Yielded = max(w.Closed, o.Closed), o.Yielded
	header.SetLineage(lineage)
	header.SetSignals(signals)
	return &header, changed
}
