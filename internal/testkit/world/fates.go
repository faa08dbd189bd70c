package world

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file checks the first law: everything accepted has a fate that can be seen
// (docs/design/simulation.md#two-laws-that-every-world-checks).

// Fate is the way in which accepted work has ended.
type Fate uint8

// The fates. Those from Repeated on are the only ways in which work may end without an effect or a trace.
const (
	vanished   Fate = iota // a violation
	followed               // it goes on in another form, whose fate counts
	TookEffect             // its code has run, or a run has it in its journal
	Reported               // its error has reached a caller that waits for it
	Buried                 // it is a dead letter

	Repeated       // an earlier input with its idempotency key, or the run that its id already has, stands for it
	CallerEnded    // a reply to a run that has ended: the work has left its own trace, or was a part of that run
	Withdrawn      // the code that has asked for it has cancelled it, or has set the reminder anew
	EndedWithOwner // an activity or timer of a run that has ended, or a reminder of a deleted entity
	NothingToStop  // a cancellation whose run has ended, or is about to be replaced
	Debounced      // newer work has taken its place in a queue
	Discarded      // an operator has asked for that
	FateCount      // number of fates
)

// verdict finds the fates of the work that one record ends. The account has the runs as they were before the record.
type verdict struct {
	*account
	*msg.Record
	seen *evidence
}

// settle counts a fate, or ends the world if there is none.
func (v verdict) settle(fate Fate, name func() string) {
	if fate == vanished && v.Erases {
		fate = Discarded
	}
	v.fates[fate]++
	if fate == vanished {
		v.world.fail(ByFates, "accepted work has vanished: %s has had no effect, no caller has read an error, and there is no dead letter", name())
	}
}

func (v verdict) ofMessage(m *msg.Message) Fate {
	switch {
	case m.Kind == msg.MessageLockRequest || m.Kind == msg.MessageLockRelease: // a run that lacks the reply breaks the second law
		return followed
	case m.Kind == msg.MessageVerdict || m.Kind == msg.MessageVerdictAck: // so does a restarted run that never begins
		return followed
	case m.Kind == msg.MessageReply || (m.Kind == msg.MessageActivityOutcome && m.Handler == msg.HandlerRun):
		return v.ofReply(m)
	case v.buries(m):
		return Buried
	case m.Kind == msg.MessageCancel:
		return v.ofCancellation(m)
	case isEvent(m) && slices.ContainsFunc(v.Outbox, func(o *msg.Message) bool { return o.Invocation == m.Invocation }):
		return followed
	case v.isWorkflow(m.Target) && m.Handler == msg.HandlerRun:
		return v.ofStart(m)
	case v.isWorkflow(m.Target):
		return v.ofSignal(m)
	}
	return v.ofHandled(m)
}

// ofHandled returns the fate of a message for a handler of an entity.
func (v verdict) ofHandled(m *msg.Message) Fate {
	switch err := v.errorFor(m); {
	case err != nil && isAwaited(m):
		return v.toCaller(m)
	case err != nil && err.Unapplied: // Another application awaits it, and makes the dead letter.
		return Reported
	case m.Kind == msg.MessageEventAbort:
		return vanished
	case v.seen.handled[m.Invocation], m.Kind == msg.MessageDelete, m.Kind == msg.MessageExists:
		return TookEffect
	case m.Identity.IdempotencyKey != "" && err == nil:
		return Repeated
	}
	return vanished
}

func (v verdict) ofSignal(m *msg.Message) Fate {
	switch {
	case v.has(msg.ChangeRetire) && v.seen.ordered[order{operation: msg.OperationRestart, target: m.Target}]:
		return Discarded
	case v.isTurn():
		return TookEffect
	case m.IsRequest() && v.errorFor(m) != nil:
		return Reported
	case slices.ContainsFunc(v.Outbox, func(o *msg.Message) bool { return o.Kind == msg.MessageSignal || isToRemoteOutbox(o, m) }):
		return followed
	}
	return v.ofHandled(m)
}

// isToRemoteOutbox reports whether a message passes a request on from a remote child to its remote outbox.
func isToRemoteOutbox(passed, m *msg.Message) bool {
	return m.Handler == msg.HandlerRequest && passed.Handler == m.Handler && bytes.Equal(passed.Payload.Body, m.Payload.Body)
}

