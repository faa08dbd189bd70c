package engine

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/deadlock"
	"github.com/holdfast-io/holdfast/internal/engine/lock"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// deadlocks finds runs of workflows that wait for each other, and gives one of them an
// error.
//
// An input that has waited for a second reports its place to the run that waits for its
// reply. When a run knows the places of all steps that it awaits, it begins a search. The
// search goes from partition to partition and collects which party waits for which others.
// Package deadlock evaluates it. A full queue begins searches, too: see deadlock_queue.go. So does
// an activity whose function waits: see deadlock_attempt.go.
//
// Invariants:
//
//  1. A search stops nothing and records nothing. Only the end of a deadlock is recorded.
//  2. Messages of a search may be lost. Inputs that still wait report their place again.
type deadlocks struct {
	p      *Partition
	places deadlock.Places
	queues map[msg.Ref]*queueWatch

	hasQueues bool // a workflow of the program is in a queue
}

const (
	// waitPatience is how long an input waits before it reports its place.
	waitPatience = msg.Time(time.Second)
	// waitPauseMax bounds the pause between two reports, which doubles each time.
	waitPauseMax = msg.Time(time.Minute)
	// searchBatch bounds the waits that one step adds to a search.
	searchBatch = 64
)

// stepProbe processes a message of a search.
func (p *Partition) stepProbe(c *msg.Command) {
	d := &p.deadlocks
	switch b := c.Probe; {
	case b.Search != nil:
		d.continueSearch(b.Search, probedRef(b))
	case b.At.Line != "":
		d.lookAtQueue(b.At.Ref)
	case b.Asks > 0:
		d.answerAsk(b)
	case b.Finish:
		d.failFinish(b)
	case b.Victim.Attempt > 0:
		d.refuseCalls(b)
	case b.Victim.Run > 0:
		d.refuseWait(b.Victim, b.At)
	case !b.Waiter.IsZero():
		d.noteOutcome(b)
	case !b.Event.IsZero():
		d.places.Put(deadlock.Thing{Event: b.Event}, b.At, p.now)
	default:
		d.endEventWait(b.At)
	}
}

// sendProbe sends a message of a search to a partition.
func (d *deadlocks) sendProbe(b *msg.Probe) {
	d.p.out.probe(b)
}

// watchInput reports the place of an input again and again while the input waits in a
// queue.
func (d *deadlocks) watchInput(in *input) {
	p, m := d.p, in.message
	if in.watch != nil || !m.ReplyTo.Workflow() && m.Kind != msg.MessageEventPrepare {
		return
	}
	pause := min(max(p.now-in.arrived, waitPatience), waitPauseMax)
	in.watch = p.timers.Arm(p.now+pause, func(p *Partition) {
		in.watch = nil
		if !in.queued {
			return
		}
		if o := p.obstacleOf(in); !o.isNone() {
			d.reportPlace(in)
		}
		d.watchInput(in)
	})
}

// reportPlace sends the place of an input to the run that waits for its reply. For an event
// it also sends the place to the partitions in which the event is prepared.
func (d *deadlocks) reportPlace(in *input) {
	p, m, at := d.p, in.message, partyOf(in)
	if m.ReplyTo.Workflow() {
		d.sendProbe(&msg.Probe{To: m.ReplyTo.Origin, Waiter: m.ReplyTo, At: at})
	}
	if m.Kind != msg.MessageEventPrepare || m.Detour > 0 {
		return
	}
	last := -1
	for _, k := range m.Keys[:lock.PlaceOf(m, in.target.ref)] { // it is prepared there
		if to := p.partitionOf(k.Ref, ""); int(to) != last {
			last = int(to)
			d.sendProbe(&msg.Probe{To: to, Event: m.Invocation, At: at})
		}
	}
}

// partyOf returns the party of an input that waits.
func partyOf(in *input) msg.Party {
	return msg.Party{Ref: in.target.ref, Input: in.message.Invocation}
}

