package engine

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/engine/lock"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// erasure is one step of the erasure of an entity or of the runs of an id (docs/design/encryption-and-erasure.md#the-steps-of-an-erasure).
//
// Invariants:
//
//  1. After each of its records the instance is valid and can go on, because the next one may never be written.
//  2. No step runs code of the program or waits for it.
//  3. The journals, which name the children, and the attributes stay until the last record of msg.ErasureRemove.
//  4. An input that is erased leaves no dead letter. Its caller gets msg.ErasedError.
type erasure struct {
	request
	step msg.ErasureStep
}

// erasureBatch bounds the inputs, and the tasks, that one step ends. Their records are small.
const erasureBatch = 1024

// erasureName is the name under which the result of an erasure is recorded; see identityOf.
const erasureName = " erase"

// erase does a step of an erasure, unless that has removed its target.
func (q request) erase() {
	e := erasure{request: q}
	if err := json.Unmarshal(q.Payload.Body, &e.step); err != nil {
		q.refuse(msg.Invalid("the step of the erasure cannot be read: %v", err))
		return
	}
	if e.step.Action != msg.ErasureEnd && (e.repeatsAfterMove() || q.isRepeat(q.identityOf(erasureName), msg.Fingerprint{})) {
		return
	}

	switch e.step.Action {
	case msg.ErasureStop:
		if !q.refuseOtherRun() {
			e.stop()
		}
	case msg.ErasureFind:
		e.findAnswers()
	case msg.ErasureForget:
		found := e.forgetAnswers(e.step.Answers)
		e.reply(e.p.index, erasureReply(msg.ErasureReply{Erasure: msg.Erasure{Found: found}}))
	case msg.ErasureRemove:
		e.remove()
	case msg.ErasureEnd:
		e.end()
	case msg.ErasureRecall:
		e.reply(e.p.index, erasureReply(msg.ErasureReply{Family: e.p.findInstance(e.Target).family()}))
	default:
		q.refuse(msg.Invalid("unknown step %.100q of an erasure: deploy the version to all nodes", e.step.Action))
	}
}

// repeatsAfterMove answers a step whose erasure had removed its target before the data moved to other partitions. The
// recorded index and partition mean nothing here, but a move keeps the times of the answers.
func (e erasure) repeatsAfterMove() bool {
	id := e.identityOf(erasureName)
	if id.IsZero() {
		return false
	}

	known := e.p.answers.Find(id)
	if known == nil || (id.Number > 0 && known.SessionNumber != id.Number) || known.Payload.ContentType != msg.ErasureContentType {
		return false
	}

	var r msg.ErasureReply
	if json.Unmarshal(known.Payload.Body, &r) != nil || !r.Removed || r.Index == known.Index {
		return false
	}

	r.Partition, r.Until = e.p.config.Partition, known.Time
	e.reply(known.Index, erasureReply(r))
	return true
}

// erasure loads the answers that a step reads.
func (n *needs) erasure(q request) {
	var step msg.ErasureStep
	_ = json.Unmarshal(q.Payload.Body, &step) // the step reports the error
	for _, name := range step.Answers {
		n.answer(answers.KeyOfName(name))
	}
	n.stopped(q.Target)
	n.identity(q.Request, erasureName, nil)
}

func erasureReply(r msg.ErasureReply) msg.Reply {
	body, _ := json.Marshal(r) // all its types have a JSON form
	return msg.Reply{Found: true, Payload: msg.Payload{ContentType: msg.ErasureContentType, Body: body}}
}

// erasingRecord returns a record about an instance whose deletions have to leave all files.
func (e erasure) erasingRecord(i *instance) *msg.Record {
	r := e.p.recordOf(i)
	r.Erases = true
	return r
}

// namesWorkflow reports whether a kind is a workflow, which may have no code.
func (e erasure) namesWorkflow(kind string) bool { return starters{e.p}.isWorkflow(kind) }

