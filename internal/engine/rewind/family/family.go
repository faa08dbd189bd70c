// Package family decides which completed descendants of a run keep their results after a restart, and which run again.
//
// Invariants:
//
//  1. It only reads. The restart's own record sends the verdicts.
//  2. A completed child runs again only after compensations that have all succeeded, or by the operator's answer.
//  3. The answer applies only to children that would otherwise be undecided.
//  4. A verdict names a run by its number. Only the repeat of children that no journal names depends on a clock.
//
// See docs/design/restarts.md#the-plan-for-descendants.
package family

import (
	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// History is a run as it is stored. Workflow is nil if there is no such run.
type History struct {
	Workflow *msg.Workflow
	Journal  [][]byte
	Kept     []*msg.Workflow // the runs of its id
}

// Restart describes a restart that has not begun.
type Restart struct {
	Target  msg.Ref
	Old     History // its Workflow.Begin has the outcomes that the journal lacks
	From    msg.StepNumber
	Repairs bool // From stands for msg.FailedStep
	Options msg.RestartOptions
	Kinds   []msg.Kind

	AtMostOnce map[string]bool // the activities that descendants must not repeat; may be nil

	// Read returns a run of an id. The number 0 stands for the present one.
	Read func(run msg.Holder) (History, *msg.Error)
}

// Decision is the fate of a completed child. If several runs have called the child, the highest one counts.
type Decision uint8

// The decisions.
const (
	Keep Decision = iota
	Repeat
	Undecided // the restart is refused
)

// String returns the word for the decision in answers.
func (d Decision) String() string { return [...]string{"keep", "repeat", "undecided"}[d] }

// Child is a descendant that a new run could call again by its id.
type Child struct {
	Run      msg.Holder
	Decision Decision
	Reason   string
}

// Repeater is a descendant that would start over, and repeat activities of Restart.AtMostOnce.
type Repeater struct {
	Run   msg.Ref
	Steps []rewind.Unrepeatable
}

// Plan is the result of Decide. It must not be sent while a child is undecided.
type Plan struct {
	msg.RestartPlan
	LooseBasis msg.Fingerprint // takes the place of Basis for a busy run
	Children   []Child         // in the order of their first calls

	Repeaters []Repeater // the plan must not be sent if it has any

	Objections []Objection // the plan must not be sent if it has any, unless the restart is forced
}

// Decide reads the descendants that would start over, and decides about their completed children.
func Decide(r Restart) (Plan, *msg.Error) {
	p := &planner{
		reader: newReader(r), root: r.Target, lineage: r.Old.Workflow.LineageOrZero(), options: r.Options,
		walked: map[caller]bool{}, childAt: map[msg.Ref]int{}, verdictAt: map[msg.Holder]int{},
		renewed: map[msg.Ref]bool{}, again: map[msg.Ref][]*run{}, repairs: r.Repairs,
	}
	old := p.digest(r.Target, r.Old, r.From, r.Options)
	p.plan.Basis = rewind.BasisOf(r.Old.Workflow, old.calls)
	p.plan.LooseBasis = rewind.LooseBasisOf(r.Old.Workflow, old.calls)
	p.walk(caller{run: old, named: old, supersedes: !old.status.Ended() || !r.Old.Workflow.NextCaller.IsZero()})
	p.object(old, map[msg.Ref]bool{r.Target: true})
	if p.err == nil {
		p.err = p.hidden.addTo(&p.plan)
	}
	return p.plan, p.err
}