// watchCaller reports the place of a run to another run that waits for its end, first after
// the pause and then at growing intervals, until the run ends. Only a caller that has
// joined the run needs this, because the run may already wait and have reported its place
// before. The caller that began the run gets the report of noteOutcome.
func (d *deadlocks) watchCaller(i *instance, to msg.ReplyTo, pause msg.Time) {
	d.p.timers.Arm(d.p.now+pause, func(p *Partition) {
		w := i.workflow()
		if w == nil || w.Status.Ended() || !slices.Contains(w.Callers, to) {
			return
		}
		d.sendProbe(&msg.Probe{To: to.Origin, Waiter: to, At: msg.Party{Ref: i.ref, Run: w.Run}})
		d.watchCaller(i, to, min(2*pause, waitPauseMax))
	})
}

// watchCallers calls watchCaller for all callers of a run that others have joined.
func (d *deadlocks) watchCallers(i *instance) {
	if w := i.workflow(); w != nil && w.Joined && !w.Status.Ended() {
		for _, to := range w.Callers {
			if to.Workflow() {
				d.watchCaller(i, to, waitPatience)
			}
		}
	}
}

// noteOutcome stores the place at which a step of a run waits. If the places of all steps
// that the run awaits are known, the run reports its own place to its callers, and begins a
// search.
func (d *deadlocks) noteOutcome(b *msg.Probe) {
	p := d.p
	i := p.findInstance(b.Waiter.Target)
	if i == nil || i.workflow() == nil || i.workflow().Run != b.Waiter.Run || !d.places.Put(deadlock.Outcome(&b.Waiter), b.At, p.now) {
		return
	}
	w := i.workflow()
	wait, _ := d.waitOfRun(i, false)
	if len(wait.For) == 0 {
		d.continueAtInvocation(i)
		return
	}
	for _, to := range w.Callers {
		if to.Workflow() {
			d.sendProbe(&msg.Probe{To: to.Origin, Waiter: to, At: wait.Party})
		}
	}
	if (len(w.Callers)+len(w.Locks) > 0 || i.runTicket() != nil) && !invariant.Mutated(invariant.IgnoreDeadlocks) { // otherwise no party can wait for it
		d.continueSearch(deadlock.NewSearch(wait), msg.Ref{})
	}
}

// continueSearch adds the waits of this partition to a search, and sends the search to the
// next partition. If the search is complete and has found a deadlock, it chooses a victim.
// Loaded is the instance that the command has brought into memory; another one needs another command.
func (d *deadlocks) continueSearch(s *msg.Search, loaded msg.Ref) {
	p := d.p
	isLocal := func(party msg.Party) bool { return p.partitionOf(party.Ref, "") == p.config.Partition }
	for count := 0; ; count++ {
		deadlock.Prefer(s, isLocal)
		next, more := deadlock.NextParty(s)
		if !more {
			break
		}
		if !isLocal(next) || count >= searchBatch || next.Ref != loaded && p.instances.get(next.Ref) == nil {
			d.sendProbe(&msg.Probe{To: p.partitionOf(next.Ref, ""), Search: s})
			return
		}
		if next.Line != "" {
			d.readQueue(next.Ref, &msg.Blockers{Line: next.Line}, s)
			return
		}
		if d.readInvocation(next, s) {
			return
		}
		if t := d.unlimitedTask(next); t != nil && t.running {
			d.sendProbe(&msg.Probe{To: p.config.Partition, Runner: next, Search: s})
			return
		}
		if !deadlock.AddWait(s, d.waitOf(next, deadlock.BeganAtAttempt(s))) {
			return
		}
	}
	if run, at, ok := deadlock.Victim(s.Found); ok {
		d.sendProbe(d.victimProbe(s.Found, run, at))
	}
}

// victimProbe returns the message that ends a deadlock. The run is zero if an event steps back.
func (d *deadlocks) victimProbe(found []msg.Wait, run, at msg.Party) *msg.Probe {
	own := slices.IndexFunc(found, func(w msg.Wait) bool { return w.Party == run })
	switch {
	case own < 0, run.Attempt == 0 && d.p.kinds[run.Ref.Kind].isForeign():
	case run.Attempt > 0:
		return &msg.Probe{To: d.p.partitionOf(run.Ref, ""), Victim: run, At: at, Holds: deadlock.Holds(found, run)}
	case found[own].Finishes:
		return &msg.Probe{To: d.p.partitionOf(run.Ref, ""), Victim: run, Finish: true, Stamp: found[own].Stamp}
	case slices.ContainsFunc(found, func(w msg.Wait) bool { return w.Party.Line != "" }): // release 0.3.0 has marked no wait in Finish, so the journal has to tell
		return &msg.Probe{To: d.p.partitionOf(run.Ref, ""), Victim: run, At: at, Finish: true, Stamp: found[own].Stamp}
	}
	return &msg.Probe{To: d.p.partitionOf(at.Ref, ""), Victim: run, At: at}
}

