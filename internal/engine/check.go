package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file finds the open runs whose journals do not fit the code, before an input wakes them,
// and lets an operator accept their differences. A check is a read: it runs on a snapshot beside
// the run's queue, and its result counts only if the journal is still the same.

// checks is the volatile state of the check of all open runs.
type checks struct {
	from  msg.Ref // the next instance to look at
	done  bool
	unfit int // parked runs with Parked.Unfit

	hasAsked bool      // the index of runs
	open     []msg.Ref // in order, those of its open runs that are left; nil: the check visits all runs

	fields *msg.FieldLog // of the log group; may be nil
}

// SetFieldLog gives the partition the field log of its log group, before it starts.
func (p *Partition) SetFieldLog(l *msg.FieldLog) {
	p.checks.fields = l
	for n := range p.config.Kinds {
		p.kinds[p.config.Kinds[n].Name].fieldLog = l
	}
}

// dateInput notes when the input of a run was accepted. Until a type has changed, all times are alike.
func (c *checks) dateInput(w *msg.Workflow, accepted msg.Time) {
	if c.fields.HasChanges() {
		w.InputAt = accepted
	}
}

// acceptedAt returns msg.Workflow.InputAt for a start.
func (in *input) acceptedAt() msg.Time {
	if in.inbox > 0 && in.target.owned != nil {
		if a := in.target.owned.inbox.Get(in.inbox); a != nil {
			return in.message.InputTime(a.since)
		}
	}
	return in.message.InputTime(0)
}

// checkBatch bounds the instances that one OperationCheck looks at.
const checkBatch = 1024

// checkRows is the number of runs that one OperationCheck reads from the store. It checks only one of them.
const checkRows = 8

// unfitMax is the number of unfit runs above which the check of all leaves others in the store. Their next turn
// parks them.
const unfitMax = 256

// checkDeathsMax is the number of processes that may end during the check of one run. The run is then
// left alone, so that it does not end every later start.
const checkDeathsMax = 2

// needsCheck reports whether an instance is an open run whose journal no turn of this process has executed.
func (i *instance) needsCheck() bool {
	w := i.workflow()
	return w != nil && !w.Status.Ended() && !w.HandedOver() && i.entries() > 0 && i.owned.previous == 0
}

// checkNext checks the next open run. The reply has the header of the run, if
// there was one among the next instances.
func (q request) checkNext() {
	p, c := q.p, &q.p.checks
	if list := p.cache.loadedOpenRuns(); list != nil {
		c.hasAsked = true
		if refs, isComplete := list.refs(); isComplete {
			c.open = refs
			c.skipEnded()
		}
		q.reply(0, msg.Reply{Found: !c.done})
		return
	}

	var found *instance
	if seen := 0; !c.done {
		rest := p.ascend(c.from, p.bound.isEntityKind, func(i *instance) bool {
			c.from = i.ref
			c.from.Key += "\x00"
			if i.kind != nil && i.needsCheck() {
				found = i
			}
			seen++
			return found == nil && seen < checkBatch
		})
		if found == nil && seen < checkBatch {
			c.from = rest
			c.done = rest.Kind == ""
		}
		c.skipEnded()
	}

	switch {
	case found == nil:
		q.reply(0, msg.Reply{Found: !c.done})
	case found.outdatedPass() != nil:
		q.wakePass(found)
	case p.isTooLargeToCheck(found):
		q.reply(0, msg.Reply{Found: true, Err: msg.Errorf(msg.CodeResourceExhausted, "the journal of %s takes over a quarter of the memory", found.ref)})
	default:
		q.beginCheck(found, found.workflow(), msg.HandlerCheck)
	}
}

// skipEnded moves the check to the next open run, if the index has named them.
func (c *checks) skipEnded() {
	if c.open == nil {
		return
	}

	next, _ := slices.BinarySearchFunc(c.open, c.from, msg.Ref.Compare)
	if c.done || next == len(c.open) {
		c.open = nil
		c.done = true
		return
	}
	c.open = c.open[next:]
	c.from = c.open[0]
}

// isTooLargeToCheck reports whether two copies of a run may not fit into memory. The check keeps one, while an input loads another.
func (p *Partition) isTooLargeToCheck(i *instance) bool {
	bytesMax := p.config.Limits.HeavyRunBytes
	return p.cache.lacksJournal(i.ref) || (bytesMax > 0 && i.bytes() > bytesMax)
}

