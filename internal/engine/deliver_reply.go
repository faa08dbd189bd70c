package engine

import (
	"cmp"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file answers the messages of sources, and finds the receivers of late replies. Each message of a source gets
// exactly one reply: see msg.ReplyTo.Receipt.

// wantsReceipt reports whether an input comes from a source. The outcome of a source's own task does not.
func (in *input) wantsReceipt() bool {
	return wantsEarlyReply(in.message.ReplyTo) && wantsReply(in.message)
}

// wantsEarlyReply reports whether a caller is a source that does not wait for the end, as other callers do.
func wantsEarlyReply(to msg.ReplyTo) bool { return to.Receipt() && to.Step&msg.ReceiptAtEnd == 0 }

// sendReceipt writes into a record that a message of a source has taken effect.
func (p *Partition) sendReceipt(r *msg.Record, sender msg.Ref, to *msg.ReplyTo) {
	p.sendReply(r, sender, to, &msg.Answer{}, "")
}

// confirmSignal sends the receipt for an input that a run consumes, if a source has sent it.
func (in *input) confirmSignal(p *Partition, r *msg.Record) {
	if in.wantsReceipt() {
		p.sendReceipt(r, in.target.ref, &in.message.ReplyTo)
	}
}

// startsQueuedRun reports whether an input makes or joins a run that waits for its permit. The receipt waits,
// too, so the bounds of a source also bound its waiting runs.
func (in *input) startsQueuedRun(r *msg.Record) bool {
	return in.mode() == msg.ModeWorkflow && cmp.Or(r.Workflow, in.target.workflow()).Queued
}

// sendReceipts answers the sources among the callers of a run, and removes them from its header.
func (p *Partition) sendReceipts(r *msg.Record, w *msg.Workflow) {
	if !slices.ContainsFunc(w.Callers, wantsEarlyReply) {
		return
	}
	for _, to := range w.Callers {
		if wantsEarlyReply(to) {
			p.sendReceipt(r, r.Instance, &to)
		}
	}
	w.Callers = slices.DeleteFunc(slices.Clone(w.Callers), wantsEarlyReply)
	if len(w.Callers) == 0 {
		w.Callers = nil
	}
}

// needsOwnRun reports whether a start stands for an item of a source or a topic that is no repeat, even with the run's input.
// Its refusal is a dead letter. See docs/design/sources-and-sinks.md#an-accepted-item-has-one-fate.
func needsOwnRun(m *msg.Message) bool {
	if m.OnConflict == msg.ConflictRenew {
		return m.Marks.Start().OwnRun
	}
	return m.OnConflict == msg.ConflictReject && (&msg.Kind{Name: m.Sender.Kind}).Hidden()
}

// addresses finds the receivers of late replies. A program keeps their addresses in its state, where a change of
// partitions or affinities cannot reach them. See docs/design/backups.md#transfers.
type addresses struct{ p *Partition }

// present returns a stored address with the partition that gets its reply now.
func (a addresses) present(to msg.ReplyTo) msg.ReplyTo {
	if to.Workflow() && a.p.locks.Knows(to.Target.Kind) { // during a deployment, only other nodes may know it
		to.Origin = a.p.partitionOf(to.Target, "")
	} else {
		to.Origin = to.Origin.Within(a.p.config.Partitions)
	}
	return to
}

// onward returns the address of clients that were expected in this partition. If their answer is not pending here,
// a move has put it into the partition of its id.
func (a addresses) onward(to msg.ReplyTo) msg.ReplyTo {
	to.Origin = a.p.config.Partition
	if home := to.Invocation.Partition().Within(a.p.config.Partitions); home != to.Origin && !a.p.answers.IsPending(to.Invocation) {
		to.Origin = home
	}
	return to
}