func (v verdict) ofCancellation(m *msg.Message) Fate {
	switch r := v.runs[m.Target]; {
	case v.isTurn() || v.Workflow != nil:
		return TookEffect
	case r == nil:
		return vanished
	case strings.HasPrefix(m.Sender.Kind, msg.RemotePrefix), // a remote outbox releases only a parent that still waits for its child
		r.Status.Ended(), r.HandedOver(), len(m.Payload.Body) > 0, // the payload names the caller of another run
		v.seen.replaced[m.Target], v.isWorkflow(m.Sender) && r.Starter != msg.StarterOf(m.Sender): // the sender has only joined the run
		return NothingToStop
	}
	return vanished
}

func (v verdict) ofStart(m *msg.Message) Fate {
	known, err := v.runs[m.Target], v.errorFor(m)
	header := v.Workflow
	if header == nil && known != nil {
		header = known.Workflow
	}
	switch {
	case header == nil:
	case err == nil && header.AwaitsPermit():
		v.joining = append(v.joining, m)
		return followed
	case header.Run == v.Index:
		return TookEffect
	case known != nil && followsRun(m, known.Workflow): // the old result is no effect of such a start
	case err == nil, bytes.Equal(m.Payload.Body, known.input), err.Has(msg.CodeAlreadyExists), header.HandedOver(),
		header.Err != nil && header.Err.Message == err.Message:
		return Repeated
	}
	if err != nil && isAwaited(m) {
		return v.refuse(m)
	}
	return vanished
}

// followsRun reports whether the policy of a start asks for a new run after this one.
func followsRun(start *msg.Message, w *msg.Workflow) bool {
	switch policy := start.OnConflict; {
	case w.Tombstone:
		return false
	case policy == msg.ConflictRejectIfOpen:
		isRepaired := w.LineageOrZero().Verdict == msg.VerdictRepaired && start.Marks.Restart().Repeat
		return w.Status.Ended() && !isRepaired
	default:
		return policy == msg.ConflictRenewIfFailed && w.IsRenewable() && !w.IsRefusedStart()
	}
}

// judgeStarts follows the starts of a run that waits in a queue. A refusal erases the run, so that each start needs a
// fate of its own.
func (v verdict) judgeStarts(r *run) {
	erased := v.Workflow == nil && v.has(msg.ChangeDelete)
	r.starts = slices.DeleteFunc(r.starts, func(m *msg.Message) bool {
		fate := vanished
		switch told := v.errorFor(m) != nil; {
		case v.Workflow != nil && (v.Workflow.Run != r.Run || !v.Workflow.AwaitsPermit()):
			fate = TookEffect
		case !erased && (!told || !isAwaited(m)):
			return false
		case v.buries(m):
			fate = Buried
		case told && erased && isAwaited(m):
			fate = v.refuse(m)
		case told && (isAwaited(m) || m.ReplyTo.IsZero()): // the reply to a submitted start waits for the queue
			fate = v.toCaller(m)
		}

		v.settle(fate, func() string { return nameOf(m) })
		return true
	})
}

// refuse is toCaller for a start, which does not end with its caller.
func (v verdict) refuse(m *msg.Message) Fate {
	if c := v.calls[addressOf(&m.ReplyTo)]; c != nil {
		c.refused = m
	}
	return v.toCaller(m)
}

// toCaller returns the fate of a message whose error the record sends to its caller.
func (v verdict) toCaller(m *msg.Message) Fate {
	if m.ReplyTo.Workflow() {
		return followed
	}
	return Reported
}

func (v verdict) ofReply(m *msg.Message) Fate {
	to := addressOf(&m.ReplyTo)
	c := cmp.Or(v.calls[to], &request{})
	delete(v.calls, to)
	switch r := v.runs[m.Target]; {
	case len(v.DeadLetters) > 0 && !v.isTurn():
		return Buried
	case !m.ReplyTo.Workflow(), v.isTurn(), v.Workflow != nil:
		if m.Err != nil {
			return Reported
		}
		return TookEffect
	case v.isRunning(to.run) && !r.HandedOver():
		return vanished
	case c.refused == nil:
		return CallerEnded
	case v.cancels[[2]msg.Ref{m.Target, c.target}] >= c.index:
		return Withdrawn
	}
	v.world.fail(ByFates, "accepted work has vanished: %s was refused, and there is no dead letter; %s had ended, and did not read the error: %v",
		nameOf(c.refused), m.Target, m.Err)
	return followed
}