// waitOf returns what a party waits for.
func (d *deadlocks) waitOf(party msg.Party, withAttempts bool) msg.Wait {
	i := d.p.findInstance(party.Ref)
	switch {
	case i == nil:
	case party.Permit > 0:
		return i.waitOfPermit(party)
	case party.Attempt > 0:
		return d.waitOfAttempt(party)
	case party.Call != "":
		return d.waitOfCall(i, party)
	case party.Run == 0:
		if in := i.queuedInput(party.Input); in != nil {
			return d.waitOfInput(in)
		}
	case i.workflow() != nil && i.workflow().Run == party.Run:
		wait, steps := d.waitOfRun(i, withAttempts)
		d.askPlaces(i, steps)
		return wait
	}
	return msg.Wait{Party: party}
}

// queuedInput returns the input of an invocation in the queue of an instance, or nil.
func (i *instance) queuedInput(id msg.InvocationID) *input {
	for n := 0; i.live != nil && n < i.live.queue.Len(); n++ {
		if in := *i.live.queue.At(n); in.message.Invocation == id {
			return in
		}
	}
	return nil
}

// waitOfRun returns what the run of a workflow waits for: its queue, or the places of the steps that its
// last turn awaits. If a place is unknown, the run counts as able to continue. Step 0 is its tail call.
func (d *deadlocks) waitOfRun(i *instance, withAttempts bool) (wait msg.Wait, steps []msg.StepNumber) {
	w, journal := i.workflow(), i.journal()
	wait = msg.Wait{Party: msg.Party{Ref: i.ref, Run: w.Run}, Began: w.StartedAt, Stamp: uint64(len(journal))}
	switch {
	case w.Status != msg.WorkflowRunning || w.Paused:
	case w.Queued:
		wait.For = i.awaitedLine()
		wait.Recalls = i.recalls()
	case len(w.Begin) > 0 || i.live != nil && !i.live.idle() || i.owned.asleep || journal == nil:
	case w.HandedOver():
		steps = []msg.StepNumber{0}
	default:
		last, _ := msg.DecodeEntry(journal[len(journal)-1]) // one of a newer version may have no steps
		steps, wait.Finishes = last.AwaitsSteps, last.AwaitsFinish
		if withAttempts && len(steps)+len(last.AwaitsSignals) == 0 {
			wait.For, steps = d.openWork(i)
		}
	}
	if i.sparesParent(wait.Finishes) {
		wait.Lender = msg.Party{Ref: w.Callers[0].Target, Run: w.Callers[0].Run}
	}
	for _, step := range steps {
		at, known := d.places.At(deadlock.Thing{Run: i.holder(w), Step: step})
		if !known {
			wait.For = nil
			break
		}
		wait.For = append(wait.For, at)
	}
	return wait, steps
}

// sparesParent reports whether the first caller of a run is its parent, and should keep waiting for it in a deadlock.
// A child is younger than its parent, even if their clocks disagree, and one under its locks must end before it.
func (i *instance) sparesParent(finishes bool) bool {
	w := i.workflow()
	switch {
	case len(w.Callers) == 0:
		return false
	case lock.Borrows(w):
		return !i.isOnlyAwaited() // a run that is withdrawn never uses the locks
	}
	return !w.Queued && !finishes && w.Starter == msg.StarterOf(w.Callers[0].Target)
}

// waitOfInput returns what an input of a queue waits for.
func (d *deadlocks) waitOfInput(in *input) msg.Wait {
	wait := msg.Wait{Party: partyOf(in), Stamp: in.order,
		Sent: in.message.Kind == msg.MessageSend, Event: in.message.Kind == msg.MessageEventPrepare}
	o := d.p.obstacleOf(in)
	for _, h := range o.holders {
		wait.For = append(wait.For, msg.Party{Ref: h.Holder.Workflow, Run: h.Holder.Run})
	}
	if at, known := d.places.At(deadlock.Thing{Event: o.event}); known && !o.event.IsZero() {
		wait.For = append(wait.For, at)
	}
	if o.before != nil {
		wait.For = append(wait.For, partyOf(o.before))
	}
	return wait
}

