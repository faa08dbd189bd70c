package engine

import (
	"math"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/deadlock"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file brings queues into the search for deadlocks: a run waits for a line, the line for permits, and a permit
// for its run. Runs that wait in a queue may be millions, and outside of memory, so they report no place. Instead a
// queue begins searches at its permits while it is full, and a search asks for the places that it lacks.
// See docs/design/deadlocks.md#permits-and-sent-work.

// queueWatch is the state of the searches that one queue begins.
type queueWatch struct {
	timer  *timer
	pause  msg.Time // before the next page of permits
	cursor string   // of that page
	again  bool     // since the first page, a line was full or the queue has changed
}

// watchQueues watches the queues of workflows after a start.
func (d *deadlocks) watchQueues() {
	for n := range d.p.config.Kinds {
		ref := msg.Ref{Kind: msg.QueueKind, Key: d.p.config.Kinds[n].Queue}
		d.hasQueues = d.hasQueues || ref.Key != ""
		if ref.Key != "" && d.p.partitionOf(ref, "") == d.p.config.Partition {
			d.watchQueue(ref)
		}
	}
}

// watchQueue looks at a queue soon, because it has changed.
func (d *deadlocks) watchQueue(ref msg.Ref) {
	if msg.IsRemoteQueue(ref.Key) { // Its holders wait for nothing in this application.
		return
	}
	w := d.queues[ref]
	if w == nil {
		if d.queues == nil {
			d.queues = map[msg.Ref]*queueWatch{}
		}
		w = new(queueWatch)
		d.queues[ref] = w
	}
	w.again = true
	if w.pause != waitPatience {
		d.lookAfter(ref, w, waitPatience)
	}
}

// lookAfter reads a page of the permits of a queue after a pause, and again at growing intervals. So a lost read
// ends no watch.
func (d *deadlocks) lookAfter(ref msg.Ref, w *queueWatch, pause msg.Time) {
	d.p.timers.Disarm(w.timer)
	w.pause = pause
	w.timer = d.p.timers.Arm(d.p.now+pause, func(*Partition) {
		w.timer = nil
		w.again = w.again && w.cursor != ""
		d.lookAfter(ref, w, min(2*pause, waitPauseMax))
		d.sendProbe(&msg.Probe{To: d.p.config.Partition, At: msg.Party{Ref: ref, Line: msg.LineTotal}}) // which loads the queue
	})
}

// lookAtQueue reads the next page of the permits of a queue that is watched.
func (d *deadlocks) lookAtQueue(ref msg.Ref) {
	if w := d.queues[ref]; w != nil {
		d.readQueue(ref, &msg.Blockers{Cursor: w.cursor}, nil)
	}
}

// queueRead is the waiter of a read of msg.QueueBlockers. Its outcome comes back to the partition.
type queueRead struct {
	queue   msg.Ref
	search  *msg.Search // that needs the wait of a line or an invocation; nil: the read is that of a watch
	entries int         // in the journal of an invocation
}

// Answer implements msg.Waiter. It only gets the error of a read that is lost.
func (*queueRead) Answer(msg.Reply) {}

// readQueue requests a read of a queue, which only the program can decode.
func (d *deadlocks) readQueue(ref msg.Ref, input *msg.Blockers, s *msg.Search) {
	p, own := d.p, &queueRead{queue: ref, search: s}
	q := request{Request: &msg.Request{Target: ref, Handler: msg.QueueBlockers, Payload: input.Payload()}, p: p, waiter: own}
	i := p.findInstance(ref)
	if i == nil || q.handler() == nil {
		d.endQueueRead(own, &msg.Reply{})
		return
	}
	turn := q.beginRead(i, q.handler(), nil)
	turn.Direct = false
	p.out.run(turn)
}

// endQueueRead continues a search with the wait of a line, or begins searches at a page of permits.
func (d *deadlocks) endQueueRead(own *queueRead, reply *msg.Reply) {
	b, err := msg.DecodeBlockers(reply.Payload.Body)
	if reply.Err != nil || err != nil {
		return
	}

	if s := own.search; s != nil {
		party, _ := deadlock.NextParty(s)
		wait := msg.Wait{Party: party, For: b.Parties, Sent: true}
		if party.Line == "" {
			wait = d.waitOfInvocation(party, own.entries, &b)
		}
		if deadlock.AddWait(s, wait) {
			d.sendProbe(&msg.Probe{To: d.p.config.Partition, Search: s})
		}
		return
	}

	w := d.queues[own.queue]
	if w == nil {
		return
	}
	w.cursor = b.Cursor
	w.again = w.again || len(b.Parties) > 0
	switch {
	case w.cursor != "":
		d.lookAfter(own.queue, w, waitPatience)
	case !w.again:
		d.p.timers.Disarm(w.timer)
		delete(d.queues, own.queue)
	}

	for _, permit := range b.Parties {
		d.sendProbe(&msg.Probe{To: d.p.partitionOf(permit.Ref, ""), Search: deadlock.SearchFrom(permit)})
	}
}

// probedRef returns the instance that a probe looks at first, or a zero Ref.
func probedRef(b *msg.Probe) msg.Ref {
	switch {
	case b.Search != nil:
		next, _ := deadlock.NextParty(b.Search)
		return next.Ref
	case b.Finish || b.Victim.Attempt > 0:
		return b.Victim.Ref
	case b.Asks > 0 || (b.Waiter.IsZero() && b.Event.IsZero()):
		return b.At.Ref
	}
	return b.Waiter.Target
}

// awaitedLine returns the line for which a queued run waits. It returns none while the queue may refuse the run,
// and if a deadline ends the wait.
func (i *instance) awaitedLine() []msg.Party {
	t := i.runTicket()
	if t == nil || t.Unconfirmed || i.workflow().Deadline > 0 || invariant.Mutated(invariant.IgnorePermitWaits) {
		return nil
	}
	return i.lineOf(t)
}

func (i *instance) lineOf(t *ticket) []msg.Party {
	line := msg.LineOf(t.Key)
	if t.isOfCallee() {
		line = line.OfCallees()
	}
	return []msg.Party{{Ref: msg.Ref{Namespace: i.ref.Namespace, Kind: msg.QueueKind, Key: t.Queue}, Line: line}}
}

// waitOfPermit returns the run or attempt that has a permit. There is none while the grant or the release is on its way.
func (i *instance) waitOfPermit(permit msg.Party) msg.Wait {
	wait := msg.Wait{Party: permit}
	if t := i.ticket(permit.Task).holder(); t != nil {
		wait.For = []msg.Party{i.attemptOf(t)}
	}
	for _, t := range i.runTickets() {
		if t != nil && t.Granted && t.Name.Run == permit.Permit && permit.Task.Run == 0 {
			wait.For = []msg.Party{{Ref: i.ref, Run: i.workflow().Run}}
			wait.Offered = i.offers(t)
		}
	}
	if w := i.workflow(); w != nil && permit.Permit == msg.PermitOfKey {
		wait.For = []msg.Party{{Ref: i.ref, Run: w.Run}}
	}
	return wait
}

const (
	// placeAge is the age from which a search asks for a place again: a tail call may have moved it.
	placeAge = msg.Time(30 * time.Second)
	// askPausePerEntry keeps the decoding of a long journal at about a thousandth of the time.
	askPausePerEntry = msg.Time(time.Millisecond)
)

// askPlaces asks the workflows for whose ends a run waits to report their places, unless those are recent. Each
// report begins another search. Inputs of entities report by themselves.
func (d *deadlocks) askPlaces(i *instance, steps []msg.StepNumber) {
	p, w := d.p, i.workflow()
	missing := map[msg.StepNumber]bool{}
	for _, step := range steps {
		if !d.places.IsRecent(deadlock.Thing{Run: i.holder(w), Step: step}, p.now, placeAge) {
			missing[step] = true
		}
	}

	asked := askedPlaces(i)
	if len(missing) == 0 || d.places.IsRecent(asked, p.now, waitPatience/2+msg.Time(i.entries())*askPausePerEntry) {
		return
	}
	d.places.Put(asked, msg.Party{}, p.now)

	ask := func(step msg.StepNumber, target msg.Ref) {
		if k := p.kinds[target.Kind]; k.isWorkflow() || (k == nil && target.Kind != "") { // a retired one may be a workflow
			d.sendProbe(&msg.Probe{To: p.partitionOf(target, ""), Asks: hopsMax, At: msg.Party{Ref: target},
				Waiter: msg.ReplyTo{Origin: p.config.Partition, Target: i.ref, Run: w.Run, Step: step}})
		}
	}
	if w.HandedOver() {
		ask(0, w.Next)
		return
	}

	var entry msg.Entry
	number := msg.StepNumber(0)
	for _, item := range i.journal() {
		if entry.Decode(item) != nil {
			return // of a newer version
		}
		for n := range entry.Steps {
			number++
			if missing[number] {
				target, _ := entry.Steps[n].Addressee()
				ask(number, target)
			}
		}
	}
}

// askedPlaces returns the thing whose report has the time at which a run has last asked for places.
func askedPlaces(i *instance) deadlock.Thing {
	return deadlock.Thing{Run: i.holder(i.workflow()), Step: math.MaxUint64}
}

// answerAsk reports the place of a run to a step that waits for it, or passes the question on to its tail call.
func (d *deadlocks) answerAsk(b *msg.Probe) {
	i := d.p.findInstance(b.At.Ref)
	if i == nil || i.workflow() == nil {
		return
	}
	w := i.workflow()
	for _, to := range w.Callers {
		if repliesTo(&to, msg.Holder{Workflow: b.Waiter.Target, Run: b.Waiter.Run}, b.Waiter.Step) {
			d.sendProbe(&msg.Probe{To: b.Waiter.Origin, Waiter: b.Waiter, At: msg.Party{Ref: i.ref, Run: w.Run}})
			return
		}
	}
	if w.HandedOver() && b.Asks > 1 {
		d.sendProbe(&msg.Probe{To: d.p.partitionOf(w.Next, ""), Asks: b.Asks - 1, At: msg.Party{Ref: w.Next}, Waiter: b.Waiter})
	}
}

// isOnlyAwaited reports whether a run waits in its queue for one caller alone, and has no past.
func (i *instance) isOnlyAwaited() bool {
	w := i.workflow()
	return w.AwaitsPermit() && i.runTicket() != nil && len(w.Callers) == 1 && !w.Sent && w.LineageOrZero().Earlier == 0 && i.entries() == 0
}

// withdrawRun refuses such a run, as a full queue does. Otherwise it would begin after its caller has got the error.
func (d *deadlocks) withdrawRun(i *instance, err *msg.Error) {
	p := d.p
	p.stats.Deadlocks++
	p.queueInbox(i)
	permits{p, i}.refuseRun(err, func(r *msg.Record) { p.tickets.writeRelease(r, i.runTicket()) })
	p.startNext(i)
}

// The rest of this file brings the invocations of services into the searches that queues begin. The journal of an invocation does
// not name the steps that it awaits, so a search gets them by a read of the program. One that waits for the key of an
// object waits for a line of that object, and the line for msg.PermitOfKey. See docs/design/service-limits.md#limits-are-queues.

// invocationEntriesMax bounds the journal that such a read folds, in some milliseconds.
const invocationEntriesMax = 2000

// isSuspended reports whether an instance is an invocation that only a result can continue. It may be nil.
func (i *instance) isSuspended() bool {
	if i == nil || !i.kind.isForeign() || i.workflow() == nil {
		return false
	}
	w := i.workflow()
	waits := w.Status == msg.WorkflowRunning && !w.Paused && !w.Queued && len(w.Begin) == 0
	return waits && i.owned.tasks.Len() == 0 && !i.owned.asleep && (i.live == nil || i.live.idle())
}

// followsInvocations reports whether a search has begun at a permit, or continues one that has. Other searches end at
// an invocation, so services pay for none without a full queue.
func followsInvocations(s *msg.Search, kinds map[string]*kind) bool {
	return len(s.Waits) == 0 || s.Waits[0].Party.Permit > 0 || kinds[s.Waits[0].Party.Ref.Kind].isForeign()
}

// readInvocation requests the wait of a party if it is a suspended invocation, and reports whether it is.
func (d *deadlocks) readInvocation(party msg.Party, s *msg.Search) bool {
	p := d.p
	if party.Run == 0 || !p.kinds[party.Ref.Kind].isForeign() || !followsInvocations(s, p.kinds) {
		return false
	}
	i := p.findInstance(party.Ref)
	if !i.isSuspended() || i.workflow().Run != party.Run || i.entries() > invocationEntriesMax {
		return false
	}

	own := &queueRead{queue: party.Ref, search: s, entries: i.entries()}
	q := request{Request: &msg.Request{Target: party.Ref}, p: p, waiter: own}
	turn := q.beginRead(i, nil, nil)
	turn.Message.Handler = msg.QueueBlockers
	turn.Workflow = i.workflow()
	turn.Direct = false
	p.out.run(turn)
	return true
}

// waitOfInvocation returns the wait that a read has found, unless the invocation has changed since.
func (d *deadlocks) waitOfInvocation(party msg.Party, entries int, b *msg.Blockers) msg.Wait {
	i := d.p.instances.get(party.Ref)
	if !i.isSuspended() || i.workflow().Run != party.Run || i.entries() != entries {
		return msg.Wait{Party: party}
	}
	w := i.workflow()
	wait := msg.Wait{Party: party, For: b.Parties, Began: w.StartedAt, Stamp: uint64(entries)}
	d.askPlaces(i, b.Steps)
	for _, step := range b.Steps {
		at, known := d.places.At(deadlock.Thing{Run: i.holder(w), Step: step})
		if !known {
			return msg.Wait{Party: party}
		}
		wait.For = append(wait.For, at)
	}
	return wait
}

// continueAtInvocation begins a search at an invocation that has got a place for which a search has just asked.
func (d *deadlocks) continueAtInvocation(i *instance) {
	w := i.workflow()
	if i.isSuspended() && d.places.IsRecent(askedPlaces(i), d.p.now, waitPatience) {
		d.continueSearch(deadlock.SearchFrom(msg.Party{Ref: i.ref, Run: w.Run}), i.ref)
	}
}