// stop terminates the run of a workflow, so that it starts no further child. Of an entity, it ends a batch of
// the inputs, so that none runs whose answer the next search erases.
func (e erasure) stop() {
	p := e.p
	reply := msg.ErasureReply{IsWorkflow: e.namesWorkflow(e.Target.Kind)}
	if !reply.IsWorkflow {
		if err := e.checkRemoval(); err != nil {
			e.refuse(err)
			return
		}

		i := p.instance(e.Target)
		reply.Found = i.hasData()
		reply.Receipts = i.owedReceipts()
		e.halt(i)
		reply.More = !e.endInputs(i)
		p.startNext(i)
		p.resumeLockRequest(i)
	} else if e.step.Child != nil && p.findInstance(e.Target).isUnrelatedTo(e.step.Child) {
		// The parent has not started this run, or older data leaves that in doubt. The erasure spares it.
		reply.Unrelated = true
	} else {
		i := p.instance(e.Target)
		reply.Found = i.hasData()
		reply.Receipts = i.owedReceipts()
		if i.workflow() == nil && e.step.Child != nil {
			r := e.erasingRecord(i)
			r.Workflow = e.tombstone(&msg.Workflow{Run: p.index + 1, StartedAt: p.now})
			p.commit(r)
		}

		e.halt(i)
		reply.Relation = i.relation()
		reply.Family = i.family()
		e.endInputs(i) // the signals would become dead letters
		if e.step.Children {
			reply.Started = e.children(i)
			reply.LacksJournal = i.lacksJournal()
		}
		p.startNext(i)
	}

	reply.Index, reply.Partition = p.index, p.config.Partition
	e.reply(p.index, erasureReply(reply))
}

// family returns the family that an instance, which may be nil, has kept at its erasure, or nil.
func (i *instance) family() *msg.Family {
	if i == nil {
		return nil
	}
	return i.workflow().Family()
}

// hasData reports whether an instance has a state, a run, or stored work.
func (i *instance) hasData() bool {
	o := i.owned
	if i.exists || o == nil {
		return i.exists
	}

	hasWork := o.inbox.Len()+o.tasks.Len()+o.reminders.Len() > 0
	return hasWork || (o.workflow != nil && !o.workflow.IsErased())
}

// halt abandons the handler that runs, and ends an open run or an initialiser.
func (e erasure) halt(i *instance) {
	p := e.p
	p.queueInbox(i)
	p.stopTurn(i)
	switch w := i.workflow(); {
	case w == nil || w.Status.Ended():
	case e.namesWorkflow(i.ref.Kind):
		p.stopRun(i, stop{status: msg.WorkflowTerminated, err: msg.ErasedError(i.ref), by: e.origin(), alone: e.step.Children}, nil)
	default:
		r := e.erasingRecord(i)
		r.Workflow = &msg.Workflow{}
		r.Changes = append(r.Changes, msg.Change{Kind: msg.ChangeClear, Field: msg.JournalField})
		p.commit(r)
		i.owned.previous = 0
	}
}

// endInputs erases the inputs of an instance at which nothing runs, and reports whether it has reached the last one.
// Requests for locks and events stay: they belong to other instances, too.
func (e erasure) endInputs(i *instance) (all bool) {
	p, room := e.p, erasureBatch
	p.queues.returnDeferred(i)
	for n := 0; room > 0 && i.live != nil && n < i.live.queue.Len(); {
		if lock.Visits((*i.live.queue.At(n)).message) {
			n++
			continue
		}
		p.eraseInput(p.queues.remove(i, n))
		room--
	}
	for _, a := range i.delayedMessages(room) {
		p.timers.Disarm(a.timer)
		a.timer = nil
		p.eraseInput(p.acceptedInput(a))
		room--
	}
	return room > 0
}

// delayedMessages returns the first messages of the inbox that are not queued, without events.
func (i *instance) delayedMessages(limit int) (list []*accepted) {
	if i.owned == nil {
		return nil
	}
	for a := range i.owned.inbox.All() {
		if len(list) == limit {
			break
		}
		if a.input == nil && !lock.Visits(a.message) {
			list = append(list, a)
		}
	}
	return list
}

