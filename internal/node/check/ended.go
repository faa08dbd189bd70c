package check

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/inventory"
	"github.com/holdfast-io/holdfast/internal/program"
)

// This file finds the ended runs whose queries would stop working. They lose no data, so they are only warnings.

// retained counts some ended runs of one edition.
type retained struct {
	count   int
	example msg.Ref
	expires msg.Time // of the last one; msg.Never if one still waits for the result of its tail call
}

func (r retained) with(run msg.Ref, expires msg.Time) retained {
	return retained{r.count + 1, cmp.Or(r.example, run), max(r.expires, expires)}
}

// expiry returns the time at which the last run expires, or zero if that is not known.
func (r retained) expiry() time.Time {
	if r.count == 0 || r.expires == msg.Never {
		return time.Time{}
	}
	return r.expires.Std().UTC()
}

func expiryText(at time.Time) string {
	if at.IsZero() {
		return "the last one expires after the target of its Tail has ended"
	}
	return "the last one expires at " + at.Format(time.RFC3339)
}

// checkEnded sends a query to each ended run of a page. It also replays the recent ones, so that no journal is read twice.
func (c *Check) checkEnded(ctx context.Context, page *inventory.Page) {
	for _, name := range page.Sampled {
		c.sampled[name] = true
	}
	for n := range page.Ended {
		c.replayIfChosen(ctx, &page.Ended[n])
		c.countEnded(ctx, &page.Ended[n], page.Retention)
	}
}

// countEnded counts an ended run as answering or silenced. Retention is that of the server.
func (c *Check) countEnded(ctx context.Context, run *inventory.Instance, retention time.Duration) {
	kind := c.kinds[run.Ref.Kind]
	journal := &inventory.Reader{Instance: run} // a journal is whole
	key := editionKey{run.Ref.Kind, run.Workflow.Edition(journal)}
	if kind == nil || !kind.HasQueries() || key.edition == 0 {
		return
	}

	expires := msg.Never
	if run.Workflow.Status.Ended() {
		expires = run.Workflow.EndedAt.Add(cmp.Or(max(kind.Retention, 0), retention))
	}

	counts := c.answering
	if !c.answersQueries(ctx, run, journal) {
		counts = c.silenced
	}
	counts[key] = counts[key].with(run.Ref, expires)
}

// completeSampled counts all ended runs of the sampled workflows about which the check has something to say. So no
// count, and no advice to delete an edition, rests on a sample.
func (c *Check) completeSampled(ctx context.Context) error {
	for _, name := range slices.Sorted(maps.Keys(c.sampled)) {
		isOwn := func(key editionKey, _ retained) bool { return key.workflow == name }
		before := len(c.silenced)
		maps.DeleteFunc(c.silenced, isOwn)
		maps.DeleteFunc(c.answering, isOwn)
		if len(c.silenced) == before && !c.hasIdleEdition(name) {
			continue
		}

		for _, p := range c.readers {
			c.values.Log = p.log
			if err := c.countAllEnded(ctx, p.read, name); err != nil {
				return err
			}
		}
	}
	return nil
}

// hasIdleEdition reports whether only the queries of ended runs can still need some earlier edition of a workflow.
func (c *Check) hasIdleEdition(name string) bool {
	return slices.ContainsFunc(c.Editions(), func(e Edition) bool { return e.Workflow == name && e.Unused && c.kinds[name].HasQueries() })
}

// countAllEnded counts the ended runs that a partition has of a workflow.
func (c *Check) countAllEnded(ctx context.Context, read inventory.Read, name string) error {
	for next := (&inventory.Cursor{Part: inventory.PartState, Ref: msg.Ref{Kind: name}}); next != nil && next.Ref.Kind == name; {
		page, err := read(*next)
		if err != nil {
			return err
		}
		for n := range page.Ended {
			if run := &page.Ended[n]; run.Ref.Kind == name {
				c.countEnded(ctx, run, page.Retention)
			}
		}
		next = page.Next
	}
	return nil
}

// answersQueries sends the query that each workflow has, and that runs none of its handlers.
func (c *Check) answersQueries(ctx context.Context, run *inventory.Instance, journal msg.Fields) (answers bool) {
	query := &msg.Message{Target: run.Ref, Handler: msg.HandlerPromise}
	t := &msg.Turn{Mode: msg.ModeQuery, Message: query, State: msg.Snapshot{Fields: journal}, Workflow: run.Workflow}
	c.values.AsDeployed(func(log *msg.FieldLog) {
		o := withFieldLog{c.program, log}.Turn(program.WithLogger(ctx, slog.New(slog.DiscardHandler)), t)
		answers = o.Fault == "" && (o.Err == nil || o.Err.Code != msg.CodeConflict)
	})
	return answers
}

// warnOfEnded adds one warning for each edition whose ended runs would answer no queries.
func (c *Check) warnOfEnded() {
	byName := func(a, b editionKey) int {
		return cmp.Or(cmp.Compare(a.workflow, b.workflow), cmp.Compare(a.edition, b.edition))
	}
	keys := slices.Collect(maps.Keys(c.silenced))
	sorting.Slice(keys, byName)
	for _, key := range keys {
		runs := c.silenced[key]
		reason := fmt.Sprint("the program lacks ", key.edition)
		if slices.Contains(c.values.Editions(key.workflow), key.edition) {
			reason = fmt.Sprint("the steps of ", key.edition, " have changed")
		}
		c.add(runs.example, Finding{Warning: true, Edition: int(key.edition), Count: runs.count, Expires: runs.expiry(),
			Problem: fmt.Sprintf("the queries of %s would fail, because %s; %s", withNoun(runs.count, "ended run"), reason, expiryText(runs.expiry()))})
	}
}

// warnOfUnlisted warns that the ended runs are not checked, if the program may have deleted an edition that they need.
func (c *Check) warnOfUnlisted() {
	for _, kind := range c.kinds {
		if kind.HasQueries() && len(c.values.Editions(kind.Name)) < int(kind.Edition) {
			c.add(msg.Ref{}, Finding{Warning: true, Problem: "the server does not list its ended runs, whose queries may need a deleted edition; check a copy of the data with --data"})
			return
		}
	}
}