func (v verdict) ofTask(t *msg.Task) Fate {
	id := msg.TaskID{Target: v.Instance, Name: t.Name()}
	switch {
	case v.Accepted != nil && v.Accepted.Kind == msg.MessageActivityOutcome:
		return followed
	case v.buries(&msg.Message{Target: v.Instance, Handler: cmp.Or(t.Handler, t.Activity)}):
		return Buried
	case !t.Silent && t.Handler == "":
		if v.isTurn() {
			return TookEffect
		}
	case v.seen.finished[id]:
		return TookEffect
	case v.seen.stopped[msg.TaskID{Target: v.Instance, Name: msg.TaskName{Step: t.Step}}]:
		return Withdrawn
	case slices.ContainsFunc(v.Released, func(name msg.TicketName) bool { return v.world.watch.tickets.superseded[ticketID{v.Instance, name}] }):
		return Debounced
	}
	return vanished
}

// ofReminder returns the fate of a reminder that the record sets to the next time, or deletes if that is 0.
func (v verdict) ofReminder(id reminderID, due, next msg.Time) Fate {
	switch {
	case v.seen.fired[reminderAt{id, due}], v.isTurn():
		return TookEffect
	case slices.ContainsFunc(v.DeadLetters, func(d msg.DeadLetter) bool { return d.Message.Reminder == id.name }):
		return Buried
	case v.seen.changed[reminderAt{id, next}]:
		return Withdrawn
	}
	return vanished
}

func (v verdict) ofLetter(d *msg.DeadLetter) Fate {
	switch {
	case v.Accepted != nil && v.Accepted.Target == d.Message.Target, len(v.Tasks) > 0 && d.Message.Kind == msg.MessageActivityTask:
		return followed
	case d.Message.Kind == msg.MessageSignal && v.deliversSignalsAgain(d.Message.Target):
		return TookEffect
	case v.seen.ordered[order{operation: msg.OperationDiscard, invocation: d.ID}]:
		return Discarded
	}
	return vanished
}

// deliversSignalsAgain reports whether the record is a restart that gives the new run all signals of the old one.
func (v verdict) deliversSignalsAgain(run msg.Ref) bool {
	if v.Instance != run || !v.has(msg.ChangeRetire) {
		return false
	}
	l := v.Workflow.LineageOrZero()
	return l.From > 0 && !l.Options.Has(msg.RestartDropSignals)
}

// isAwaited reports whether the sender of a message reads its error. A step that has sent a message learns only
// that it was processed.
func isAwaited(m *msg.Message) bool {
	return !m.ReplyTo.IsZero() && !m.Sent && m.Kind != msg.MessageActivityOutcome && (m.Kind != msg.MessageSend || m.ReplyTo.Receipt())
}

// errorFor returns the error with which the record answers a message, or nil.
func (v verdict) errorFor(m *msg.Message) *msg.Error {
	to := addressOf(&m.ReplyTo)
	for _, o := range v.Outbox {
		isReply := o.Kind == msg.MessageReply && addressOf(&o.ReplyTo) == to
		isNotice := o.Handler == msg.HandlerReplied && o.Target == m.ReplyTo.Target
		if isReply || isNotice {
			return o.Err
		}
	}

	for i := range v.Answers {
		if a := &v.Answers[i]; !a.Invocation.IsZero() && (a.Invocation == m.Invocation || a.Invocation == to.invocation) {
			return a.Err
		}
	}
	return nil
}

// buries reports whether the record has a dead letter for a message. Several starts of a run share one.
func (v verdict) buries(m *msg.Message) bool {
	return slices.ContainsFunc(v.DeadLetters, func(d msg.DeadLetter) bool {
		return d.ID == m.Invocation || (d.Message.Target == m.Target && d.Message.Handler == m.Handler)
	})
}

// isTurn reports whether the record is that of a turn of a workflow, which delivers all inputs that it consumes.
func (v verdict) isTurn() bool {
	return !v.has(msg.ChangeRetire) && slices.ContainsFunc(v.Changes, func(c msg.Change) bool { return c.Field == msg.JournalField })
}

// endsRun reports whether the record ends the function of a run.
func (v verdict) endsRun() bool {
	known, next := v.runs[v.Instance], v.Workflow
	return known != nil && next != nil && (next.Run != known.Run || next.Status != msg.WorkflowRunning || next.HandedOver())
}

func (v verdict) has(kind msg.ChangeKind) bool {
	return slices.ContainsFunc(v.Changes, func(c msg.Change) bool { return c.Kind == kind })
}
