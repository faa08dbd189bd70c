package engine

import (
	"cmp"
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/openrows"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/runrows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/inventory"
)

// unfinished fills a page of the inventory without the ended runs that would add nothing to it. So the time of a check
// does not grow with the retained runs (docs/adr/0260).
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
