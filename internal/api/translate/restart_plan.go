package translate

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/engine/rewind/family"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file reads the descendants of a run for its restart, on whichever nodes they are (docs/design/restarts.md#the-plan-for-descendants).

const (
	plansMax      = 8 // for one restart
	exactPlansMax = 3 // of those. A run that outdates them all is busy, and may go on while its children are read
)

// Restart is Door.Do for a restart.
func Restart(ctx context.Context, d Door, restart *msg.Request) msg.Reply {
	if err := refuseChild(ctx, d, restart); err != nil {
		return msg.Reply{Err: err}
	}
	return SendRestart(ctx, d, restart)
}

// SendRestart is Restart for a caller that has asked Parents. The run's partition asks for a plan if it needs one, after
// it has recognised a repeated request and made its own checks.
func SendRestart(ctx context.Context, d Door, restart *msg.Request) msg.Reply {
	reply := do(ctx, d, new(*restart))
	for n := range plansMax {
		// An error that comes with the run is the partition's request for a plan.
		if reply.Err == nil || reply.Workflow == nil {
			return reply
		}

		stored, _ := storedEntries(reply.State)
		cut, _ := cutOf(restart, reply.Workflow, stored) // the partition has made the same one
		plan, err := planRestart(ctx, d, restart.Target, restart, &reply, cut)
		if err == nil {
			err = plan.refusal(restart.Restart)
		}
		if err != nil {
			return msg.Reply{Err: err}
		}

		// The run's calls keep changing. From now on only the covered ones have to be as they were read, or
		// a busy run could never be restarted (docs/design/restarts.md#the-plan-for-descendants).
		if n >= exactPlansMax {
			plan.Basis = plan.LooseBasis
		}

		planned := *restart
		planned.Plan = &plan.RestartPlan
		reply = do(ctx, d, &planned)
	}
	return reply
}

// readForRestart returns the history of a run.
func readForRestart(ctx context.Context, d Door, target msg.Ref) (msg.Reply, *msg.Error) {
	reply := d.Do(ctx, historyRequest(msg.Holder{Workflow: target}))
	switch {
	case reply.Err != nil:
		return reply, reply.Err
	case reply.Workflow == nil:
		return reply, NeverBegun(target)
	}
	return reply, nil
}

func historyRequest(run msg.Holder) *msg.Request {
	return &msg.Request{Operation: msg.OperationHistory, Mode: msg.ModeWorkflow, Target: run.Workflow, Holder: msg.Holder{Run: run.Run}}
}

func storedRun(reply *msg.Reply) family.History {
	journal, _ := storedEntries(reply.State)
	return family.History{Workflow: reply.Workflow, Journal: journal, Kept: reply.Workflows}
}

// restartPlan is a plan with all that the operator gets to see of it.
type restartPlan struct {
	family.Plan
	cut      rewind.Cut
	reader   descendants
	children []answer.CompletedChild
}

// planRestart decides about the descendants of the run in a reply.
func planRestart(ctx context.Context, d Door, target msg.Ref, restart *msg.Request, reply *msg.Reply, cut rewind.Cut) (*restartPlan, *msg.Error) {
	reader := descendants{door: d, denied: map[msg.Ref]bool{}}
	description := d.Describe()
	asked := family.Restart{
		Target: target, Old: storedRun(reply), From: cut.From, Repairs: rewind.IsRepair(restart), Options: restart.Restart, Kinds: description.Kinds,
		Read: func(run msg.Holder) (family.History, *msg.Error) { return reader.read(ctx, run) },
	}
	if asked.Repairs {
		asked.AtMostOnce = description.Unrepeatable()
	}
	plan, err := family.Decide(asked)
	if err == nil {
		err = rewind.RefuseRepeats(reader.showRepeats(plan.Repeaters), asked.From)
	}
	return &restartPlan{plan, cut, reader, each(plan.Children, reader.show)}, err
}

// refusal returns the error of a restart that lacks an answer about completed children, or force, or both. It may be nil.
func (p *restartPlan) refusal(options msg.RestartOptions) *msg.Error {
	undecided, unforced := refuseUndecided(p.children), p.cut.Refusal(options, p.reader.showObjections(p.Objections))
	if undecided == nil || unforced == nil {
		return cmp.Or(undecided, unforced)
	}
	return msg.Errorf(msg.CodeConflict, "%s; %s", undecided.Message, unforced.Message)
}

// descendants reads runs for a restart. The decision must not depend on the caller's limits, so it also
// reads the runs outside of those, but does not name them.
type descendants struct {
	door   Door
	denied map[msg.Ref]bool
}

func (r descendants) read(ctx context.Context, run msg.Holder) (family.History, *msg.Error) {
	reply := r.door.Do(ctx, historyRequest(run))
	if reply.Err != nil && reply.Err.Code == msg.CodeDenied {
		r.denied[run.Workflow] = true
		own := historyRequest(run)
		own.Hidden = true
		reply = r.door.Do(ctx, own)
	}
	if reply.Err != nil && (reply.Err.Code == msg.CodeNotFound || reply.Err.Code == msg.CodeInvalidArgument) { // no run can have an invalid id
		return family.History{}, nil
	}
	return storedRun(&reply), reply.Err
}

func (r descendants) show(c *family.Child) answer.CompletedChild {
	shown := answer.CompletedChild{Decision: c.Decision.String(), Reason: c.Reason}
	if ref := c.Run.Workflow; !r.denied[ref] {
		shown.Name, shown.ID = ref.Kind, ref.Key
		shown.Run = uint64(c.Run.Run)
	}
	return shown
}

func (r descendants) showRepeats(children []family.Repeater) (list []rewind.Unrepeatable) {
	for _, child := range children {
		for _, step := range child.Steps {
			step.Child = child.Run.String()
			if r.denied[child.Run] {
				step.Child, step.Activity = "a child", "an activity"
			}
			list = append(list, step)
		}
	}
	return list
}

func (r descendants) showObjections(objections []family.Objection) (reasons []string) {
	for _, o := range objections {
		if r.denied[o.Run] {
			reasons = append(reasons, "a child outside your limits "+cmp.Or(o.Reason, "would repeat steps that may have taken effect"))
			continue
		}
		if o.Reason != "" {
			reasons = append(reasons, o.Run.String()+" "+o.Reason)
		}
		for _, step := range o.Steps {
			reasons = append(reasons, step.Reason(o.Run.String()))
		}
	}
	return reasons
}

// refuseUndecided returns the refusal of a restart with undecided children, or nil.
func refuseUndecided(children []answer.CompletedChild) *msg.Error {
	open := slices.DeleteFunc(slices.Clone(children), func(c answer.CompletedChild) bool { return !c.IsUndecided() })
	if len(open) == 0 {
		return nil
	}
	others := ""
	if len(open) > 1 {
		others = fmt.Sprintf(", and %d more that a dry run lists", len(open)-1)
	}
	return msg.Errorf(msg.CodeConflict, "decide about the child %s (%s)%s: restart with --completed-children keep or repeat", open[0].Label(), open[0].Reason, others)
}
