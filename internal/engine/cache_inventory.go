package engine

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/openrows"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/runrows"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/inventory"
)

// This file chooses the instances that checks read from the store: for the check of all open runs, and for the inventory of the
// deployment check (docs/design/changing-workflows.md#the-deployment-check).
//
// The check of all open runs skips the ended ones. It asks the index of runs once. A run that opens later needs no check,
// because its turns execute its journal.

// openRuns is the answer of the index. It implements rows.Chooser, and leaves its page empty.
type openRuns struct {
	scan *scan.Scan
	read func() error
}

// Fill implements rows.Chooser.
func (o *openRuns) Fill(*rows.Page, rows.Reader) { rows.Must(o.read()) }

// checkPage returns the page for the next OperationCheck.
func (q request) checkPage() *rows.Page {
	p, c := q.p, q.p.cache
	if c.page != nil { // the command has its page, or waits behind the one that has
		return c.page
	}

	survey := msg.Survey{Subject: msg.SubjectRuns, Conditions: scan.Active, FromIndex: true, Uncounted: true, Limit: scan.IndexedRowsMax}
	if !p.checks.hasAsked && c.readsRunIndex(&survey) {
		s := &scan.Scan{Sum: scan.Sum{Survey: survey}}
		return &rows.Page{Chooser: &openRuns{s, c.readRunIndex(s, p.bound.indexedFor(&survey))}}
	}

	count := checkRows
	if p.checks.open != nil { // the page begins with an open run
		count = 1
	}

	// The check needs only journals, and begins just when the runs with open activities are being loaded.
	g := c.newPage(p.checks.from, count, p.bound.isEntityKind)
	g.Skims, g.BytesMax = true, p.config.Limits.HeavyRunBytes
	return g
}

// loadedOpenRuns returns the answer of the index if that is the page of the command. The cache may be nil.
func (c *cache) loadedOpenRuns() *openRuns {
	if c == nil || !c.executing || c.page == nil {
		return nil
	}
	list, _ := c.page.Chooser.(*openRuns)
	return list
}

// refs returns the runs in order, and reports whether they are all.
func (o *openRuns) refs() (refs []msg.Ref, isComplete bool) {
	refs = make([]msg.Ref, len(o.scan.Rows))
	for n := range refs {
		refs[n] = o.scan.Rows[n].Ref
	}
	slices.SortFunc(refs, msg.Ref.Compare)
	return refs, len(refs) < o.scan.Limit
}

// The functions below decide which rows a page of the inventory needs from the store.

// inventoryPage returns the rows that an OperationInventory will list, or nil.
func (q request) inventoryPage() *rows.Page {
	var from inventory.Cursor
	if codec.Decode("Cursor", q.Payload.Body, &from) != nil {
		return nil
	}
	if c := q.p.cache; c.page != nil { // the command has its page, or waits behind the one that has
		return c.page
	}
	return q.p.cache.inventoryPage(from)
}

// inventoryPage returns the rows for a cursor, which are not loaded yet, or nil if it needs none.
func (c *cache) inventoryPage(from inventory.Cursor) *rows.Page {
	if from.Part >= inventory.PartState && from.Part <= inventory.PartReminder {
		if x := c.selectUnfinished(from); x != nil {
			g := c.newPage(from.Ref, c.PageRows, x.skips)
			g.Chooser = x
			return g
		}
	}

	switch {
	case c.whole, from.Part < inventory.PartState, from.Part == inventory.PartRecent && c.hasRunIndex():
		return nil
	case from.Part == inventory.PartField:
		return c.newPage(from.Ref, 1, isUnlisted)
	case from.Part == inventory.PartRecent:
		return c.newPage(from.Ref, c.PageRows, c.bound.isHiddenOrEntity)
	case from.Part == inventory.PartJournal:
		return &rows.Page{Chooser: &wantedRuns{from.Runs, c.keys}, RowsMax: c.PageRows}
	}
	return c.newPage(from.Ref, c.PageRows, isUnlisted)
}

// loadedInventoryPage is inventoryPage with its rows. Unless they were loaded for the command, the loop waits for
// the store. The cache may be nil.
func (c *cache) loadedInventoryPage(from inventory.Cursor) *rows.Page {
	if c == nil {
		return nil
	}
	if c.executing && c.page != nil {
		return c.page
	}

	g := c.inventoryPage(from)
	if g != nil {
		g.InMemory = c.large
		c.read("", g.Read)
	}
	return g
}

