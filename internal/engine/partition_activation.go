package engine

import (
	"encoding/json"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// activation holds a partition with restored data until an operator activates it (docs/design/cluster-database.md#restored-data-is-held).
//
// Invariants:
//
//  1. An inactive partition commits no record but that of its activation. So its time stays that of the backup.
//  2. It fires no timer, delivers no message, and runs only reads and queries. Its state is that of any start before the first tick.
//  3. It loses no command of another log group, which may be active a moment earlier.
//  4. It answers no other application, which would store the answer for good, although the copy may never be activated.
type activation struct {
	rules []msg.KindRule // for msg.CommandRecordRestore

	// Channels bound the messages and their acknowledgements, and a worker reports each of its attempts once.
	postponed []msg.Command
}

// AwaitActivation makes a partition with rows inactive until msg.CommandActivate. Call it before Recover.
func (p *Partition) AwaitActivation() { p.inactive = true }

// PrepareActivation sets the rules that msg.CommandRecordRestore records.
func (p *Partition) PrepareActivation(rules []msg.KindRule) { p.activation.rules = rules }

// intercept reports whether an inactive partition must not execute a command now.
func (a *activation) intercept(c *msg.Command) bool {
	switch c.Kind {
	case msg.CommandDeliver, msg.CommandAck, msg.CommandTask, msg.CommandHold:
		a.postponed = append(a.postponed, *c)
		return true
	case msg.CommandHeartbeat, msg.CommandProbe: // their senders repeat them
		return true
	}
	return false
}

func stepRecordRestore(p *Partition, c *msg.Command) {
	r := p.record(msg.RecordKinds)
	r.Kinds = p.activation.rules
	p.commit(r)
	p.out.reply(c.Waiter, p.index, msg.Reply{})
}

// stepActivate does the rest of Recover. The next tick fires the timers that are due.
func stepActivate(p *Partition, c *msg.Command) {
	p.inactive = false
	p.recordExpiry()
	p.builder.startBuilds()
	p.deliverOutboxes()

	// Stalled commands keep their order, and are executed in steps of bounded size.
	for n := range p.activation.postponed {
		p.holding.Stall(&p.activation.postponed[n])
	}
	p.activation = activation{}
	p.out.reply(c.Waiter, 0, msg.Reply{})
}

// answerInactive serves the requests that an inactive partition treats in its own way, and reports whether it has.
func (q request) answerInactive() bool {
	switch h := q.handler(); {
	case q.Remote, q.Operation == msg.OperationAwait:
		q.refuse(msg.ErrNotActivated)
	case q.Operation == msg.OperationCall && h != nil && h.Mode == msg.ModeQuery:
		q.queryInactive(h)
	case q.onlyReads(h):
		return false
	default:
		q.refuse(msg.ErrNotActivated)
	}
	return true
}

// onlyReads reports whether a request is answered without a record, and without a wait for other work.
func (q request) onlyReads(h *handler) bool {
	switch q.Operation {
	case msg.OperationCall:
		return h != nil && h.Mode == msg.ModeRead && !q.p.locks.IsClosed(q.Target)
	case msg.OperationViews:
		var c view.Control
		return json.Unmarshal(q.Payload.Body, &c) == nil && c.Action == view.ActionNone
	}
	return q.Operation.OnlyReads()
}

// queryInactive answers a query from the journal as it is. In the queue, it would wait behind the signals that the run has not got.
func (q request) queryInactive(h *handler) {
	if q.refuseUnreadable() {
		return
	}
	p := q.p
	i := p.findInstance(q.Target)
	if i == nil {
		q.reply(p.index, msg.Reply{Err: notBegunError(q.Target)})
		return
	}

	switch w := i.workflow(); {
	case w == nil, w.IsErased():
		q.reply(i.index, msg.Reply{Err: notBegunError(q.Target)})
	case w.Due > 0:
		q.reply(i.index, msg.Reply{Err: msg.NotBegun(q.Target, w.ShownStatus())})
	case !w.Status.Ended() && (w.Yielded || w.Unfinished || i.entries() == 0): // only a turn brings it to a wait
		q.refuse(msg.ErrNotActivated)
	default:
		p.out.run(&msg.Turn{
			Mode: msg.ModeQuery, Message: new(messageOf(q.Request, h, msg.MessageCall)), State: i.snapshot(), Now: p.now, Attempt: 1,
			Rules: p.config.Facts.rules(), Facts: true, Workflow: w, FieldLog: p.checks.fields, Waiter: q.waiter, Seen: i.index,
		})
	}
}
