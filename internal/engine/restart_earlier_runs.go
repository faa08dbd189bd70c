package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file keeps the runs that a restart or a replacing start has ended. Each is a list of the instance,
// so rows and exports contain it, and no record contains its journal a second time.

// earlierRuns returns the lists with the earlier runs, oldest first.
func (i *instance) earlierRuns() []*field.Field {
	if w := i.workflow(); w == nil || w.Lineage == nil {
		return nil
	}
	place, _ := i.field(msg.EarlierPrefix)
	return i.fields[place:]
}

// earlierHeader returns the header in the list of an earlier run.
func earlierHeader(f *field.Field) *msg.Workflow {
	w, err := msg.DecodeWorkflow(f.Items[0])
	invariant.Check(err == nil, "header of %s: %v", f.Name, err)
	return w
}

// retireRun writes into a record that the present run, if there is one, becomes an earlier one. It
// returns the lineage of the next run, which a sender has started with marks.
func (i *instance) retireRun(r *msg.Record, sender msg.Ref, marks msg.Marks) msg.Lineage {
	w := i.workflow()
	if w == nil {
		return msg.Lineage{}
	}
	i.dropRequests(r)
	if !w.Tombstone {
		kept := i.earlierRuns()
		forgetRuns(r, kept[:max(len(kept)+1-msg.EarlierRunsMax, 0)])
		r.Changes = append(r.Changes, msg.Change{Kind: msg.ChangeRetire})
	}
	return msg.Lineage{Earlier: w.LineageOrZero().Earlier + 1, RestartedBy: msg.OriginOf(sender, marks), Replaced: true}
}

// forgetRuns writes into a record that earlier runs are deleted.
func forgetRuns(r *msg.Record, runs []*field.Field) {
	for _, f := range runs {
		r.Changes = append(r.Changes, msg.Change{Kind: msg.ChangeClear, Field: f.Name})
	}
}

// retire applies a ChangeRetire.
func (f folding) retire() {
	i := f.i
	invariant.Check(i.workflow() != nil && f.r.Workflow != nil, "%s: record %d retires a run without a header", i.ref, f.r.Index)

	w := *i.workflow()
	if !w.Status.Ended() {
		lineage := w.LineageOrZero()
		lineage.TerminatedBy = f.r.Workflow.LineageOrZero().RestartedBy
		w.SetLineage(lineage)
		w.Status = msg.WorkflowTerminated
		w.EndedAt = f.r.Time
		w.Err = msg.Errorf(msg.CodeCancelled, "%s was terminated: it was restarted", i.ref)
		w.Callers = nil
		w.Promises = nil
		w.Locks = nil
		w.Chain = nil
	}

	journal, list := i.journal(), i.listField(msg.EarlierField(w.Run))
	list.Append(msg.AppendWorkflow(nil, &w))
	for _, entry := range journal {
		list.Append(entry)
	}
	i.clear(msg.JournalField)
}

// keptRuns returns the headers of the earlier runs and of the present one, without inputs and outputs.
func (i *instance) keptRuns() (list []*msg.Workflow) {
	for _, f := range i.earlierRuns() {
		list = append(list, earlierHeader(f))
	}
	list = append(list, new(*i.workflow()))
	for _, w := range list {
		w.Begin = nil
		w.Output = msg.Payload{}
		w.Callers = nil
		w.Progress = nil
	}
	return list
}

// earlierHistory replies with the header and the journal of the earlier run that the request names.
func (q request) earlierHistory(i *instance) {
	f := i.fieldNamed(msg.EarlierField(q.Holder.Run))
	if f == nil {
		q.reply(i.index, msg.Reply{Err: msg.NotFound("%s has no run %d, or it has expired: list its runs", q.Target, q.Holder.Run)})
		return
	}
	state := &msg.Snapshot{Version: i.version, Fields: msg.Journal(slices.Clip(f.Items[1:]))}
	q.reply(i.index, msg.Reply{Found: true, Version: i.version, Workflow: earlierHeader(f), State: state, Workflows: i.keptRuns()})
}

// expireRun deletes the oldest run of an id if its retention is over.
func (p *Partition) expireRun(i *instance) {
	switch earlier := i.earlierRuns(); {
	case !i.hasEndedRun() || i.retainedUntil(&p.config.Limits, &p.expiry) > p.now:
		p.armTTL(i) // it has begun again since
	case len(earlier) > 0:
		r := p.recordOf(i)
		forgetRuns(r, earlier[:1])
		p.commit(r)
	default:
		p.forgetWorkflow(i)
	}
}

// hasEndedRun reports whether the instance has a run that will expire.
func (i *instance) hasEndedRun() bool {
	w := i.workflow()
	return (w != nil && w.Status.Ended() && !w.Tombstone) || w.IsErased() || len(i.earlierRuns()) > 0
}

// oldestRun returns the header of the oldest run that is kept.
func (i *instance) oldestRun() *msg.Workflow {
	if earlier := i.earlierRuns(); len(earlier) > 0 {
		return earlierHeader(earlier[0])
	}
	return i.workflow()
}
