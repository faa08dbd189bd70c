package check

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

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
	for n := range page.Ended {
		run := &page.Ended[n]
		c.replayIfChosen(ctx, run)

		kind := c.kinds[run.Ref.Kind]
		journal := &inventory.Reader{Instance: run} // a journal is whole
		key := editionKey{run.Ref.Kind, run.Workflow.Edition(journal)}
		if kind == nil || !kind.HasQueries() || key.edition == 0 {
			continue
		}

		expires := msg.Never
		if run.Workflow.Status.Ended() {
			expires = run.Workflow.EndedAt.Add(cmp.Or(max(kind.Retention, 0), page.Retention))
		}

		counts := c.answering
		if !c.answersQueries(ctx, run, journal) {
			counts = c.silenced
		}
		counts[key] = counts[key].with(run.Ref, expires)
	}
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
	for _, key := range slices.SortedFunc(maps.Keys(c.silenced), byName) {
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
