package engine

import (
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file carries out the decisions of a restart about the descendants of its run (docs/adr/0165). The record of
// the restart sends the verdicts, so a crash leaves both or neither. The new run waits until all are confirmed, because
// the start of a grandchild takes another way, and could overtake its verdict.

// verdicts is the part of a partition that sends and receives verdicts.
type verdicts struct{ p *Partition }

// decidedSuffix ends msg.Lineage.Renewal of a restart that has sent verdicts to the runs that it knew.
const decidedSuffix = " decided"

// verdictBytes is about the size of a verdict in a record, without its addresses.
const verdictBytes = 96

// nameRun adds the number of a run to the reply with its outcome, if a step waits for that.
func (verdicts) nameRun(reply *msg.Message, w *msg.Workflow) {
	if w != nil && w.Status.Ended() && reply.ReplyTo.Step > 0 {
		reply.Marks.SetRun(w.Run)
	}
}

// checkPlan returns the refusal of a restart whose plan is missing, outdated or too large, or nil. In the
// first two cases the reply has the run, from which the caller makes a plan.
func (v verdicts) checkPlan(plan *msg.RestartPlan, i *instance, cut *rewind.Cut) *msg.Reply {
	w := *i.workflow()
	w.Begin = i.undelivered()
	calls := i.callsFrom(cut.From)
	switch {
	case plan == nil && (len(calls) == 0 || i.kind.isForeign()):
		return nil
	case plan == nil || (plan.Basis != rewind.BasisOf(&w, calls) && plan.Basis != rewind.LooseBasisOf(&w, calls)):
		return &msg.Reply{
			Err:      msg.Errorf(msg.CodeConflict, "the children of %s have changed while the restart read them: pause the run, and try again", i.ref),
			Workflow: &w, Workflows: i.keptRuns(), State: &msg.Snapshot{Fields: msg.Journal(slices.Clone(i.journal()))},
		}
	}

	// The record of the restart sends all verdicts, so they have to fit into it.
	bytes := 0
	for _, verdict := range plan.Verdicts {
		bytes += verdictBytes + len(i.ref.String()) + 2*len(verdict.Run.Workflow.String())
	}
	if limit := v.p.config.Limits.RecordBytesMax; bytes > limit {
		return &msg.Reply{Err: msg.Errorf(msg.CodePayloadTooLarge,
			"the list of %d children has %d bytes, the limit is %d: restart from a later step, or restart the children", len(plan.Verdicts), bytes, limit)}
	}
	return nil
}

// callsFrom returns the calls of the present run that a restart from a step does not keep.
func (i *instance) callsFrom(step msg.StepNumber) []rewind.Call {
	journal, _ := rewind.Decode(i.journal()) // a restart from the beginning is the repair of an unreadable one
	return rewind.Read(i.workflow(), journal, i.undelivered()).Calls(step)
}

// send writes verdicts into a record. The handler of each message is its key in msg.VerdictsField.
func (v verdicts) send(r *msg.Record, list []msg.RunVerdict) {
	for n, verdict := range list {
		key := strconv.FormatUint(uint64(v.p.index+1), 10) + "." + strconv.Itoa(n)
		r.Changes = append(r.Changes, msg.Change{Kind: msg.ChangePut, Field: msg.VerdictsField, Key: key})
		v.post(r, &msg.Message{Kind: msg.MessageVerdict, Sender: r.Instance, Target: verdict.Run.Workflow, Handler: key, Payload: verdict.Payload()})
	}
}

func (v verdicts) post(r *msg.Record, m *msg.Message) {
	v.p.channels.Send(r, m, v.p.partitionOf(m.Target, ""))
}

// receive stores a verdict with its run, unless another one has replaced that. It confirms the verdict in any case.
func (v verdicts) receive(m *msg.Message) {
	got, err := msg.DecodeRunVerdict(m.Payload)
	invariant.Check(err == nil, "verdict on %s: %v", m.Target, err)

	r := v.p.record(msg.RecordStep)
	r.Consumed = append(r.Consumed, m.ID)
	if i := v.p.findInstance(m.Target); i != nil && i.takesVerdict(got, m.Sender) {
		r.Instance = i.ref
		if got.Run.Run != i.workflow().Run {
			got.Verdict = forLaterPass(got.Verdict)
		}
		r.Workflow = withVerdict(*i.workflow(), got.Verdict)
		runRecord{r, v.p, i, r.Workflow}.passVerdictOn(got.Verdict)
	}

	v.post(r, &msg.Message{Kind: msg.MessageVerdictAck, Sender: m.Target, Target: m.Sender, Handler: m.Handler})
	v.p.commit(r)
}

func withVerdict(w msg.Workflow, v msg.Verdict) *msg.Workflow {
	if l := w.LineageOrZero(); !l.Verdict.Repeats {
		l.Verdict = v
		w.SetLineage(l)
	}
	return &w
}

// receiveAck notes that a verdict is stored. After the last one, the restarted run begins.
func (v verdicts) receiveAck(m *msg.Message) {
	r := v.p.record(msg.RecordStep)
	r.Consumed = append(r.Consumed, m.ID)
	i := v.p.findInstance(m.Target)
	if i == nil || !i.awaitsVerdicts() { // it was erased
		v.p.commit(r)
		return
	}
	r.Instance = i.ref
	r.Changes = append(r.Changes, msg.Change{Kind: msg.ChangeRemove, Field: msg.VerdictsField, Key: m.Handler})
	v.p.commit(r)
	v.p.startNext(i)
}

// awaitsVerdicts reports whether a restart of the id has sent verdicts that are not confirmed yet.
func (i *instance) awaitsVerdicts() bool { return i.fieldNamed(msg.VerdictsField) != nil }

// refuseUndecided returns an error if a start would renew a run with a child about which no restart has decided.
// The caller's journal then shows the run to the next restart.
func (i *instance) refuseUndecided(start *msg.Message) *msg.Error {
	w := i.workflow()
	l := w.LineageOrZero()
	unseen := l.Verdict.Unread == 0
	if w.Status == msg.WorkflowCompleted || (unseen && (l.Superseded || !strings.HasSuffix(start.Marks.Restart().Renewal, decidedSuffix))) {
		return nil
	}

	journal, _ := rewind.Decode(i.journal()) // no restart could read more of it
	if unseen {
		if len(rewind.Read(w, journal, nil).Calls(0)) > 0 {
			return msg.Errorf(msg.CodeConflict, "%s has children about which the restart has not decided: restart its parent again", i.ref)
		}
	} else if child, found := rewind.LateChild(w, journal, l.Verdict); found {
		return msg.Errorf(msg.CodeConflict, "%s has completed during the restart, and may have been undone: restart the parent of %s again", child, i.ref)
	}
	return nil
}

// renew begins a run in place of one that a restart lets start over.
func (v verdicts) renew(in *input) {
	if err := in.target.refuseUndecided(in.message); err != nil {
		v.p.completeInput(in, &msg.Outcome{Err: err})
		return
	}
	v.p.beginRun(in)
}
