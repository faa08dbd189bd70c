package engine

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/lock"
	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file serves the requests that get a run past a failure.

// namedRun returns the target of the request, or replies with an error and returns nil.
func (q request) namedRun() *instance {
	switch i := q.p.findInstance(q.Target); {
	case i == nil || i.workflow() == nil:
		q.reply(q.p.index, msg.Reply{Err: notBegunError(q.Target)})
	case q.Holder.Run != 0 && q.Holder.Run != i.workflow().Run:
		q.reply(i.index, msg.Reply{Err: msg.RunReplaced(q.Target, q.Holder.Run, i.workflow().Run)})
	default:
		return i
	}
	return nil
}

// restart ends the run of a workflow and begins another one. The callers of the workflow wait for
// the new run.
func (q request) restart() {
	p, id, body := q.p, q.identityOf(" restart"), q.body()
	if q.isRepeat(id, body) || q.refuseIfShort() || !q.admit(id) {
		return
	}
	i := q.namedRun()
	if i == nil {
		return
	}
	if i.owesMessages() { // the new run would get the signals that are left a second time
		q.reply(i.index, msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "%s is still passing on its signals or its result: try again later", q.Target)})
		return
	}
	p.queueInbox(i) // it may have outcomes of kept steps
	buried := q.reclaimOf(i)
	cut, err := q.beginning(i, buried)
	refusal := &msg.Reply{Err: err}
	if err == nil {
		refusal = q.refusalOf(i, &cut)
	}
	if refusal != nil {
		q.reply(i.index, *refusal)
		p.startNext(i)
		return
	}
	record, ended := q.writeRestart(i, &cut, buried)
	buried.write(record, i)
	q.rememberReply(record, id, body)
	p.commit(record)
	replyAnswered(p, ended, record.Index)
	q.reply(record.Index, msg.Reply{Found: true})
	p.startNext(i)
}

// refusalOf returns the reply to a restart that lacks its plan or force, or nil. The maker of a plan judges the children,
// and adds the run's own reasons to its refusal, so the plan comes first.
func (q request) refusalOf(i *instance, cut *rewind.Cut) *msg.Reply {
	if refusal := (verdicts{q.p}).checkPlan(q.Plan, i, cut); refusal != nil {
		return refusal
	}

	var children []string
	if q.Plan == nil {
		children = cut.Repeats.CallReasons()
	}
	if err := cut.Refusal(q.Restart, children); err != nil {
		return &msg.Reply{Err: err}
	}
	return nil
}

// writeRestart returns the record of a restart, and the answers of the requests and signals that it ends.
func (q request) writeRestart(i *instance, cut *rewind.Cut, buried reclaim) (*msg.Record, []msg.Answer) {
	p := q.p
	p.stopTurn(i)
	known, record := *i.workflow(), p.recordOf(i)
	runRecord{record, p, i, &known}.cancelChildren(!known.Status.Ended() || !known.NextCaller.IsZero())
	if cut.KeepsLocks() {
		heir := msg.Holder{Workflow: i.ref, Run: p.index + 1}
		_, own := lock.Split(known.Locks)
		p.sendToKey(record, lock.Bequest(i.holder(&known), heir, own), 0)
	} else {
		runRecord{record, p, i, &known}.seizeKeys()
	}
	abandoned := runRecord{record, p, i, &known}.abandonRequests(stop{})
	signals := runRecord{record, p, i, &known}.signalsAfterRestart(cut, q.Restart, buried)
	lineage := q.lineage(record, i, cut.From)
	for _, entry := range cut.Journal {
		record.Changes = append(record.Changes, msg.Change{Kind: msg.ChangeAppend, Field: msg.JournalField, Value: entry})
	}
	record.Workflow = &msg.Workflow{ // Input stays, so that a late repeat of the first start finds this run
		Run: p.index + 1, Status: msg.WorkflowRunning, Input: i.lastingInput(), Begin: cut.Begin, Cancelling: cut.Cancelling,
		Callers: known.Callers, CodeVersion: p.config.CodeVersion, StartedAt: p.now,
		Chain: known.Chain, Hold: known.Hold, Joined: known.Joined, Marked: known.Marked, Traceparent: known.TraceparentOfRestart(i.ref),
		Queued: i.kind.isQueued(), Permits: known.Permits, Seed: known.Seed, Locks: known.Locks,
	}
	if len(cut.Journal) == 0 { // a journal has draws in all its entries, or in none
		record.Workflow.Seed = p.config.Facts.seed(i, p.index+1)
	}
	if edition := record.Workflow.Edition(msg.Journal(cut.Journal)); edition > msg.FirstEdition { // the next turn may be far away
		record.Workflow.Attributes = []msg.Header{edition.Attribute()}
	}
	record.Workflow.Starter = known.Starter
	record.Workflow.FarStarter, record.Workflow.FarSentAt = known.FarStarter, known.FarSentAt
	record.Workflow.FromBackup = p.checks.isFromBackup(&known)
	record.Workflow.SetLineage(lineage)
	record.Workflow.SetSignals(signals)
	if len(q.Payload.Body) == 0 {
		p.checks.dateInput(record.Workflow, known.InputTime())
	}
	p.recallSchedule(record, i)
	verdicts{p}.send(record, q.verdictsToSend(i, cut))
	return record, slices.Concat(abandoned, q.dropSignals(record, i))
}

