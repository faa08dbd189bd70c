package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
)

// This file has the engine's part in the calls to other applications (docs/adr/0230). Package courier has the rest.
//
// Invariant: the signals of a deputy reach no journal. Each goes on to the ferry when a turn would get it, or at once
// if no run is open. So it follows the start and the cancellation that came before it, which the deputy's turns send.

// isDeputy reports whether a kind, which may be nil, is that of deputies.
func (k *kind) isDeputy() bool { return k != nil && k.IsDeputy() }

// isForFerry reports whether an input is a signal of a deputy.
func (in *input) isForFerry() bool { return in.mode() == msg.ModeSignal && in.target.kind.isDeputy() }

// passToFerry consumes a signal of a deputy, and sends it to the ferry of the deputy's id. The ferry replies to its sender.
func (in *input) passToFerry(p *Partition) {
	i, m := in.target, in.message
	r := p.recordOf(i)
	p.consumeInput(r, in, &msg.Outcome{})

	ferry := i.kind.Remote.FerryOfRun(msg.Ref{Kind: msg.WorkflowOfDeputy(i.ref.Kind), Key: i.ref.Key})
	out := &msg.Outgoing{Target: ferry, Handler: m.Handler, Payload: m.Payload, Headers: m.Headers, Marks: m.Marks}
	p.channels.Send(r, messageTo(m.Sender, out, m.Kind, m.ReplyTo, m.Traceparent), p.partitionOf(ferry, ""))
	p.commit(r)
}

// reportLateSuccess reports the reply to a run that no longer waits, if an update or an awaited child has succeeded in
// another application although that run has not. No compensation has followed it, because the run has ended before.
func (in *input) reportLateSuccess(p *Partition) {
	i, m := in.target, in.message
	if k := p.kinds[m.Sender.Kind]; m.Err != nil || k == nil || k.Remote == nil || i.kind.isDeputy() {
		return
	}

	w, journal := i.keptRun(m.ReplyTo.Run)
	if w == nil || w.Status == msg.WorkflowCompleted || !w.Status.Ended() {
		return
	}
	step := stepIn(journal, m.ReplyTo.Step)
	if (step.Kind == msg.StepCall && !step.IsRead()) || (step.Kind == msg.StepChild && !step.IsAbandoned()) {
		p.out.report(msg.Reply{Unheard: &msg.Unheard{Kind: msg.UnheardLateSuccess, Target: i.ref, Handler: msg.HandlerRun, Step: step.Name}})
	}
}

// keptRun returns the header and the journal of the present or an earlier run. The header is nil if the run is not kept.
func (i *instance) keptRun(run msg.Index) (*msg.Workflow, [][]byte) {
	if w := i.workflow(); w != nil && w.Run == run {
		return w, i.journal()
	}
	if f := i.fieldNamed(msg.EarlierField(run)); f != nil {
		return earlierHeader(f), slices.Clip(f.Items[1:])
	}
	return nil, nil
}

// stepIn returns a step of a journal, or the zero value.
func stepIn(journal [][]byte, number msg.StepNumber) msg.Step {
	for _, item := range journal {
		entry, _ := msg.DecodeEntry(item) // The steps of a newer version are unknown.
		if number > 0 && int(number) <= len(entry.Steps) {
			return entry.Steps[number-1]
		}
		number -= msg.StepNumber(len(entry.Steps))
	}
	return msg.Step{}
}

// wasRefused reports whether the run of an instance is that of a deputy whose start the other application has refused.
// Such a start has begun nothing there, so it must leave the id free.
func (i *instance) wasRefused() bool {
	w := i.workflow()
	if w.Status != msg.WorkflowFailed || !i.kind.isDeputy() {
		return false
	}

	run := msg.Ref{Kind: msg.WorkflowOfDeputy(i.ref.Kind), Key: i.ref.Key}
	return msg.IsStartConflict(w.Err, run) || !crossing.FateOf(i.journal()).IsAccepted
}
