package engine

import (
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/runrows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/inventory"
)

// This file lists the ended runs that a check replays: first their names, and then the chosen journals (docs/adr/0260).

// isReplayed reports whether the code of a run has led it to a status. An operator has ended a terminated run, and
// an erased run counts as terminated.
func isReplayed(status msg.WorkflowStatus) bool {
	return status.Ended() && status != msg.WorkflowTerminated
}

// isHiddenOrEntity reports whether a kind cannot be a workflow of the application. Any goroutine may call it.
func (t *bindingTable) isHiddenOrEntity(kind string) bool {
	return strings.HasPrefix(kind, `\`) || t.isEntityKind(kind)
}

// asRecent returns the name of an instance's run, and reports whether a check that looks back to a time may replay it.
func (i *instance) asRecent(since msg.Time) (inventory.Recent, bool) {
	w := i.workflow()
	if w == nil || !isReplayed(w.Status) || w.StartedAt < since {
		return inventory.Recent{}, false
	}
	return inventory.Recent{Ref: i.ref, Started: w.StartedAt}, true
}

// hasRunIndex reports whether the index of runs is complete. The cache may be nil.
func (c *cache) hasRunIndex() bool { return c != nil && c.runIndex.State == runrows.Complete }

// visitRecent adds the recent runs among the instances from a cursor on. It serves data without an index of runs.
func (l *lister) visitRecent(p *Partition, from inventory.Cursor) {
	at := from
	rest := p.ascend(from.Ref, p.bound.isHiddenOrEntity, func(i *instance) bool {
		at.Ref = i.ref
		if !l.take(at, len(i.ref.Key)) {
			return false
		}
		if run, ok := i.asRecent(from.Since); ok {
			l.Recent = append(l.Recent, run)
		}
		return true
	})
	if rest.Kind != "" {
		at.Ref = rest
		l.Next = &at
	}
}

// findRecent examines the runs about which the index may be wrong. Its result adds the newest runs of the workflows from
// a cursor on to the page. It waits for storage, and any goroutine may call it.
func (l *lister) findRecent(c *cache, from inventory.Cursor) func() {
	bound := c.bound
	covers := func(kind string) bool { return kind >= from.Ref.Kind && !bound.isHiddenOrEntity(kind) }
	index := c.runIndex.Reader(c.Snapshot(), covers)

	var kinds []string
	for _, g := range index.Groups {
		kinds = append(kinds, g.Kind)
	}
	unsaved := map[string][]inventory.Recent{}
	for _, i := range slices.Concat(c.changed, c.flyingInstances()) {
		if !covers(i.ref.Kind) || !index.Hide(i.ref, i.listing()) {
			continue
		}
		if run, ok := i.asRecent(from.Since); ok {
			kinds = append(kinds, i.ref.Kind)
			unsaved[i.ref.Kind] = append(unsaved[i.ref.Kind], run)
		}
	}

	return func() {
		slices.Sort(kinds)
		for _, kind := range slices.Compact(kinds) {
			if !l.take(inventory.Cursor{Part: inventory.PartRecent, Ref: msg.Ref{Kind: kind}, Since: from.Since}, 0) {
				return
			}
			for _, run := range inventory.Newest(appendIndexed(unsaved[kind], index, kind, from.Since)) {
				l.room -= listedBytes + len(run.Ref.Key)
				l.Recent = append(l.Recent, run)
			}
		}
	}
}

// appendIndexed appends the newest rows in each group of a workflow's replayed runs.
func appendIndexed(runs []inventory.Recent, index *runrows.Reader, kind string, since msg.Time) []inventory.Recent {
	for n := range index.Groups {
		g := &index.Groups[n]
		if g.Kind != kind || !isReplayed(statusOf(g.Class)) {
			continue
		}

		count := 0
		index.Each(g, runrows.Span{Since: since, Descending: true}, func(row runrows.Row) bool {
			runs = append(runs, inventory.Recent{Ref: row.Ref(), Started: row.Started})
			count++
			return count <= inventory.RecentRunsMax
		})
	}
	return runs
}

// statusOf returns the status of the runs with a class. The condition of an ended run is its status.
func statusOf(class runrows.Class) msg.WorkflowStatus {
	if status := msg.WorkflowStatus(class.Condition()); status <= msg.WorkflowTerminated {
		return status
	}
	return msg.WorkflowRunning
}

// wantedRuns fills a page with the first of some runs.
type wantedRuns struct {
	runs []inventory.Wanted
	keys rows.Keys
}

// Fill implements rows.Chooser.
func (x *wantedRuns) Fill(g *rows.Page, r rows.Reader) {
	for _, wanted := range x.runs {
		if g.IsFull() {
			return
		}
		takeOrName(g, r, x.keys, wanted.Ref)
	}
}

// takeOrName adds an instance to a page. If the store lacks it, the page gets only its ref, because memory may have it.
func takeOrName(g *rows.Page, r rows.Reader, keys rows.Keys, ref msg.Ref) {
	before := len(g.Rows)
	g.Take(r, keys, ref)
	if len(g.Rows) == before {
		g.Rows = append(g.Rows, rows.PageRow{Ref: ref})
	}
}

// addWanted adds the journals that a cursor asks for. It leaves out a run that has expired, was erased or has begun
// again since it was chosen.
func (l *lister) addWanted(p *Partition, from inventory.Cursor) {
	g := p.cache.loadedInventoryPage(from)
	bytes := map[string]int{} // by workflow
	for n, wanted := range from.Runs {
		rest := inventory.Cursor{Part: inventory.PartJournal, Runs: from.Runs[n:]}
		if g != nil && n == len(g.Rows) {
			l.Next = &rest
			return
		}
		if !l.take(rest, len(wanted.Ref.Key)) {
			return
		}

		i := p.instances.byRef[wanted.Ref]
		if g != nil {
			i = p.cache.instanceIn(&g.Rows[n])
		}
		kind := wanted.Ref.Kind
		if i == nil || p.bound.isHiddenOrEntity(kind) || i.entries() == 0 || i.workflow() == nil || !isReplayed(i.workflow().Status) {
			continue
		}

		for _, entry := range i.journal() {
			bytes[kind] += len(entry)
		}
		if bytes[kind] > wanted.BytesMax {
			l.TooLarge = append(l.TooLarge, kind)
			continue
		}
		l.addEnded(i)
	}
}
