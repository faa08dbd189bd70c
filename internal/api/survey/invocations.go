package survey

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// This file names the invocations in an overview. The census and the index of runs know only their common kind.

const (
	// invocationsReadMax bounds the invocations of each group that an overview reads, with one request for each.
	invocationsReadMax = 200
	// invocationsTime bounds the wait for them: a quarter of the time for which the console waits.
	invocationsTime = 5 * time.Second
)

// invocationGroups has sets of conditions. Those that need an operator are read apart, so that no backlog hides them.
var invocationGroups = [...]uint32{
	1<<msg.ConditionPaused | 1<<msg.ConditionParked,
	1 << msg.ConditionRetrying,
	1<<msg.ConditionRunning | 1<<msg.ConditionAwaiting | 1<<msg.ConditionSleeping,
}

// namedInvocations has the invocations of a census.
type namedInvocations struct {
	open     *answer.Invocations // nil without any
	examples map[string]string   // the handlers of the examples of troubles, by id
}

// addInvocations adds the handlers of invocations to an overview with its troubles. It reads them once for each census.
func (r *Reader) addInvocations(ctx context.Context, c *census, o *answer.Overview) {
	if kind := r.kind(invoke.Kind); kind == nil || !kind.Foreign || c.note.Incomplete {
		return
	}
	named := c.invocations.Load()
	if named == nil {
		var err *msg.Error
		if named, err = r.nameInvocations(ctx, c, o.Troubles); err != nil {
			o.Unanswered = append(o.Unanswered, answer.UnansweredPart{Part: "list of invocations", Problem: err.Error()})
			return
		}
		c.invocations.Store(named)
	}
	o.Invocations = named.open
	for n := range o.Troubles {
		if t := &o.Troubles[n]; t.Kind == invoke.Kind {
			t.Invoked = named.examples[t.Key]
		}
	}
}

func (r *Reader) nameInvocations(ctx context.Context, c *census, troubles []answer.Trouble) (*namedInvocations, *msg.Error) {
	named := &namedInvocations{examples: map[string]string{}}
	open := new(answer.Invocations)
	ctx, cancel := context.WithTimeout(ctx, invocationsTime)
	defer cancel()

	q := msg.Survey{Subject: msg.SubjectRuns, Depth: msg.DepthHeader, Kind: invoke.Kind, FromIndex: true, Limit: invocationsReadMax}
	for _, q.Conditions = range invocationGroups {
		if !slices.ContainsFunc(c.Tallies, func(t msg.Tally) bool { return t.Kind == invoke.Kind && q.Conditions&(1<<t.Condition) != 0 }) {
			continue
		}
		p, err := r.page(ctx, q)
		if err != nil {
			return nil, err
		}
		open.Uncounted += max(p.Total-invocationsReadMax, 0)
		open.Handlers = append(open.Handlers, handlerCounts(p.Rows)...)
	}
	if len(open.Handlers) > 0 {
		named.open = open
	}

	for _, t := range troubles {
		if t.Kind != invoke.Kind || t.Key == "" {
			continue
		}
		reply := r.config.Door.Do(ctx, &msg.Request{Operation: msg.OperationDescribe, Mode: msg.ModeWorkflow, Target: msg.Ref{Kind: t.Kind, Key: t.Key}})
		if reply.Workflow != nil { // otherwise the trouble keeps its id alone
			named.examples[t.Key] = translate.HandlerOf(&msg.Row{Place: msg.Place{Ref: msg.Ref{Kind: t.Kind, Key: t.Key}}, Detail: &msg.Detail{Workflow: reply.Workflow}})
		}
	}
	return named, nil
}

// handlerCounts groups the rows of invocations, which begin with the oldest.
func handlerCounts(rows []msg.Row) (counts []answer.HandlerCount) {
	for n := range rows {
		row := &rows[n]
		to, condition := translate.InvokedBy(row), row.Condition.String()
		at := slices.IndexFunc(counts, func(c answer.HandlerCount) bool {
			return c.Service == to.Service && c.Handler == to.Handler && c.Condition == condition
		})
		if at >= 0 {
			counts[at].Count++
			continue
		}
		count := answer.HandlerCount{Service: to.Service, Handler: to.Handler, Condition: condition, Count: 1, Oldest: timeOf(row.Time), ID: row.Ref.Key,
			Key: to.Key, Scope: to.Scope}
		failure, _ := failureOf(row)
		failure = cmp.Or(failure, translate.CauseOfPause(row))
		if failure != nil {
			count.Error = new(errorOf(failure))
		}
		counts = append(counts, count)
	}
	sorting.Slice(counts, func(a, b answer.HandlerCount) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Handler, b.Handler), cmp.Compare(a.Condition, b.Condition))
	})
	return counts
}