// refuseWait ends a deadlock with an error for the victim, a run: at is the party at which
// a step of the run waits.
func (d *deadlocks) refuseWait(run, at msg.Party) {
	p := d.p
	i := p.findInstance(at.Ref)
	if i == nil {
		return
	}
	isRun := func(to msg.ReplyTo) bool { return to.Target == run.Ref && to.Run == run.Run }
	err := msg.Errorf(msg.CodeWouldDeadlock, "deadlock: %s waits at %s for runs that wait for it; it began last", run.Ref, at.Ref)
	if w := i.workflow(); at.Run > 0 {
		switch {
		case w == nil || w.Run != at.Run || !slices.ContainsFunc(w.Callers, isRun):
		case i.isOnlyAwaited():
			d.withdrawRun(i, err)
		default:
			d.refuseCaller(i, slices.IndexFunc(w.Callers, isRun), err)
		}
		return
	}
	if in := i.queuedInput(at.Input); in != nil && isRun(in.message.ReplyTo) {
		p.stats.Deadlocks++
		p.queues.remove(i, i.placeInQueue(in))
		in.refused = err
		p.processInput(in)
		p.resumeInputsAt(p.locks.Of(i.ref))
	}
}

// failFinish ends a deadlock with an error for a run that waits for the work that it has sent. The work stays.
// If the run waits for another step, the probe goes on to the place of that.
func (d *deadlocks) failFinish(b *msg.Probe) {
	p, run := d.p, b.Victim
	i := p.findInstance(run.Ref)
	if i == nil || i.workflow() == nil || i.workflow().Run != run.Run {
		return
	}
	wait, steps := d.waitOfRun(i, false)
	isSent := func(number msg.StepNumber) bool {
		step := i.stepNumbered(number)
		return step != nil && step.Kind == msg.StepSend
	}
	switch n := slices.Index(wait.For, b.At); {
	case wait.Stamp != b.Stamp || len(wait.For) == 0, n < 0 && !wait.Finishes:
		return
	case n >= 0 && (len(steps) == 0 || !isSent(steps[n])):
		d.sendProbe(&msg.Probe{To: p.partitionOf(b.At.Ref, ""), Victim: run, At: b.At})
		return
	}
	p.stats.Deadlocks++
	r := p.record(msg.RecordAccept)
	r.Instance = run.Ref
	r.Accepted = &msg.Message{Kind: msg.MessageReply, Target: run.Ref, ReplyTo: msg.ReplyTo{Target: run.Ref, Run: run.Run},
		Err: msg.Errorf(msg.CodeWouldDeadlock, "deadlock: %s waits in Finish for %s, which waits for it; do not wait for that work", run.Ref, wait.For[0].Ref)}
	p.commit(r)
	p.queueAccepted(r)
}

// endEventWait ends a deadlock in which an event takes part, without an error: the event
// drops its prepared changes and waits at one key alone.
func (d *deadlocks) endEventWait(at msg.Party) {
	p := d.p
	i := p.findInstance(at.Ref)
	if i == nil {
		return
	}
	if in := i.queuedInput(at.Input); in != nil {
		p.stats.Deadlocks++
		p.queues.remove(i, i.placeInQueue(in))
		visit{in, p}.stepBack()
		p.resumeInputsAt(p.locks.Of(i.ref))
	}
}

// refuseCaller replies to one caller of a workflow with an error. The workflow continues.
func (d *deadlocks) refuseCaller(i *instance, place int, err *msg.Error) {
	p := d.p
	p.stats.Deadlocks++
	w := *i.workflow()
	to := w.Callers[place]
	w.Callers = slices.Delete(slices.Clone(w.Callers), place, place+1)
	r := p.recordOf(i)
	r.Workflow = &w
	replier{p, msg.ImpactOngoing}.send(r, i.ref, &to, &msg.Answer{Err: err}, "")
	p.commit(r)
}
