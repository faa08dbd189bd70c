package program

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/byname"
	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// joined combines several programs.
type joined struct {
	first       Program
	all         []Program
	kinds       byname.Table[Program]
	activities  byname.Table[Program]
	refusals    byname.Table[func(*msg.Request) *msg.Error] // by kind, and by event after a space
	indexes     map[string]view.Func                        // by kind
	description Description
}

// Join combines several programs into one. The program that describes a kind or an
// activity serves it; the first program gets all others, and gives the name and the
// version. Descriptions must not overlap.
func Join(first Program, more ...Program) Program {
	j := &joined{first: first, all: append([]Program{first}, more...), indexes: map[string]view.Func{}}
	j.description = first.Describe()
	j.description.Kinds = slices.Clone(j.description.Kinds)
	j.description.Activities = slices.Clone(j.description.Activities)
	for n, p := range j.all {
		d := p.Describe()
		for _, k := range d.Kinds {
			j.kinds.Set(k.Name, p)
			j.refusals.Set(k.Name, d.Refuse)
			j.indexes[k.Name] = d.Index
		}
		for _, e := range d.Events {
			j.refusals.Set(" "+e.Name, d.Refuse)
		}
		for _, a := range d.Activities {
			j.activities.Set(a.Name, p)
		}
		if d.Services != nil {
			j.description.Services = d.Services
		}
		if n > 0 {
			j.description.Kinds = append(j.description.Kinds, d.Kinds...)
			j.description.Activities = append(j.description.Activities, d.Activities...)
			j.description.Events = append(slices.Clone(j.description.Events), d.Events...)
			j.description.Views = append(slices.Clone(j.description.Views), d.Views...)
			j.description.Indexes = append(slices.Clone(j.description.Indexes), d.Indexes...)
			j.description.Startup = append(slices.Clone(j.description.Startup), d.Startup...)
		}
	}
	j.description.Refuse = j.refuse
	j.description.Unknown, j.description.Index = j.unknown, j.index
	sorting.Slice(j.description.Kinds, func(a, b msg.Kind) int { return strings.Compare(a.Name, b.Name) })
	sorting.Slice(j.description.Activities, func(a, b Activity) int { return strings.Compare(a.Name, b.Name) })
	sorting.Slice(j.description.Events, func(a, b Event) int { return strings.Compare(a.Name, b.Name) })
	return j
}

// Describe implements Program.
func (j *joined) Describe() Description { return j.description }

// unknown calls Description.Unknown of every program: the kind of the entity may have
// been removed from its program.
func (j *joined) unknown(of msg.Ref, s *msg.Snapshot, yield func(Unknown, string)) {
	for _, p := range j.all {
		if unknown := p.Describe().Unknown; unknown != nil {
			unknown(of, s, yield)
		}
	}
}

// refuse is Description.Refuse of the program that serves the request.
func (j *joined) refuse(r *msg.Request) *msg.Error {
	refuse := j.refusals.Get(r.Target.Kind)
	if r.Operation == msg.OperationRaise {
		refuse = j.refusals.Get(" " + r.Handler)
	}
	if refuse == nil {
		return nil
	}
	return refuse(r)
}

// index is Description.Index of the program that serves the kind.
func (j *joined) index(c *view.Call) view.Result {
	if index := j.indexes[c.Ref.Kind]; index != nil {
		return index(c)
	}
	if c.Attribute != "" { // the program derives none
		return view.Result{}
	}
	return view.Result{Err: errors.New("kind " + c.Ref.Kind + " has no indexes")}
}

// Turn implements Program.
func (j *joined) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	if p := j.kinds.Get(t.Message.Target.Kind); p != nil {
		return p.Turn(ctx, t)
	}
	return j.first.Turn(ctx, t)
}

// Perform implements Program.
func (j *joined) Perform(ctx context.Context, t *msg.TaskRun, heartbeat func(detail msg.Payload)) *msg.TaskOutcome {
	if p := j.activities.Get(t.Task.Activity); p != nil {
		return p.Perform(ctx, t, heartbeat)
	}
	return j.first.Perform(ctx, t, heartbeat)
}

// Close closes the programs that implement io.Closer.
func (j *joined) Close() (err error) {
	for _, p := range j.all {
		if c, ok := p.(io.Closer); ok {
			err = errors.Join(err, c.Close())
		}
	}
	return err
}

// WorkflowCache is a program that keeps workflows in memory between their turns.
type WorkflowCache interface {
	// BoundWorkflows lowers that memory.
	BoundWorkflows(bytes int)
	// WatchMemory lets the program give up the turns of a run that would exhaust the memory.
	WatchMemory(Memory)
	// EvictIdleWorkflows discards the runs that have had no turn since its last call.
	EvictIdleWorkflows()
	// EvictErasedWorkflow discards the runs of an erased ID up to a number, also at the end of a late turn.
	EvictErasedWorkflow(target msg.Ref, last msg.Index)
	// EvictWorkflowsOf discards the runs of some partitions.
	EvictWorkflowsOf(partitions []msg.Partition)
}

// WorkflowCacheOf returns the part of a program that keeps workflows, or nil.
func WorkflowCacheOf(p Program) WorkflowCache {
	if j, ok := p.(*joined); ok {
		return WorkflowCacheOf(j.first)
	}
	cache, _ := p.(WorkflowCache)
	return cache
}
