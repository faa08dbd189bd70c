package translate

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/engine/rewind/family"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file translates the options of restarts, and describes who has acted on a run.

// RestartOptions returns the options of a restart.
func RestartOptions(r *client.Request) (options msg.RestartOptions, _ *msg.Error) {
	switch r.CompletedChildren {
	case "":
	case client.KeepCompleted:
		options = msg.RestartKeepCompleted
	case client.RepeatCompleted:
		options = msg.RestartRepeatCompleted
	default:
		return 0, msg.Invalid("completed_children is %.100q: want keep or repeat", r.CompletedChildren)
	}
	if r.Force {
		options |= msg.RestartForce
	}
	if r.DropSignals {
		options |= msg.RestartDropSignals
	}
	if r.RestartChildren {
		options |= msg.RestartChildren
	}
	return options, nil
}

// completedChildren returns the operator's answer in the options of a restart, or "".
func completedChildren(options msg.RestartOptions) string {
	switch {
	case options.Has(msg.RestartKeepCompleted):
		return client.KeepCompleted
	case options.Has(msg.RestartRepeatCompleted):
		return client.RepeatCompleted
	}
	return ""
}

// DryRestart returns the steps that a restart of a run would repeat, or its refusal. It only reads journals.
// A refusal because of undecided children comes with their list. Repaired has the children that would be restarted before.
func DryRestart(ctx context.Context, d Door, target msg.Ref, restart *msg.Request, repaired []msg.Ref) (answer.Bulk, *msg.Error) {
	reply, err := readForRestart(ctx, d, target)
	w := reply.Workflow
	switch {
	case isRemoteChild(d, target.Kind):
		return answer.Bulk{}, msg.RestartOfRemoteChild(target)
	case err != nil:
		return answer.Bulk{}, err
	case len(restart.Steps)+len(restart.Payload.Body) > 0 && isForeign(d, target.Kind):
		return answer.Bulk{}, msg.Invalid("%s restarts only from its beginning: give no step and no input", target)
	case w.Tombstone:
		return answer.Bulk{}, msg.Errorf(msg.CodeConflict, "the journal of %s does not contain its input", target)
	case restart.Holder.Run != 0 && restart.Holder.Run != w.Run:
		return answer.Bulk{}, msg.RunReplaced(target, restart.Holder.Run, w.Run)
	}

	stored, _ := storedEntries(reply.State)
	description := d.Describe()
	if err := rewind.CheckRepair(restart, description.Unrepeatable(), w, stored, w.Begin); err != nil {
		return answer.Bulk{}, err
	}

	cut, err := cutOf(restart, w, stored)
	if w.Paused { // its journal may lack the end of a child
		cut.OpenChild = ""
	}
	counted := answer.Bulk{Matched: 1, DryRun: true, Failures: []answer.BulkFailure{}, Repeats: answer.Repeats{Activities: cut.Repeats.Activities, Others: cut.Repeats.Others}}
	counted.AddSteps(repeatedSteps(cut.Repeats.Steps))
	if len(restart.Steps) == 0 && len(stored) > 0 {
		counted.Repeats.DroppedSignals = countStartingSignals(description.Kinds, target.Kind, w, stored)
	}
	if err != nil || isForeign(d, target.Kind) {
		counted.Repeats.Others += len(cut.Repeats.Calls)
		return counted, cmp.Or(err, cut.Refusal(restart.Restart, cut.Repeats.CallReasons()))
	}

	plan, err := planRestart(ctx, d, target, restart, &reply, cut)
	if err != nil {
		return counted, err
	}
	plan.Objections = slices.DeleteFunc(plan.Objections, func(o family.Objection) bool { return o.Futile && slices.Contains(repaired, o.Run) })
	for _, o := range plan.Objections {
		if !o.Futile {
			counted.Repeats.Others++
		}
	}
	counted.AddChildren(plan.children)
	return counted, plan.refusal(restart.Restart)
}

func repeatedSteps(steps []rewind.Repeat) []answer.RepeatedStep {
	return each(steps, func(r *rewind.Repeat) answer.RepeatedStep {
		return answer.RepeatedStep{Kind: r.Kind.String(), Name: r.Name, Count: 1}
	})
}

