package engine

import (
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file carries out the decisions of a restart about the descendants of its run
// (docs/design/restarts.md#the-plan-for-descendants). The record of the restart sends the verdicts, so a crash leaves both or neither.
// The new run waits until all are confirmed, because the start of a grandchild takes another way, and could overtake its verdict.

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

// The code below makes the verdicts on children that began after a restart had read their parent. The plan lacks such a child, so its
// own partition decides whether the verdict applies.

// lateRepeat is the verdict on a refund that has completed during a restart, and on its descendants.
var lateRepeat = msg.Verdict{Unread: 1, Repeats: true}

// verdictsToSend returns the verdicts of a restart's plan, and one for each other child that the restart cancels.
func (q request) verdictsToSend(i *instance, cut *rewind.Cut) []msg.RunVerdict {
	if q.Plan == nil {
		return nil
	}

	list := slices.DeleteFunc(slices.Clone(q.Plan.Verdicts), rewind.IsForLineage)
	if !i.runsFunction() {
		return list
	}

	judged := map[msg.Ref]bool{i.ref: true}
	for _, v := range list {
		judged[v.Run.Workflow] = true
	}
	unread := msg.Verdict{Unread: 1}
	if q.Restart.Has(msg.RestartKeepCompleted) {
		unread.Unread = msg.AllRead
	}

	// A busy run may have called further children since the plan was made. Their verdicts name no run number.
	for _, c := range i.callsFrom(cut.From) {
		if c.Awaited && !judged[c.Target] {
			list = append(list, msg.RunVerdict{Run: msg.Holder{Workflow: c.Target}, Verdict: unread})
		}
	}
	return list
}

// takesVerdict reports whether a verdict applies to the present run. One without a number is for the sender's own child.
// One on an open loop also applies to its later passes.
func (i *instance) takesVerdict(v msg.RunVerdict, sender msg.Ref) bool {
	w := i.workflow()
	if w == nil || w.Tombstone {
		return false
	}

	isOwn := w.Starter == msg.StarterOf(sender) && i.kind != nil && !i.kind.isForeign()
	switch {
	case v.Verdict == lateRepeat:
		// If the run has handed over, the reply has come from the target of its tail call.
		isCalled := v.Run.Run == w.Run || v.Run.Run == 0 || w.HandedOver()
		return isOwn && isCalled && w.Status == msg.WorkflowCompleted && !i.kind.Tombstones && !w.LineageOrZero().Verdict.Repeats
	case v.Run.Run == 0:
		return isOwn && i.runsFunction()
	}

	sameRun := v.Run.Run == w.Run
	laterPass := w.Follows && w.Run > v.Run.Run
	return sameRun || (laterPass && !v.Verdict.Repeats)
}

// forLaterPass returns the verdict on a loop for one of its passes that the restart has not read.
func forLaterPass(v msg.Verdict) msg.Verdict {
	if v.Unread != msg.AllRead {
		v.Unread = min(v.Unread, 1)
	}
	return v
}

// passVerdictOn writes the verdicts that follow from one which the run has just taken.
func (f runRecord) passVerdictOn(v msg.Verdict) {
	switch {
	case v == msg.VerdictRepaired: // the run does not start over
	case v == lateRepeat:
		f.repeatChildren(func(c rewind.Call) bool { return c.Succeeded || c.Tail })
	case v.Unread != msg.AllRead && f.w.Status.Ended():
		// The cancellation was faster than the verdict, so the run's last record has not marked its refunds.
		f.repeatRefunds()
	}
}

// repeatRefunds lets the children of the compensations run again, for a run that starts over. Its next failure needs them.
func (f runRecord) repeatRefunds() {
	f.repeatChildren(func(c rewind.Call) bool { return c.Succeeded && c.Undoes })
}

func (f runRecord) repeatChildren(selects func(rewind.Call) bool) {
	// The record is not applied yet, so its entries are missing from the stored journal.
	stored := slices.Clip(f.i.journal())
	for _, c := range f.Changes {
		if c.Kind == msg.ChangeAppend && c.Field == msg.JournalField {
			stored = append(stored, c.Value)
		}
	}
	journal, _ := rewind.Decode(stored) // no restart could read more of it

	var list []msg.RunVerdict
	for _, c := range rewind.Read(f.w, journal, nil).Calls(0) {
		if selects(c) && f.p.kinds[c.Target.Kind].isWorkflow() {
			list = append(list, msg.RunVerdict{Run: msg.Holder{Workflow: c.Target, Run: c.Run}, Verdict: lateRepeat})
		}
	}
	verdicts{f.p}.send(f.Record, list)
}
