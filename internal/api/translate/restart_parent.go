package translate

import (
	"context"
	"maps"
	"regexp"
	"strings"
	"sync"

	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/engine/rewind/family"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file refuses the restart of a child that is repaired through its parent. No run would get the child's result,
// and its work would be done again by the successor that the parent's restart starts (docs/design/restarts.md#children-with-a-generated-id).

// generatedID matches the ids that may contain msg.NamingDigits of a generated one. Other runs cost no read.
var generatedID = regexp.MustCompile(`[0-9a-f]{8}`)

// ancestorsMax bounds the ancestors through which a generated id is followed, since ids can start each other.
const ancestorsMax = 16

// Parents finds the parents of the children that one restart selects. A run stores only a hash of its parent's id, so
// that takes a search in the index of runs. It is safe for concurrent use.
type Parents struct {
	door    Door
	restart *msg.Request

	mutex  sync.Mutex
	reader descendants
	search parentSearch
	lost   map[msg.Ref]map[msg.Ref]bool // see rewind.Ledger.LostChildren; of all kept runs of an id
	heirs  map[msg.Ref]msg.Starter      // the targets of hasReplacedHeir, with the starters of their senders
}

// NewParents returns the Parents for a restart, whose target does not matter.
func NewParents(d Door, restart *msg.Request) *Parents {
	return &Parents{
		door: d, restart: restart, reader: descendants{door: d, denied: map[msg.Ref]bool{}},
		search: parentSearch{wanted: map[msg.Starter]bool{}, found: map[msg.Starter]msg.Ref{}},
		lost:   map[msg.Ref]map[msg.Ref]bool{}, heirs: map[msg.Ref]msg.Starter{},
	}
}

// Suspect reads a run, and returns its starter if the run may be such a child, or else 0. One search serves all
// suspects so far.
func (p *Parents) Suspect(ctx context.Context, run msg.Ref) (msg.Starter, *msg.Error) {
	if !generatedID.MatchString(run.Key) {
		return 0, nil
	}
	h, err := descendants{door: p.door, denied: map[msg.Ref]bool{}}.read(ctx, msg.Holder{Workflow: run})
	if err != nil && (err.Retryable() || err.Unknown()) {
		return 0, err
	}
	if err != nil || !isUnsuccessfulChild(h.Workflow) { // the restart reports a final error itself
		return 0, nil
	}

	// No successor would undo what this run has left.
	if steps := p.restart.Steps; len(steps) > 0 && ledgerOf(h).RepairsCompensation(steps[0], p.restart.Restart) {
		return 0, nil
	}

	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.search.want(h.Workflow)
	return h.Workflow.Starter, nil
}

func isUnsuccessfulChild(w *msg.Workflow) bool {
	return w != nil && w.Starter > msg.StarterOutside && w.Status.Ended() && w.Status != msg.WorkflowCompleted
}

func ledgerOf(h family.History) *rewind.Ledger {
	journal, _ := rewind.Decode(h.Journal) // an unreadable journal is no evidence
	return rewind.Read(h.Workflow, journal, h.Workflow.Begin)
}

// Refusal returns the reason why a suspect is repaired through its parent, or "".
func (p *Parents) Refusal(ctx context.Context, child msg.Ref, starter msg.Starter) (string, *msg.Error) {
	p.mutex.Lock()
	defer p.mutex.Unlock()

	for range ancestorsMax {
		parent, err := p.search.find(ctx, p.door, starter)
		if err != nil || parent.Kind == "" {
			return "", err
		}
		lost, err := p.lostBy(ctx, parent)
		if next := p.heirs[child]; err == nil && next != 0 {
			child, starter = parent, next
			continue
		}
		replaced, isLost := lost[child]
		switch {
		case err != nil || !isLost:
			return "", err
		case replaced:
			return p.reason(parent), nil
		case !generatedID.MatchString(parent.Key) || !strings.Contains(child.Key, parent.Key):
			return "", nil
		}

		// The child is named after its parent, so it is replaced if the parent is.
		h, err := p.reader.read(ctx, msg.Holder{Workflow: parent})
		if err != nil || !isUnsuccessfulChild(h.Workflow) {
			return "", err
		}
		child, starter = parent, h.Workflow.Starter
	}
	return "", nil
}

func (p *Parents) reason(parent msg.Ref) string {
	name := parent.String()
	if p.reader.denied[parent] {
		name = "a parent outside your limits"
	}
	return "the run is repaired through " + name + ", which has generated its id and expects no result from it: " +
		"a restart of that parent starts another child"
}

// lostBy returns the lost children of the kept runs of an id.
func (p *Parents) lostBy(ctx context.Context, parent msg.Ref) (map[msg.Ref]bool, *msg.Error) {
	if lost, known := p.lost[parent]; known {
		return lost, nil
	}
	present, err := p.reader.read(ctx, msg.Holder{Workflow: parent})
	if err != nil || present.Workflow == nil {
		return nil, err
	}

	lost := map[msg.Ref]bool{}
	for _, kept := range present.Kept {
		if kept.Run == present.Workflow.Run {
			continue
		}
		earlier, err := p.reader.read(ctx, msg.Holder{Workflow: parent, Run: kept.Run})
		if err != nil {
			return nil, err
		}
		if earlier.Workflow != nil {
			maps.Copy(lost, ledgerOf(earlier).LostChildren(true))
		}
	}
	maps.Copy(lost, ledgerOf(present).LostChildren(present.Workflow.Status.Ended()))
	p.lost[parent] = lost
	if hasReplacedHeir(parent, present) {
		p.heirs[present.Workflow.Next] = present.Workflow.Starter
	}
	return lost, nil
}

// hasReplacedHeir reports whether a child has handed its parent on with a tail call, to a target that is replaced if
// the child is. Such a child has completed, so only its parent knows of the target's failure.
func hasReplacedHeir(child msg.Ref, h family.History) bool {
	w := h.Workflow
	if w.Status != msg.WorkflowCompleted || !w.HandedOver() || w.Starter <= msg.StarterOutside || !generatedID.MatchString(child.Key) {
		return false
	}
	return strings.Contains(w.Next.Key, child.Key) || ledgerOf(h).FreshIDs(0).Name(w.Next)
}

// refuseChild returns the refusal of a restart that lacks force and whose run is repaired through its parent, or nil.
func refuseChild(ctx context.Context, d Door, restart *msg.Request) *msg.Error {
	if restart.Restart.Has(msg.RestartForce) {
		return nil
	}
	parents := NewParents(d, restart)
	starter, err := parents.Suspect(ctx, restart.Target)
	if starter == 0 {
		return err
	}
	reason, err := parents.Refusal(ctx, restart.Target, starter)
	if reason == "" {
		return err
	}

	// Force overrides all reasons at once, so the refusal lists the run's own ones, too.
	reason += ", so force the restart of this one only if its work is wanted without the parent"
	switch _, own := DryRestart(ctx, d, restart.Target, restart, nil); {
	case own == nil:
		return msg.Errorf(msg.CodeConflict, "%s", reason)
	case own.Code == msg.CodeConflict:
		return msg.Errorf(msg.CodeConflict, "%s; %s", reason, own.Message)
	default:
		return own
	}
}