// eraseInput consumes an input of an erased instance.
func (p *Partition) eraseInput(in *input) {
	r := p.recordOf(in.target)
	o := &msg.Outcome{Err: msg.ErasedError(in.target.ref)}
	r.Erases = !in.external // no file has a request from outside
	p.consumeInput(r, in, o)
	if in.message.Kind == msg.MessageReply { // its ReplyTo is the step of the instance
		p.commit(r)
		return
	}
	in.ran = p.earlierAnswer(in) == nil // so its key is remembered
	in.repeats = true                   // a source would keep a message that has failed
	p.commitAndReply(r, in, o)
}

// endTasks ends the activities of an instance, and reports whether it has reached the last one.
func (e erasure) endTasks(i *instance) (all bool) {
	if i.owned == nil || i.owned.tasks.Len() == 0 {
		return true
	}
	r := e.erasingRecord(i)
	for t := range i.owned.tasks.All() {
		r.TasksEnded = append(r.TasksEnded, t.Name())
		if len(r.TasksEnded) == erasureBatch {
			break
		}
	}
	e.p.commit(r)
	return i.owned.tasks.Len() == 0
}

// endTailCalls erases the answers of an entity's tail calls since its stop, and reports whether it has reached the last one.
// A result that arrived after the deletion would count as that of a new entity.
func (e erasure) endTailCalls() (all bool) {
	if e.namesWorkflow(e.Target.Kind) { // it has run no code since its stop
		return true
	}
	names := e.p.answers.PendingOf(e.Target, erasureBatch)
	e.forgetAnswers(names)
	return len(names) < erasureBatch
}

// endLetters discards a batch of the dead letters of an instance, unless its deletion can take them all, which it reports.
func (e erasure) endLetters(i *instance) bool {
	ids, all := e.p.deadLetters.To(i.ref)
	if !all {
		r := e.p.record(msg.RecordStep)
		r.Erases = true
		r.Discarded = ids
		e.p.commit(r)
	}
	return all
}

// remove ends a batch of the work of the target, and deletes the target if none is left.
func (e erasure) remove() {
	if err := e.checkRemoval(); err != nil {
		e.refuse(err)
		return
	}

	p, i := e.p, e.p.instance(e.Target)
	reply := msg.ErasureReply{Erasure: msg.Erasure{Found: i.hasData()}}

	e.halt(i)
	reply.More = !e.endInputs(i) || !e.endTasks(i) || !e.endTailCalls() || i.owesMessages() || !e.endLetters(i)
	if !reply.More {
		r := e.deletion(i)
		reply.Found = reply.Found || len(r.Discarded) > 0
		if reply.Found {
			p.stats.Erasures++
		}

		e.step.Result.Found = e.step.Result.Found || reply.Found
		reply = msg.ErasureReply{Erasure: e.step.Result, Removed: true, Index: p.index + 1, Partition: p.config.Partition}
		e.remember(r, reply)
		p.commit(r)
	}

	p.startNext(i)
	p.resumeLockRequest(i)
	e.reply(p.index, erasureReply(reply))
}

// checkRemoval returns an error if others depend on the present state of the target.
func (e erasure) checkRemoval() *msg.Error {
	if e.p.locks.PreparedAt(e.Target) != nil {
		return msg.Errorf(msg.CodeUnavailable, "an event is being applied to %s: try again", e.Target)
	}

	kind := msg.Kind{Name: e.Target.Kind}
	i := e.p.findInstance(e.Target)
	h := cmp.Or(msg.HiddenKindOf(kind.Name), new(msg.HiddenKind))
	switch served := e.p.kinds[kind.Name]; {
	case served.isRemoteOutbox():
		return msg.Errorf(msg.CodeConflict, "%s has requests for application %s: it deletes itself when those are answered", e.Target, served.Remote.Name)
	case !kind.Hidden() || h.Erasable == msg.ErasableAlways || i == nil:
	case h.Erasable != msg.ErasableIdle && i.hasData():
		return msg.Errorf(msg.CodeConflict, "the application of %s may hold a copy of its state: delete it there, and then erase it", e.Target.String()[1:])
	case i.live != nil && !i.live.idle(), i.owned != nil && i.owned.inbox.Len() > 0,
		slices.ContainsFunc(h.Waiters, func(name string) bool { return i.fieldNamed(name) != nil }):
		return msg.Errorf(msg.CodeUnavailable, "%s has commands in progress: try again when they have ended", e.Target.String()[1:])
	}
	return nil
}