// accept checks a run, and accepts the differences that the check finds. A repeat finds none.
func (q request) accept() {
	switch i := q.runningWorkflow(msg.WorkflowNone); {
	case i == nil:
	case i.needsCheck() || i.isUnfit():
		q.beginCheck(i, i.workflow(), msg.HandlerAccept)
	default:
		q.reply(i.index, msg.Reply{})
	}
}

func (i *instance) isUnfit() bool {
	return i.live != nil && i.live.parked != nil && i.live.parked.Unfit
}

// beginCheck lets the program execute the journal of a run with a header.
func (q request) beginCheck(i *instance, w *msg.Workflow, handler string) {
	p := q.p
	t := &msg.Turn{Mode: msg.ModeQuery, Message: &msg.Message{Kind: msg.MessageCall, Target: i.ref, Handler: handler, Headers: q.Headers, Marks: q.Marks},
		State: i.snapshot(), Now: p.now, Attempt: 1, Workflow: w, FieldLog: p.checks.fields, Waiter: q.waiter, Seen: i.index}
	if deaths := p.attempts.Of(t.Fingerprint(), p.now); deaths >= checkDeathsMax {
		q.reply(0, msg.Reply{Found: true, Err: msg.Errorf(msg.CodeQuarantined, "the check of %s ended the process %d times", i.ref, deaths)})
		return
	}
	p.out.run(t)
}

// endCheck processes the outcome of a check.
func (p *Partition) endCheck(t *msg.Turn, o *msg.Outcome) {
	p.forgetAttempts(t.Fingerprint())
	if t.ChecksEdition() {
		err := endEditionCheck(p, t, o)
		p.out.reply(t.Waiter, p.index, msg.Reply{Err: err})
		return
	}

	ref := t.Message.Target
	accepts := t.Message.Handler == msg.HandlerAccept
	i := p.instances.get(ref)
	reply := msg.Reply{Found: !accepts, Workflow: t.Workflow}
	if o.Unfit && (accepts || p.checks.unfit < unfitMax) {
		i = p.findInstance(ref)
	}

	switch {
	case o.Fault == "":
	case !o.Unfit:
		reply.Err = msg.Errorf(msg.CodeUnavailable, "%s: %s", ref, msg.Private(o.Fault))
	case !i.isAsIn(t):
		// The result is about a journal that has changed since. The next turn decides.
		if accepts {
			reply.Err = msg.Errorf(msg.CodeUnavailable, "%s has changed during its check: try again", ref)
		}
	case accepts && o.Accept != nil:
		reply.Found = true
		o.Accept.By = msg.OriginOf(msg.Ref{}, t.Message.Marks)
		w := *i.workflow()
		w.Begin = slices.Concat([]msg.Delivery{*o.Accept}, w.Begin)
		p.continueWith(i, &w)
	default:
		if p.instances.ensureLive(i).parked == nil {
			p.parkRun(i, o.Fault, true)
		}
		reply.Parked = []msg.Parked{*i.live.parked}
		if accepts {
			reply.Err = msg.Errorf(msg.CodeConflict, "only changed values of steps and a removed wait can be accepted: %s", msg.Private(o.Fault))
		}
	}

	p.out.reply(t.Waiter, p.index, reply)
}

// isAsIn reports whether an instance, which may be nil, is an open run that is as a check saw it,
// and in no turn.
func (i *instance) isAsIn(t *msg.Turn) bool {
	return i.hasJournalOf(t) && len(i.workflow().Begin) == len(t.Workflow.Begin)
}

// hasJournalOf is isAsIn without the deliveries in the header.
func (i *instance) hasJournalOf(t *msg.Turn) bool {
	if i == nil || i.workflow() == nil || (i.live != nil && i.live.running != nil && i.live.running.group != nil) {
		return false
	}

	w, entries := i.workflow(), 0
	if t.State.Fields != nil { // a run that is parked before its first step has none
		entries = t.State.Fields.Len(msg.JournalField)
	}
	return !w.Status.Ended() && w.Run == t.Workflow.Run && i.entries() == entries
}

// continueWith records a header that begins with an acceptance, and resumes the run if it is parked.
func (p *Partition) continueWith(i *instance, w *msg.Workflow) {
	r := p.recordOf(i)
	r.Workflow = w
	p.commit(r)
	if i.live != nil && i.live.parked != nil {
		p.unpark(i)
	}
	p.startNext(i)
}

// parkRun parks a workflow. Unfit says that its journal does not fit the code.
func (p *Partition) parkRun(i *instance, reason string, unfit bool) {
	p.parkAs(i, nil, msg.Parked{Reason: reason, Unfit: unfit})
	p.acceptOutcomes(i)
	starters{p}.releaseQueued(i)
}