// lineage writes into a record that the present run becomes an earlier one, and returns the lineage
// of the run after the restart.
func (q request) lineage(r *msg.Record, i *instance, from msg.StepNumber) msg.Lineage {
	l := i.retireRun(r, msg.Ref{}, q.Marks)
	l.From, l.Options = from, q.Restart
	l.Replaced = false
	rewind.NoteUndone(&l, i.workflow(), i.journal())
	if q.Plan != nil {
		rewind.NoteHidden(&l, q.Plan.Verdicts, cmp.Or(i.workflow().EndedAt, q.p.now))
	}
	if q.Restart.Has(msg.RestartChildren) {
		l.Renewal = fmt.Sprint(i.ref, " ", q.p.index+1) + decidedSuffix
	}
	return l
}

// dropSignals writes into a record that the queued signals are consumed, if the restart asks for
// that. It returns their answers.
func (q request) dropSignals(r *msg.Record, i *instance) []msg.Answer {
	if !q.Restart.Has(msg.RestartDropSignals) {
		return nil
	}
	i.dropCarried(r)
	first := len(r.Answers)
	for n := 0; i.live != nil && n < i.live.queue.Len(); {
		if (*i.live.queue.At(n)).mode() != msg.ModeSignal {
			n++
			continue
		}
		in := q.p.queues.remove(i, n)
		q.p.consumeInput(r, in, &msg.Outcome{})
		in.confirmSignal(q.p, r)
		var err *msg.Error
		if in.message.IsRequest() {
			err = stop{}.errorOfRequests(i.ref)
		}
		q.p.answers.Complete(r, answerOf(in.message.Invocation, msg.Payload{}, err))
	}
	return r.Answers[first:]
}

// beginning returns the journal and the first deliveries of the run after a restart.
func (q request) beginning(i *instance, buried reclaim) (cut rewind.Cut, err *msg.Error) {
	begin, ok := i.firstDelivery()
	switch {
	case !ok:
		return cut, msg.Errorf(msg.CodeConflict, "the journal of %s does not contain its input", q.Target)
	case i.kind.isForeign() && len(q.Steps)+len(q.Payload.Body) > 0:
		return cut, msg.Invalid("%s restarts only from its beginning: give no step and no input", q.Target)
	case len(q.Steps) > 0:
		if err := rewind.CheckRepair(q.Request, q.p.config.AtMostOnce, i.workflow(), i.journal(), i.undelivered()); err != nil {
			return cut, err
		}
		journal, waiting := i.withoutRefused(buried.journalWithout(i.journal())), buried.without(i.entries(), i.undelivered())
		cut, err = rewind.Before(q.Steps[0], q.Restart, i.workflow(), journal, waiting)
		if err == nil {
			cut.Begin[len(cut.Begin)-1].By = q.origin()
		}
		if limit := msg.RestartBytes(q.p.config.Limits.RecordBytesMax); cut.Size() > limit {
			err = msg.Errorf(msg.CodePayloadTooLarge, "the kept steps have %d bytes, the limit is %d: restart from an earlier step", cut.Size(), limit)
		}
		return cut, err
	case len(q.Payload.Body) > 0:
		begin.Payload = q.Payload
	}
	cut = rewind.Whole(q.Restart, i.workflow(), i.journal(), i.undelivered())
	cut.Begin = []msg.Delivery{withoutQueueMarks(begin)}
	return cut, nil
}

// journal returns the encoded entries of a run.
func (i *instance) journal() [][]byte {
	if f := i.fieldNamed(msg.JournalField); f != nil {
		return f.Items
	}
	return nil
}