// deletion returns the record that deletes the state or the runs of an instance, and its dead letters.
func (e erasure) deletion(i *instance) *msg.Record {
	r := e.erasingRecord(i)
	r.Changes = append(r.Changes, msg.Change{Kind: msg.ChangeDelete})
	r.Workflow = i.workflow()
	if r.Workflow != nil && !r.Workflow.IsErased() {
		r.Workflow = e.tombstone(r.Workflow)
	}
	r.Discarded, _ = e.p.deadLetters.To(i.ref) // all, after endLetters
	return r
}

// tombstone returns the header that refuses the starts of an erased id until its retention is over.
func (e erasure) tombstone(w *msg.Workflow) *msg.Workflow {
	left := &msg.Workflow{Run: w.Run, Status: msg.WorkflowTerminated, StartedAt: w.StartedAt, EndedAt: e.p.now, Err: msg.ErasedError(e.Target), Tombstone: true}
	left.SetLineage(msg.Lineage{Earlier: w.LineageOrZero().Earlier, TerminatedBy: e.origin(), Family: e.step.Family, Erased: true})
	return left
}

// findAnswers replies with a page of the recorded answers of the targets. The rows are read outside of the loop.
func (e erasure) findAnswers() {
	p := e.p
	search := e.p.answers.Search(e.step.Targets, e.step.After, e.p.now)
	if p.cache == nil {
		e.reply(p.index, erasureReply(search.Reply()))
		return
	}

	stored := p.cache.Snapshot()
	table := rows.Keys(p.config.Partition).Table(rows.TableAnswer)
	read := func() (err error) {
		defer rows.Catch(&err)
		return stored.Scan(table+string(e.step.After), rows.End(table), func(key, value []byte) bool {
			more, err := search.AddRow(key[rows.TableBytes:], value)
			rows.Must(err)
			return more
		})
	}

	e.reply(p.index, msg.Reply{Read: func() msg.Reply {
		if err := read(); err != nil {
			return msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "the stored state cannot be read: %v", err)}
		}
		return erasureReply(search.Reply())
	}})
}

// forgetAnswers replaces answers with the error. A result that arrives later finds no pending answer, and is dropped.
func (e erasure) forgetAnswers(names []msg.AnswerName) (found bool) {
	p, r := e.p, e.p.record(msg.RecordStep)
	for _, name := range names {
		p.answers.Erase(r, name)
	}
	r.Erases = true
	if !isEmpty(r) {
		p.commit(r)
	}

	for n := range r.Answers {
		a := &r.Answers[n]
		found = found || a.Target.Kind != ""
		p.replyWaiting(a.Invocation, r.Index, answers.ReplyOf(a))
	}
	return found
}

// end records the result of the erasure for its repeats, which then need no search.
func (e erasure) end() {
	r := e.p.record(msg.RecordStep)
	reply := msg.ErasureReply{Erasure: e.step.Result, Ended: true}
	e.remember(r, reply)
	if !isEmpty(r) {
		e.p.commit(r)
	}
	e.reply(e.p.index, erasureReply(reply))
}

// remember adds to a record the reply for later steps with the same identity, which must not erase a new entity with the key.
func (e erasure) remember(r *msg.Record, reply msg.ErasureReply) {
	a := answerOf(e.Invocation, erasureReply(reply).Payload, nil)
	a.Target = e.Target
	e.p.answers.Remember(r, a, e.identityOf(erasureName))
}