// countStartingSignals counts the starting signals that have reached a run, except those that it has left as dead letters.
// It counts none if the run has recorded which are unreceived, because a restart makes dead letters of those.
func countStartingSignals(kinds []msg.Kind, workflow string, w *msg.Workflow, stored [][]byte) (count int) {
	at := slices.IndexFunc(kinds, func(k msg.Kind) bool { return k.Name == workflow })
	if at < 0 {
		return 0
	}
	starting := map[string]bool{}
	for _, h := range kinds[at].Handlers {
		if h.StartsRun {
			starting[h.Name] = true
			for _, alias := range h.Aliases {
				starting[alias] = true
			}
		}
	}
	if len(starting) == 0 {
		return 0
	}

	journal, _ := rewind.Decode(stored) // the dry run reports the error
	if len(journal) > 0 && journal[len(journal)-1].Rules.Defaults() {
		return 0
	}
	for _, entry := range append(journal, msg.Entry{Deliveries: w.Begin}) {
		for _, d := range entry.Deliveries {
			if d.Kind == msg.DeliverySignal && starting[d.Name] {
				count++
			}
		}
	}
	return count - w.Buried.InJournal()
}

// CalleesOfRestart returns the children and the tail call's target that a run calls again after a restart.
func CalleesOfRestart(ctx context.Context, d Door, target msg.Ref, restart *msg.Request) ([]msg.Ref, *msg.Error) {
	reply := d.Do(ctx, &msg.Request{Operation: msg.OperationHistory, Mode: msg.ModeWorkflow, Target: target})
	if reply.Err != nil || reply.Workflow == nil {
		return nil, reply.Err
	}
	stored, _ := storedEntries(reply.State)
	journal, err := rewind.Decode(stored)
	ledger := rewind.Read(reply.Workflow, journal, reply.Workflow.Begin)
	step := cmp.Or(restart.Steps...)
	if step == msg.FailedStep {
		step = ledger.FromFailed(restart.Restart)
	}
	return ledger.Callees(step), err
}

// cutOf returns the cut that the partition of a run makes for a restart.
func cutOf(restart *msg.Request, w *msg.Workflow, stored [][]byte) (rewind.Cut, *msg.Error) {
	if len(restart.Steps) == 0 {
		return rewind.Whole(restart.Restart, w, stored, w.Begin), nil
	}
	return rewind.Before(restart.Steps[0], restart.Restart, w, stored, w.Begin)
}

// SetReason adds a caller's reason to a request for a workflow, unless it is empty. It shortens a long one.
func SetReason(r *msg.Request, reason string) {
	if reason == "" || (r.Mode == 0 && r.Operation != msg.OperationErase) || r.Mode == msg.ModeQuery {
		return
	}

	reason = strings.ToValidUTF8(reason, "\uFFFD")
	if len(reason) > msg.ReasonBytesMax {
		reason = strings.ToValidUTF8(reason[:msg.ReasonBytesMax-len("…")], "") + "…"
	}
	r.Marks.Update(func(marks *msg.RareMarks) { marks.Call.Reason = reason })
}

func originOf(o *msg.Origin) *answer.Origin {
	if o == nil || (o.Caller == "" && o.Reason == "" && o.Sender.Kind == "") { // it only names a request
		return nil
	}
	return &answer.Origin{Caller: o.Caller, Sender: senderOf(o.Sender), Reason: o.Reason}
}

func lineageOf(w *msg.Workflow) answer.Lineage {
	l := w.LineageOrZero()
	shown := answer.Lineage{CancelledBy: originOf(l.CancelledBy), TerminatedBy: originOf(l.TerminatedBy)}
	if l.Earlier > 0 && !w.Tombstone {
		shown.Restarted = &answer.Restart{
			By: originOf(l.RestartedBy), Replaced: l.Replaced, From: uint64(l.From), Force: l.Options.Has(msg.RestartForce),
			DropSignals: l.Options.Has(msg.RestartDropSignals), RestartChildren: l.Options.Has(msg.RestartChildren),
			CompletedChildren: completedChildren(l.Options),
		}
	}
	return shown
}

// keptRuns describes the runs in the reply to a History request.
func keptRuns(target msg.Ref, reply *msg.Reply) []answer.KeptRun {
	return each(reply.Workflows, func(of **msg.Workflow) answer.KeptRun {
		w := *of
		run := answer.KeptRun{Workflow: summarise(target, w), Lineage: lineageOf(w)}
		if w.Err != nil {
			run.Error = failureOf(w.Err)
		}
		return run
	})
}

// isEarlier reports whether the reply to a History request is about a run that another has replaced.
func isEarlier(reply *msg.Reply) bool {
	return len(reply.Workflows) > 0 && reply.Workflows[len(reply.Workflows)-1].Run != reply.Workflow.Run
}

func compensationOf(s *msg.Step) *answer.Compensation {
	switch {
	case s.Undo.From == 0:
		return nil
	case s.Undo.Cleanup:
		return &answer.Compensation{Kind: "cleanup", Undoes: uint64(s.Undo.From)}
	}
	return &answer.Compensation{Kind: "on_failure", Undoes: uint64(s.Undo.From)}
}
