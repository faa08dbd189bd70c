package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file records whether a step may have taken effect although it has failed (docs/design/restarts.md#recorded-facts).

// mayRunElsewhere reports whether an earlier owner may have begun the attempt that this one has not requested
// yet. An attempt with a permit is requested as soon as its partition is recovered.
func (t *task) mayRunElsewhere() bool { return t.inherited && t.Claim == nil }

// withImpact returns the error of an attempt, or nil, with the impact of all attempts so far.
func (a activity) withImpact(err *msg.Error) *msg.Error {
	switch {
	case err == nil || !endsWithRun(&a.Task):
		return err
	case a.mayHaveBegun() && (a.IsAtMostOnce() || err.Has(msg.CodeOutcomeUnknown)):
		return err.WithImpact(msg.ImpactPossible)
	case a.IsAtMostOnce():
		return err.WithImpact(msg.ImpactNone)
	}
	return err.AfterAttempts(a.lost || a.mayRunElsewhere() || a.Err.HidesEffect())
}

// withToken returns the error, or nil, with which a task ends. For a step, it tells a restart which token the repeat needs.
func (a activity) withToken(err *msg.Error) *msg.Error {
	if err == nil || !endsWithRun(&a.Task) {
		return err
	}

	// The token also names the task's part in each stream, and a settled part takes no further writer.
	if len(a.streams()) > 0 {
		return err.OfTask(msg.TaskToken{}, a.stored != 0, a.retryable)
	}
	return err.OfTask(a.TokenParts(), a.stored != 0, a.retryable)
}

// markRepeatedSteps gives an impact to the failed local steps of a turn that may have been interrupted before. No record
// precedes a local step, so each turn counts that was due at the recovery.
func (g *group) markRepeatedSteps(o *msg.Outcome) {
	own, w := g.i.owned, g.i.workflow()
	isFirst := own.previous == 0
	wasDue := len(w.Begin) > 0 || (w.Unfinished && !w.Yielded)
	own.repeats = own.repeats || (wasDue && (isFirst || g.turn.Attempt > 1))
	mayRepeat := own.repeats || g.turn.Attempt > 1 || (isFirst && slices.ContainsFunc(g.inputs, g.wasDueAtRecovery))
	if !mayRepeat {
		return
	}

	for n := range o.Steps {
		if s := &o.Steps[n]; s.Kind == msg.StepLocal && s.Hash != msg.ReplyHash {
			s.Err = s.Err.WithImpact(msg.ImpactPossible)
			// The next step may have begun unless it had to wait for this record.
			own.repeats = !o.HasResults
		}
	}

	// With new inputs, the repeat of a turn ends before its step. The mark then has to last until the next turn.
	own.repeats = own.repeats && o.Unfinished
}

func (g *group) wasDueAtRecovery(in *input) bool {
	if in.message.Kind == msg.MessageTimer && in.isReminderSet() {
		return g.i.reminder(in.message.Reminder).Due < g.p.started
	}
	return in.since() < g.p.started
}

// failedByOperator returns the error with which an operator ends an activity.
func (a activity) failedByOperator(err *msg.Error) *msg.Error {
	if a.running && a.Once == 0 {
		return err.WithImpact(msg.ImpactPossible)
	}
	return a.withImpact(err)
}

// impactOf returns the impact of an input that has ended with an error. The turn before a tail call has
// committed, and a repeated start has the error of a run with steps of its own.
func (in *input) impactOf(o *msg.Outcome) msg.Impact {
	if o.Keep || in.repeats || in.message.Kind == msg.MessageTailCall {
		return msg.ImpactPossible
	}
	return msg.ImpactNone
}

// replier writes replies whose errors have one impact.
type replier struct {
	p      *Partition
	impact msg.Impact
}

// sendReply writes the reply to a caller, as a message, into a record. An error may follow effects.
func (p *Partition) sendReply(r *msg.Record, sender msg.Ref, to *msg.ReplyTo, a *msg.Answer, traceparent string) {
	replier{p, msg.ImpactPossible}.send(r, sender, to, a, traceparent)
}