// undelivered returns the deliveries of a run that are not in its journal, and that another run
// would not get.
func (i *instance) undelivered() []msg.Delivery {
	w, l := i.workflow(), i.live
	list := slices.Clone(w.Begin)
	add := func(in *input) {
		if kind := in.message.Kind; (kind == msg.MessageReply || kind == msg.MessageActivityOutcome) && !in.isStale(w) {
			list = append(list, in.delivery())
		}
	}
	if l != nil && l.running != nil && l.running.group != nil {
		for _, in := range l.running.group.inputs {
			add(in)
		}
	}
	for n := 0; l != nil && n < l.queue.Len(); n++ {
		add(*l.queue.At(n))
	}
	return list
}

// pendingActivity returns the activity that the request names, or replies with an error.
func (q request) pendingActivity() (a activity, ok bool) {
	step, i := cmp.Or(q.Steps...), q.p.findInstance(q.Target)
	if t := i.pendingTask(q.Holder.Run, step); t != nil {
		return activity{t, i, q.p}, true
	}
	if i = q.namedRun(); i != nil {
		q.reply(i.index, msg.Reply{Err: msg.Errorf(msg.CodeConflict, "step %d of %s is no pending activity", step, q.Target)})
	}
	return a, false
}

// pendingTask returns the activity of a step that has no outcome, or nil. A sent activity outlives its run, so run 0
// stands for the present run if that has the step, and else for the latest run that has one. The instance may be nil.
func (i *instance) pendingTask(run msg.Index, step msg.StepNumber) (found *task) {
	if i == nil || i.owned == nil {
		return nil
	}
	if w := i.workflow(); w != nil {
		if t := i.task(msg.TaskName{Run: cmp.Or(run, w.Run), Step: step}); t != nil && t.isPending() {
			return t
		}
		if run == 0 && i.stepNumbered(step) != nil {
			run = w.Run
		}
	}
	for t := range i.owned.tasks.All() {
		if t.Silent && t.Step == step && (run == 0 || t.Run == run) {
			found = t
		}
	}
	return found
}

// stepNumbered returns a step of the journal, or nil. It decodes the journal up to that step.
func (i *instance) stepNumbered(number msg.StepNumber) *msg.Step {
	var entry msg.Entry
	for _, item := range i.journal() {
		if entry.Decode(item) != nil || number == 0 {
			break
		}
		if number <= msg.StepNumber(len(entry.Steps)) {
			return &entry.Steps[number-1]
		}
		number -= msg.StepNumber(len(entry.Steps))
	}
	return nil
}

// retryStep ends the pause before the next attempt of an activity. One record has the answer and the new time of the
// attempt, because a repeat after a crash would otherwise succeed while the pause goes on.
func (q request) retryStep() {
	id := q.identityOf(fmt.Sprint(" retry ", q.Steps))
	if q.isRepeat(id, msg.Fingerprint{}) {
		return
	}

	switch a, ok := q.pendingActivity(); {
	case !ok:
	case a.running:
		q.reply(a.i.index, msg.Reply{Err: msg.Errorf(msg.CodeConflict,
			"attempt %d of step %d of %s is running: wait for its end, or fail the step", a.Attempt, a.Step, q.Target)})
	case a.Once == msg.OnceHeld:
		q.reply(a.i.index, msg.Reply{Err: msg.Errorf(msg.CodeConflict,
			"step %d of %s may have run before the restore: resume the run, or fail the step", a.Step, q.Target)})
	case a.wanted() != nil:
		q.reply(a.i.index, msg.Reply{Err: msg.Errorf(msg.CodeConflict,
			"attempt %d of step %d of %s waits for a permit: look at queue %s", a.Attempt, a.Step, q.Target, a.wanted().Queue)})
	default:
		record := q.p.recordOf(a.i)
		record.Tasks = []msg.Task{a.Task}
		record.Tasks[0].Due = min(a.Due, q.p.now)
		q.rememberReply(record, id, msg.Fingerprint{})
		q.p.commit(record)

		q.p.timers.Disarm(a.timer)
		a.scheduleAt(atOnce)
		q.reply(record.Index, msg.Reply{Found: true})
	}
}

// failStep ends an activity with the error of its last attempt, and interrupts a running one. A sent activity
// becomes a dead letter.
func (q request) failStep() {
	id := q.identityOf(fmt.Sprint(" fail ", q.Steps))
	if q.isRepeat(id, msg.Fingerprint{}) {
		return
	}
	a, ok := q.pendingActivity()
	if !ok {
		return
	}
	record := q.p.recordOf(a.i)
	q.rememberReply(record, id, msg.Fingerprint{})
	a.fail(record, q.Request)
	q.reply(record.Index, msg.Reply{Found: true})
}
