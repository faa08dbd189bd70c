package engine

import (
	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file serves operators at instances of retired kinds: the data has such a kind, and the program does not.

// retiredRules returns the recorded rules of the retired kinds, and of the kind of the survey: the node that asks
// may have another program.
func (q request) retiredRules() (list []msg.KindRule) {
	q.p.rules.Scan(func(name string, rule msg.KindRule) bool {
		if (q.p.kinds[name] == nil && !rule.IsFieldChange()) || name == q.Survey.Kind {
			list = append(list, rule)
		}
		return true
	})
	return list
}

// isForWorkflow reports whether the target is a workflow, which may be retired.
func (q request) isForWorkflow() bool {
	return q.Mode == msg.ModeWorkflow || q.p.kinds[q.Target.Kind].isWorkflow()
}

// terminateStart gives up the start at which a retired workflow is parked before it has a run, and replies. It
// reports false if there is no such start.
func (q request) terminateStart(id answers.Identity) bool {
	p, i := q.p, q.p.findInstance(q.Target)
	if i == nil || i.kind != nil || i.workflow() != nil {
		return false
	}
	p.queueInbox(i)
	p.startNext(i)
	if i.live == nil || i.live.culprit == nil || i.live.culprit.message.Handler != msg.HandlerRun {
		return false
	}
	p.unpark(i)
	record := p.recordOf(i)
	q.rememberReply(record, id, msg.Fingerprint{})
	p.giveUpInto(record, p.queues.pop(i), msg.CodeCancelled, "its workflow has no code, and an operator has terminated it")
	q.reply(record.Index, msg.Reply{Found: true})
	p.startNext(i)
	return true
}

// clearForDelete lets a delete reach an entity of a retired kind, or one that is parked at a reminder without a handler.
// It ends the initialiser, and resumes the entity, which then gives up such inputs before the delete.
func (q request) clearForDelete() {
	p := q.p
	if q.Operation != msg.OperationDelete {
		return
	}
	switch i := p.findInstance(q.Target); {
	case i == nil:
	case i.kind != nil && (i.live == nil || i.live.culprit == nil || !i.live.culprit.isOrphanedReminder()):
	case i.workflow() != nil:
		p.stopTurn(i)
		p.instances.ensureLive(i) // no input may wait for the initialiser any more
		p.endInitialiser(p.recordOf(i), i, &msg.Outcome{Err: missingBinding("kind " + i.ref.Kind)})
	case i.live != nil && i.live.parked != nil:
		p.unpark(i)
	}
}

// isOrphanedReminder reports whether an input is a reminder whose handler the program lacks.
func (in *input) isOrphanedReminder() bool {
	return in.message.Kind == msg.MessageTimer && in.handler == nil
}

// awaitsDelete reports whether a delete from outside is in the queue of the instance.
func (i *instance) awaitsDelete() bool {
	for n := i.live.queue.Len() - 1; n >= 0; n-- {
		if in := *i.live.queue.At(n); in.external && in.operation == msg.OperationDelete {
			return true
		}
	}
	return false
}
