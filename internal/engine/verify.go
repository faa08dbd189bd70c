package engine

import (
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// verifyEvery sets how often verifySome checks: after one record for each verifyEvery
// instances and answers, so that a check costs each step the same small part.
const verifyEvery = 4

// verifySome calls verify after some of the steps.
func (p *Partition) verifySome() {
	if p.index-p.verified > msg.Index(len(p.instances.byRef)+p.answers.Ended.Len+64)/verifyEvery {
		p.verified = p.index
		p.verify()
	}
}

// verify checks the invariants of the whole partition, and ends the process if one is
// broken. It is for tests and the build tag "invariants".
func (p *Partition) verify() {
	p.channels.Check(p.agingMessages())
	p.answers.Check(p.index)
	p.attempts.Check()
	v := verifier{p: p}
	v.verifyInstances()
	v.verifyRuns()
}

// verifier counts what the instances of a partition hold, and compares the sums with the
// counters of the partition.
type verifier struct {
	p                                                    *Partition
	inbox, queued, aside, parked                         int
	entities, workflows, tasks, tickets, requests, locks int
}

func (v *verifier) verifyInstances() {
	p := v.p
	for in := range p.aging.All() {
		invariant.Check(!in.consumed && in.inbox == 0, "an input of %s ages that is settled or accepted", in.message.Target)
	}
	p.instances.order.Scan(func(i *instance) bool {
		v.verifyState(i)
		v.verifyLive(i)
		return true
	})
	count := len(p.instances.byRef)
	invariant.Check(p.instances.order.Len() == count, "%d instances are in the order, %d in the map", p.instances.order.Len(), count)
	invariant.Check(v.queued == p.queues.waiting, "%d inputs are queued, %d counted", v.queued, p.queues.waiting)
	invariant.Check(v.aside == p.queues.aside, "%d inputs wait aside, %d counted", v.aside, p.queues.aside)
	invariant.Check(v.parked == p.parked.Len(), "%d instances are parked, %d listed", v.parked, p.parked.Len())
	p.locks.Check(v.requests, v.locks)
	if p.cache != nil {
		p.cache.check()
	}
	if !p.cache.isWhole() {
		return // Dump shows the totals
	}
	invariant.Check(v.inbox == p.inboxes.bytes, "inboxes hold %d bytes and count %d", v.inbox, p.inboxes.bytes)
	invariant.Check(v.workflows == p.stats.Workflows && v.tasks == p.stats.Tasks, "%d workflows run with %d tasks, %d and %d are counted",
		v.workflows, v.tasks, p.stats.Workflows, p.stats.Tasks)
	invariant.Check(v.tickets == p.stats.Tickets, "%d tickets exist, %d counted", v.tickets, p.stats.Tickets)
	invariant.Check(v.entities == p.stats.Entities, "%d entities exist, %d counted", v.entities, p.stats.Entities)
}

// verifyState checks and counts the durable part of an instance.
func (v *verifier) verifyState(i *instance) {
	p := v.p
	invariant.Check(p.instances.byRef[i.ref] == i, "%s is in the order and not in the map", i.ref)
	invariant.Check(i.index <= p.index && i.version <= i.index && i.rootIndex <= i.version, "%s has index %d, version %d, root %d of %d",
		i.ref, i.index, i.version, i.rootIndex, p.index)
	invariant.Check(i.exists || len(i.fields) == 0 || i.workflow() != nil, "%s does not exist and has fields", i.ref)
	for _, f := range i.fields {
		invariant.Check(f.Len() > 0, "field %s of %s is empty", f.Name, i.ref)
	}
	if i.exists {
		v.entities++
	}
	v.locks += p.locks.CountAt(i.ref)
	if i.owned == nil {
		return
	}
	for a := range i.owned.inbox.All() {
		v.inbox += a.message.Size()
	}
	v.tasks += i.owned.tasks.Len()
	v.verifyTickets(i)
	if w := i.owned.workflow; w != nil {
		if !w.Status.Ended() {
			v.workflows++
		}
		verifyWorkflow(i, w)
	}
}

// verifyWorkflow checks that the tasks and callers of a workflow belong to its run, and
// that an ended run has no tasks. A sent activity belongs to no run.
func verifyWorkflow(i *instance, w *msg.Workflow) {
	begins := len(w.Begin) == 0 || (w.Status == msg.WorkflowTerminated || w.Due > 0 || w.Queued) && (len(w.Begin) == 1 && i.entries() == 0 || w.Begin[len(w.Begin)-1].Kind == msg.DeliveryRestart ||
		w.Begin[0].Kind == msg.DeliveryAccept)
	invariant.Check(!w.Status.Ended() || (len(w.Callers) == 0 || w.Status != msg.WorkflowTerminated) && begins,
		"%s is %s and has %d callers and %d first deliveries", i.ref, w.Status, len(w.Callers), len(w.Begin))
	for t := range i.owned.tasks.All() {
		invariant.Check(!endsWithRun(&t.Task) || t.Run == w.Run && !w.Status.Ended(),
			"%s has a task of run %d, and run %d is %s", i.ref, t.Run, w.Run, w.Status)
		invariant.Check(t.running || t.timer != nil || t.wanted() != nil || i.live != nil, "activity %s of %s neither runs nor is due", t.Activity, i.ref)
	}
}

// verifyLive checks and counts the volatile part of an instance. If an input waits there,
// something has to start it.
func (v *verifier) verifyLive(i *instance) {
	p, l := v.p, i.live
	if l == nil {
		invariant.Check(i.index > 0, "%s is in no record and nothing waits there", i.ref)
		return
	}
	invariant.Check(!l.idle() || l.faults > 0 && i.index > 0, "%s is idle and keeps its queue", i.ref)
	if r := l.running; r != nil {
		invariant.Check(p.runs.get(r.id) == r && r.target == i && (r.input != nil || r.group != nil), "run %d of %s is not known", r.id, i.ref)
	}
	invariant.Check(l.queue.Len() == 0 || l.running != nil || l.parked != nil || p.timers.Len() > 0 || v.waitsForOthers(i),
		"%d inputs wait at %s and nothing will start them", l.queue.Len(), i.ref)
	invariant.Check(l.culprit == nil || l.queue.Len() > 0 && *l.queue.At(0) == l.culprit, "%s is parked on an input that is not its first", i.ref)
	for n := range l.queue.Len() {
		in := *l.queue.At(n)
		invariant.Check(!in.consumed && in.target == i, "a settled input waits at %s", i.ref)
		if in.message.Kind == msg.MessageLockRequest {
			v.requests++
		}
	}
	for _, in := range l.aside {
		invariant.Check(!in.consumed && in.target == i && !in.aging.Listed(), "an input that waits aside at %s is settled or ages", i.ref)
		invariant.Check(in.inbox > 0 || in.external || in.message.Kind == msg.MessageTimer, "an input waits aside at %s and is not durable", i.ref)
	}
	v.queued += l.queue.Len()
	v.aside += len(l.aside)
	if l.parked != nil {
		v.parked++
	}
}

// waitsForOthers reports whether the queue of an instance waits for a lock, an event or a
// handler of another instance; or for a workflow that has not begun, is paused, stops, or creates
// an entity.
func (v *verifier) waitsForOthers(i *instance) bool {
	if w := i.workflow(); i.isWorkflow() && (w == nil || w.Paused || v.p.quiescence.holds(i) || w.Queued || w.Cancelling || i.initialising()) {
		return true
	}
	p, f, first := v.p, v.p.fenceOf(i), *i.live.queue.At(0)
	return p.locks.IsHeld(i.ref) || f.request != nil || first.message.Kind == msg.MessageLockRequest && p.isBusy(f.key, i)
}

// verifyRuns checks the runs, and that each request in flight waits or runs.
func (v *verifier) verifyRuns() {
	p, backlog, count := v.p, 0, 0
	for id, r := range p.runs.all() {
		if count++; r.backlog {
			backlog++
		}
		invariant.Check(p.instances.byRef[r.target.ref] == r.target, "run %d is of an instance of %s that was removed", id, r.target.ref)
		invariant.Check(r.id == id && r.target.live != nil && r.target.live.running == r, "run %d of %s is not the one of its instance", r.id, r.target.ref)
	}
	invariant.Check(count == p.runs.len(), "%d runs are counted as %d", count, p.runs.len())
	invariant.Check(backlog == p.runs.backlog, "%d runs of the backlog are counted as %d", backlog, p.runs.backlog)
	flights, _, _ := p.answers.Callers()
	invariant.Check(flights <= v.queued+v.aside+count, "%d requests are in flight, %d wait and %d run", flights, v.queued+v.aside, count)
}