// A sample has the ended runs on which the deployment check tries the queries of a workflow. The runs of one version of the code began
// in one period, so the sample is spread over time, and not over the runs.

// sampledRuns is the size of the sample of a workflow's runs with one status, in all partitions together. Among the
// runs of 30 days, it has one for every 21 minutes.
const sampledRuns = 2048

// sampler chooses the part of a sample that one partition has.
type sampler struct {
	size  int
	phase float64 // from 0 to 1. It differs among the partitions, so that they look at different times
}

func (c *cache) sampler() sampler {
	return sampler{size: max(sampledRuns/c.config.Partitions, 1), phase: float64(c.config.Partition) / float64(c.config.Partitions)}
}

// hasQueries reports whether the program has a workflow with queries under a name.
func (t *bindingTable) hasQueries(name string) bool {
	k := t.kinds[name]
	return k != nil && k.HasQueries()
}

// appendSample appends the oldest and the newest run of a group, and others at equal intervals between them.
func (s sampler) appendSample(refs []msg.Ref, index *runrows.Reader, g *runrows.Group) []msg.Ref {
	if g.Count <= s.size {
		return appendGroup(refs, index, g)
	}
	take := func(span runrows.Span) (first msg.Place) {
		index.Each(g, span, func(row runrows.Row) bool {
			first = msg.Place{Time: row.Started, Ref: row.Ref()}
			refs = append(refs, first.Ref)
			return false
		})
		return first
	}

	oldest := take(runrows.Span{})
	newest := take(runrows.Span{Descending: true})
	interval := float64(newest.Time-oldest.Time) / float64(s.size)

	// After a time without runs, several intervals would find the same one. They take its successors instead.
	for n, last := 0, oldest; n < s.size && last.Ref.Kind != ""; n++ {
		offset := time.Duration((float64(n) + s.phase) * interval)
		last = take(runrows.Span{Since: oldest.Time.Add(offset), After: last})
	}
	return refs
}

// appendGroup appends all runs of a group.
func appendGroup(refs []msg.Ref, index *runrows.Reader, g *runrows.Group) []msg.Ref {
	index.Each(g, runrows.Span{}, func(row runrows.Row) bool {
		refs = append(refs, row.Ref())
		return true
	})
	return refs
}

// unfinished fills a page of the inventory without the ended runs that would add nothing to it. So the time of a check
// does not grow with the retained runs (docs/design/changing-workflows.md#the-deployment-check).
//
// Invariants:
//
//  1. Of its workflows, the page has each instance that had an open run, an input, a task or a timer when it was made.
//     Of those with queries, it also has a sample of the ended runs.
//  2. Of other kinds, it has the same instances as any page. So the next page may be made in either way, by any release.
type unfinished struct {
	workflows []string // in order
	sampled   []string // those with queries
	sampler   sampler
	unsaved   []msg.Ref // of those, about which memory knows better than the indexes
	start     msg.Ref
	runs      *runrows.Reader
	work      *openrows.Reader
	keys      rows.Keys
	isWhole   bool // memory had all instances
}

// openWork has the classes of all inputs, tasks and timers.
const openWork = ^openrows.Classes(1<<openrows.Trouble | 1<<openrows.Entity)

// selectUnfinished returns the chooser of a page from a cursor on, or nil if the indexes would spare it nothing.
func (c *cache) selectUnfinished(from inventory.Cursor) *unfinished {
	workflows := c.mostlyEnded(from)
	if len(workflows) == 0 {
		return nil
	}

	x := &unfinished{workflows: workflows, sampler: c.sampler(), start: from.Ref, keys: c.keys, isWhole: c.whole}
	x.sampled = slices.DeleteFunc(slices.Clone(workflows), func(name string) bool { return !c.bound.hasQueries(name) })
	x.runs = c.runIndex.Reader(c.Snapshot(), x.chooses)
	x.work = c.openIndex.Reader(openWork, x.chooses)
	x.work.Source = c.Snapshot()
	for _, i := range slices.Concat(c.changed, c.flyingInstances()) {
		if (i.exists || i.mayBeOpen() || x.samples(i.ref.Kind)) && x.chooses(i.ref.Kind) {
			x.unsaved = append(x.unsaved, i.ref)
		}
	}
	return x
}

