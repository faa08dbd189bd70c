package engine

import (
	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file prefetches the rows of a command, so that its step does not wait for the store.

// needs loads the rows that a command will read and that memory lacks. A row that it leaves out costs a
// blocking read, and changes no result.
type needs struct {
	p     *Partition
	loads []*Load
	page  *rows.Page // that the command lists; it is not loaded yet
}

// mayMiss reports whether a command may need a load.
func (n *needs) mayMiss(c *msg.Command) bool {
	hasAll := n.p.cache.whole && n.p.answers.IsWhole() && !n.p.deadLetters.IsSpilled()
	return !hasAll || readsOpenIndex(c) || (c.Kind == msg.CommandOutcome && len(c.Outcome.Changes)+len(c.Outcome.Rows) > 0)
}

func (n *needs) of(c *msg.Command) {
	switch c.Kind {
	case msg.CommandRequest:
		q := request{Request: c.Request, p: n.p}
		if c.Shed && !n.p.kinds[q.Target.Kind].isWorkflow() { // neither a repeat nor a refusal reads the entity
			n.identity(q.Request, q.Handler, q.handler())
			return
		}
		n.request(q)
	case msg.CommandDeliver:
		n.message(c.Message)
	case msg.CommandOutcome:
		if entry := n.p.runs.get(c.Outcome.Run); entry != nil && c.Outcome.Fault == "" {
			n.outcome(entry, c.Outcome)
		}
	case msg.CommandHeartbeat:
		if isAboutKeptAttempt(c.Task) {
			n.instance(c.Task.Target)
		}
	case msg.CommandProbe:
		n.instance(probedRef(c.Probe))
	default:
	}
}

func (n *needs) request(q request) {
	if n.p.deadLetters.IsSpilled() {
		n.deadLetters(q)
	}
	n.page = q.listedPage()
	if n.page != nil {
		return
	}
	if q.Operation == msg.OperationResult {
		n.answer(answers.InvocationKey(q.Invocation))
		return
	}
	if q.Operation == msg.OperationAwait {
		n.starts(q)
		return
	}

	if q.Operation != msg.OperationList {
		n.instance(q.Target)
	}
	if q.Operation == msg.OperationErase {
		n.erasure(q)
		return
	}

	if q.Operation == msg.OperationTerminate || q.Operation == msg.OperationCancel || q.OnConflict == msg.ConflictReplace {
		n.stopped(q.Target)
		if key := q.Marks.Remote().StartKey; key != "" {
			n.answer(answers.KeyOf(identityOfStart(q.Target, key)))
		}
	}
	if q.Operation == msg.OperationRestart { // the callers wait for the new run
		n.openRequests(n.fetchedRun(q.Target))
	}

	if q.Operation == msg.OperationResolve {
		n.identity(q.Request, q.promiseName(), nil)
	} else {
		n.identity(q.Request, q.Handler, q.handler())
	}
}

// starts loads the answers of the starts in an await, and then the runs of those that are not pending.
func (n *needs) starts(q request) {
	for _, named := range q.Starts {
		run := msg.Ref{Kind: q.Target.Kind, Key: named.ID}
		key := answers.KeyOf(identityOfStart(run, named.Key))
		if n.p.answers.Lacks(key) {
			n.answer(key)
			if _, _, isLoaded := n.p.holding.Fetched(n.p.cache.keys.Answer(key)); !isLoaded {
				continue
			}
		}
		if known := n.p.answers.Lookup(key); known == nil || !known.Pending() {
			n.instance(run)
		}
	}
}

// deadLetters loads the dead letters that a request reads from the store.
func (n *needs) deadLetters(q request) {
	letters := &n.p.deadLetters
	switch q.Operation {
	case msg.OperationRedeliver, msg.OperationDiscard:
		if key := letters.RowOf(q.Invocation); key != "" {
			n.row(key, rows.ReadRow)
		}
	case msg.OperationDeadLetters:
		n.row(letters.ReadAhead(q.After, q.Limit))
	case msg.OperationErase:
		n.row(letters.ReadAheadTo(q.Target))
	case msg.OperationSurvey:
		switch s := (&scan.Scan{Sum: scan.Sum{Survey: q.Surveyed()}}); {
		case !s.WantsDeadLetters():
		case s.Name != "":
			n.row(letters.ReadAhead(s.Name, 1))
		default:
			n.row(letters.ReadAhead(s.From.Key, 0))
		}
	default:
	}
}

func (n *needs) message(m *msg.Message) {
	switch {
	case n.p.HasConsumed(m.ID):
	case m.Kind == msg.MessageReply && !m.ReplyTo.Workflow():
		n.answer(answers.InvocationKey(m.ReplyTo.Invocation))
	default:
		n.instance(m.Target)
		n.visited(m)
		n.key(m)
		if m.Kind == msg.MessageCancel || (m.Kind == msg.MessagePermit && m.Handler == msg.PermitRefuse) {
			n.stopped(m.Target)
		}
	}
}

// visited loads the instances of this partition that a lock request or an event visits.
func (n *needs) visited(m *msg.Message) {
	for _, key := range m.Keys {
		if n.p.partitionOf(key.Ref, "") == n.p.config.Partition {
			n.instance(key.Ref)
		}
	}
}

// key loads the answer to a message with an idempotency key.
func (n *needs) key(m *msg.Message) {
	if m.Identity.IdempotencyKey != "" && m.Sender.Kind != "" {
		q := request{Request: &msg.Request{Target: m.Target, Handler: m.Handler, Identity: m.Identity}, p: n.p}
		n.identity(q.Request, m.Handler, q.handler())
	}
}

// identity loads the answers to a request under the names of its handler, which may be nil.
func (n *needs) identity(r *msg.Request, name string, h *handler) {
	if n.p.answers.IsWhole() {
		return
	}
	if h != nil && r.Identity.IdempotencyKey != "" {
		name = h.Name
		for _, alias := range h.Aliases {
			n.identity(r, alias, nil)
		}
	}
	if id := answers.IdentityOf(r, name); id != (answers.Identity{}) {
		n.answer(answers.KeyOf(id))
	} else if r.Operation == msg.OperationSubmit || r.Operation == msg.OperationRaise {
		n.answer(answers.InvocationKey(r.Invocation))
	}
}

func (n *needs) outcome(entry *run, o *msg.Outcome) {
	i := entry.target
	n.p.cache.learn(i, entry.fields)
	n.entries(i, o.Changes)
	n.entries(i, o.Rows)
	if entry.input != nil {
		n.visited(entry.input.message)
	}

	// The rest loads answers. Each one that memory lacks would be a blocking read on the partition's loop.
	if n.p.answers.IsWhole() {
		return
	}
	for r := range o.Replies {
		n.caller(new(addresses{n.p}.present(o.Replies[r].To)))
	}
	if entry.group == nil {
		n.input(entry.input)
		return
	}

	for _, in := range entry.group.inputs {
		n.input(in)
	}
	if !o.Ended {
		return
	}

	n.ending(i)
	if entry.group.isCancelling() {
		n.delayedSignals(i)
	}
	if queries := entry.group.turn.Queries; queries != nil {
		for place := range min(len(*queries), i.live.queue.Len()) {
			n.input(*i.live.queue.At(place))
		}
	}
}

// entries loads the entries that changes replace.
func (n *needs) entries(i *instance, changes []msg.Change) {
	for c := range changes {
		if change := &changes[c]; change.Kind == msg.ChangePut || change.Kind == msg.ChangeRemove {
			if f := i.fieldNamed(change.Field); f.Lacks(change.Key) {
				n.row(f.Rows.Prefix+change.Key, rows.ReadRow)
			}
		}
	}
}

// ending loads the answers that the end of a run completes: those of its callers, and of its open requests.
func (n *needs) ending(i *instance) {
	w := i.workflow()
	for c := range w.Callers {
		n.caller(&w.Callers[c])
	}
	n.openRequests(i)
}

// openRequests loads the answers of the requests that a run has got. The instance may be nil.
func (n *needs) openRequests(i *instance) {
	if i == nil || !i.runsFunction() {
		return
	}
	for _, id := range i.storedRequests() {
		n.answer(answers.InvocationKey(id))
	}
}

// stopped loads the answers of a run that a command may end without a turn. Their keys are in the rows of the run.
func (n *needs) stopped(ref msg.Ref) {
	if i := n.fetchedRun(ref); i != nil && i.workflow() != nil {
		n.ending(i)
		n.delayedSignals(i)
	}
}

// delayedSignals loads the answers of the submitted signals that end with a run that is called off.
func (n *needs) delayedSignals(i *instance) {
	for _, a := range i.delayedSignals() {
		if a.message.ID.Number == 0 {
			n.answer(answers.InvocationKey(a.message.Invocation))
		}
	}
}

// fetchedRun returns the instance whose answers a command may need. It is nil until its row is loaded, and if no answer needs a load.
func (n *needs) fetchedRun(ref msg.Ref) *instance {
	if n.p.answers.IsWhole() {
		return nil
	}
	i := n.p.instances.get(ref)
	if i == nil {
		if value, found, _ := n.p.holding.Fetched(n.p.cache.keys.Of(rows.TableInstance, ref)); found {
			i = n.p.cache.install(value)
		}
	}
	return i
}

func (n *needs) input(in *input) {
	switch {
	case in.flight.Identity != answers.Identity{}:
		n.answer(answers.KeyOf(in.flight.Identity))
	case in.mayBeSubmitted():
		n.answer(answers.InvocationKey(in.message.Invocation))
	default:
		n.key(in.message)
	}
}

func (n *needs) caller(to *msg.ReplyTo) {
	if !to.IsZero() && n.p.isHere(to) {
		n.answer(answers.InvocationKey(to.Invocation))
	}
}

func (n *needs) instance(ref msg.Ref) {
	if c := n.p.cache; ref.Kind != "" && !c.whole && n.p.instances.get(ref) == nil {
		n.row(c.keys.Of(rows.TableInstance, ref), rows.ReadInstance)
	}
}

func (n *needs) answer(k answers.Key) {
	if n.p.answers.Lacks(k) {
		n.row(n.p.cache.keys.Answer(k), rows.ReadRow)
	}
}

func (n *needs) row(key string, read rows.Read) {
	l, isNew := n.p.holding.Fetch(n.p.cache.Source, key, read)
	if isNew {
		n.p.cache.beginLoad(l)
	}
	n.loads = append(n.loads, l)
}

// ReadAhead reads the rows that the fold of a record will need, so that the store has them at hand. Any goroutine
// may call it. The fold reports errors.
func ReadAhead(source rows.Reader, r *msg.Record) {
	source = rows.Skim(source) // Many records of one run are read ahead at the same time.
	k := rows.Keys(r.Partition)
	if r.Instance.Kind != "" {
		_, _, _ = rows.ReadInstance(source, k.Of(rows.TableInstance, r.Instance))
	}
	if r.Accepted != nil && r.Accepted.Target != r.Instance {
		_, _, _ = rows.ReadInstance(source, k.Of(rows.TableInstance, r.Accepted.Target))
	}
	for n := range r.Changes {
		if c := &r.Changes[n]; c.Kind == msg.ChangePut || c.Kind == msg.ChangeRemove {
			_, _, _ = source.Get(k.Field(r.Instance, c.Field) + c.Key)
		}
	}
	for n := range r.Answers {
		_, _, _ = source.Get(k.Answer(answers.KeyOfDisplaced(&r.Answers[n])))
	}
}
