package survey

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// troublesMax bounds the troubles of one type in the overview.
const troublesMax = 50

// Overview returns the overview, without the members about the node.
func (r *Reader) Overview(ctx context.Context) (*answer.Overview, *msg.Error) {
	c, err := r.takeCensus(ctx)
	if err != nil {
		return nil, err
	}
	d := r.config.Door.Describe()
	own := r.ownTallies(c.Tallies)
	o := &answer.Overview{
		App: d.App, CodeVersion: d.CodeVersion, AsOf: c.asOf.UTC(), Waiting: c.Waiting, Workflows: runCounts(own),
		Counters: answer.Counters{Turns: c.Turns, Reads: c.Reads, Activities: c.Activities, Records: c.Records},
		Troubles: []answer.Trouble{}, Omitted: c.omitted, Coverage: c.coverage, Partitions: c.Partitions, Unfit: c.Unfit, Checking: c.Checking,
		MemoryShort: c.Short, Census: c.described(), WaitingInternal: c.WaitingHidden,
	}
	addEndpoints(o, c.Tallies)
	o.HeavyRuns = heavyRuns(c.Heavy)
	if c.Oldest.Time > 0 {
		o.OldestWaiting = &answer.OldestInput{Kind: c.Oldest.Ref.Kind, Key: c.Oldest.Ref.Key, Handler: c.Oldest.Name, Since: c.Oldest.Time.Std()}
	}
	for _, t := range own {
		if t.Condition == msg.ConditionNone && r.shownKind(t.Kind) != "" {
			o.Entities += t.Count
		}
	}
	expected := func(t *msg.Tally) bool {
		return t.Condition == msg.ConditionFailed && scan.IsExpected(d.Expected, t.Err)
	}
	for _, condition := range []msg.Condition{msg.ConditionParked, msg.ConditionDeadLetter, msg.ConditionRetrying, msg.ConditionFailed} {
		if condition == msg.ConditionRetrying {
			o.Troubles = append(o.Troubles, r.remoteTroubles(c)...)
		}
		o.Troubles = append(o.Troubles, r.largest(o, own, func(t *msg.Tally) bool { return t.Condition == condition && !expected(t) })...)
	}
	o.Troubles = append(o.Troubles, r.noCode(c)...)
	o.Expected = r.largest(o, own, expected)
	o.UnreceivedSignals = r.unreceivedSignals(own)
	r.addInvocations(ctx, c, o)
	return o, nil
}

// unreceivedSignals counts the runs of each workflow that have ended with unreceived signals.
func (r *Reader) unreceivedSignals(tallies []msg.Tally) (groups []answer.UnreceivedSignals) {
	for _, t := range tallies {
		if scan.IsUnreceived(&t) && r.shownKind(t.Kind) == t.Kind {
			groups = append(groups, answer.UnreceivedSignals{Workflow: t.Kind, Cause: causeText(t.Cause), Count: t.Count, First: t.First.Std(), Last: t.Last.Std()})
		}
	}
	return groups
}

func heavyRuns(found []msg.HeavyRun) (runs []answer.HeavyRun) {
	for _, h := range found {
		runs = append(runs, answer.HeavyRun{Name: h.Ref.Kind, ID: h.Ref.Key, Activities: h.Activities, InputBytes: int64(h.Bytes)})
	}
	sorting.Slice(runs, func(a, b answer.HeavyRun) int {
		return cmp.Or(cmp.Compare(b.InputBytes, a.InputBytes), cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return runs
}

// largest returns the largest of the selected causes, and counts the others as omitted.
func (r *Reader) largest(o *answer.Overview, all []msg.Tally, selected func(*msg.Tally) bool) (troubles []answer.Trouble) {
	tallies := slices.DeleteFunc(slices.Clone(all), func(t msg.Tally) bool { return t.Cause == 0 || !selected(&t) })
	tallies, texts := joinOutages(tallies)
	for n, t := range tallies {
		if n >= troublesMax {
			o.Omitted += t.Count
			continue
		}
		troubles = append(troubles, answer.Trouble{
			Cause: causeText(t.Cause), Type: t.Condition.String(), Kind: t.Kind, Workflow: t.Condition == msg.ConditionFailed || r.isWorkflow(t.Kind),
			Handler: t.Handler, Count: t.Count, First: t.First.Std(), Last: t.Last.Std(), Key: t.Key, Error: errorOf(t.Err),
			Waiting: t.Waiting, Attempts: t.Attempts, NextTry: timeOf(t.Due), Texts: texts[t.Cause], Application: r.applicationOf(t.Kind),
		})
	}
	return troubles
}

var (
	formNames = map[msg.Form]string{msg.FormEntity: "entity", msg.FormWorkflow: "workflow", msg.FormMachine: "machine"}
	modeNames = map[msg.Mode]string{
		msg.ModeUpdate: "update", msg.ModeRead: "read", msg.ModeWorkflow: "run", msg.ModeSignal: "signal", msg.ModeQuery: "query", msg.ModeEvent: "event",
	}
)

// Kinds returns the kinds and workflows, by name.
func (r *Reader) Kinds(ctx context.Context) (*answer.Kinds, *msg.Error) {
	c, err := r.takeCensus(ctx)
	if err != nil {
		return nil, err
	}
	kinds := map[string]*answer.Kind{}
	for _, k := range r.config.Door.Describe().Kinds {
		if k.IsClosed() || k.Foreign {
			k.Handlers = nil // clients cannot call them
		}
		name := r.shownKind(k.Name)
		kinds[name] = &answer.Kind{Name: name, Form: formNames[k.Form], Doc: k.Doc, Handlers: each(k.Handlers, handlerOf), Application: r.applicationOf(k.Name)}
	}
	for _, t := range c.Tallies {
		name := r.shownKind(t.Kind)
		if r.isUnserved(t.Kind) {
			name = msg.ShownKind(t.Kind)
		}
		if t.Cause == 0 {
			kinds[name] = cmp.Or(kinds[name], &answer.Kind{Name: name, Form: "unknown", Handlers: []answer.Handler{}})
			kinds[name].Keys += t.Count
			kinds[name].Bytes += int64(t.Bytes)
		}
	}
	delete(kinds, "")
	for _, to := range r.remotes() {
		delete(kinds, to.RemoteOutboxKind())
	}
	for name, k := range kinds {
		if form, known := r.formOf(name); known && k.Form == "unknown" {
			k.StoredForm = formNames[form]
		}
	}
	return &answer.Kinds{Coverage: c.coverage, Census: c.described(), Kinds: each(slices.Sorted(maps.Keys(kinds)), func(name *string) answer.Kind { return *kinds[*name] })}, nil
}

func handlerOf(h *msg.Handler) answer.Handler {
	mode := modeNames[h.Mode]
	if h.Replies {
		mode = "request"
	}
	return answer.Handler{
		Name: h.Name, Mode: mode, ReadOnly: h.Mode == msg.ModeRead || h.Mode == msg.ModeQuery, Doc: h.Doc, Input: h.Input, Output: h.Output,
		StartsRun: h.StartsRun,
	}
}