// mostlyEnded returns the workflows from a cursor on whose unfinished instances are cheaper to find in the indexes than
// by a visit. A workflow with queries is one of them only if the reader accepts a sample, and that would leave runs out.
func (c *cache) mostlyEnded(from inventory.Cursor) (workflows []string) {
	if !c.hasRunIndex() || c.openIndex.State != runrows.Complete {
		return nil
	}

	// Neither index names the entities of a kind that the program lacks, or the work of a hidden kind.
	hasEntities := map[string]bool{}
	for g := range c.openIndex.Entities {
		hasEntities[g.Kind] = true
	}
	runs := c.runIndex.Reader(nil, func(kind string) bool {
		return kind >= from.Ref.Kind && !c.bound.isHiddenOrEntity(kind) && !hasEntities[kind]
	})

	var names []string
	ended := map[string]int{}
	open := map[string]int{}
	for _, g := range runs.Groups {
		names = append(names, g.Kind)
		if statusOf(g.Class).Ended() {
			ended[g.Kind] += g.Count
		} else {
			open[g.Kind] += g.Count
		}
	}

	// The indexes are sorted by time, so each page reads all their rows for the open work of a workflow.
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		if c.bound.hasQueries(name) && (!from.Samples || ended[name] <= c.sampler().size) {
			return true
		}
		work, _ := c.openIndex.Reader(openWork, func(kind string) bool { return kind == name }).Size()
		return ended[name] <= open[name] || open[name]+work > selectedRowsMax
	})
}

// chooses reports whether the page has only chosen instances of a kind.
func (x *unfinished) chooses(kind string) bool {
	_, found := slices.BinarySearch(x.workflows, kind)
	return found
}

// samples reports whether the page has a sample of the ended runs of a kind.
func (x *unfinished) samples(kind string) bool { return slices.Contains(x.sampled, kind) }

// skips is rows.Page.Skips.
func (x *unfinished) skips(kind string) bool { return isUnlisted(kind) || x.chooses(kind) }

// Fill implements rows.Chooser.
func (x *unfinished) Fill(g *rows.Page, r rows.Reader) {
	others := rows.Page{First: g.First, End: g.End, Skips: x.skips, RowsMax: g.RowsMax, InMemory: g.InMemory}
	if !x.isWhole {
		_, _, err := others.Read(r, "")
		rows.Must(err)
	}

	// Both parts are bounded, and the page ends where the first of them does.
	g.Rest = others.Rest
	for _, workflow := range x.workflows {
		if g.Rest.Kind != "" && workflow > g.Rest.Kind || !x.takeAll(g, r, workflow) {
			break
		}
	}
	for _, one := range others.Rows {
		if g.Rest.Kind == "" || one.Ref.Compare(g.Rest) < 0 {
			g.Rows = append(g.Rows, one)
		}
	}
	slices.SortFunc(g.Rows, func(a, b rows.PageRow) int { return a.Ref.Compare(b.Ref) })
}

// takeAll adds the unfinished instances of a workflow to a page. It reports false if the page has ended among them.
func (x *unfinished) takeAll(g *rows.Page, r rows.Reader, workflow string) bool {
	for _, ref := range x.refsOf(workflow) {
		switch {
		case g.IsFull():
			g.Rest = ref
			return false
		case x.isWhole:
			g.Rows = append(g.Rows, rows.PageRow{Ref: ref})
		default:
			takeOrName(g, r, x.keys, ref)
		}
	}
	return true
}

// refsOf returns the unfinished instances and the sample of a workflow from the start of the page on, in order.
func (x *unfinished) refsOf(workflow string) []msg.Ref {
	refs := slices.Clone(x.unsaved)
	for n := range x.runs.Groups {
		switch g := &x.runs.Groups[n]; {
		case g.Kind != workflow:
		case !statusOf(g.Class).Ended():
			refs = appendGroup(refs, x.runs, g)
		case x.samples(workflow):
			refs = x.sampler.appendSample(refs, x.runs, g)
		}
	}
	refs = append(refs, x.work.OfKind(workflow).Instances(x.start, 0, nil)...)

	refs = slices.DeleteFunc(refs, func(ref msg.Ref) bool { return ref.Kind != workflow || ref.Compare(x.start) < 0 })
	slices.SortFunc(refs, func(a, b msg.Ref) int { return cmp.Compare(a.Key, b.Key) })
	return slices.Compact(refs)
}

// The functions below list the ended runs that the deployment check replays: first their names, and then the chosen journals.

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
