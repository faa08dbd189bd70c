package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file lets the check of all open runs skip the ended ones. It asks the index of runs once. A run that opens later
// needs no check, because its turns execute its journal.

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
