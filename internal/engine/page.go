package engine

import (
	"cmp"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// newPage returns an empty page of at most count instances from a ref on.
func (p *Partition) newPage(from msg.Ref, count int, skips func(string) bool) *rows.Page {
	c := p.cache
	return &rows.Page{First: c.keys.Of(rows.TableInstance, from), End: rows.End(c.keys.Table(rows.TableInstance)), Skips: skips, RowsMax: min(count, c.PageRows)}
}

// listedPage returns the page that a request will merge with memory, or nil.
func (q request) listedPage() *rows.Page {
	p := q.p
	switch {
	case p.cache.whole:
	case q.Operation == msg.OperationList && !q.Parked && q.Status == msg.WorkflowNone:
		return p.newPage(q.start(), q.Limit+2, nil)
	case q.Operation == msg.OperationList && !q.Parked:
		return p.newPage(q.start(), p.cache.PageRows, nil)
	case q.Operation == msg.OperationRebuild && p.nextBuild() != nil:
		from, sources := p.sliceOf(p.nextBuild())
		return p.newPage(from, sources, nil)
	case q.Operation == msg.OperationCheck && !p.checks.done:
		return p.newPage(p.checks.from, checkRows, p.isEntityKind)
	case q.Operation == msg.OperationSurvey && q.Survey.Subject != msg.SubjectParked && q.Survey.Subject != msg.SubjectDeadLetters:
		s, count := &scan.Scan{Sum: scan.Sum{Survey: *q.Survey}}, p.cache.PageRows
		if s.Kind != "" && !s.Counted && (s.Key != "" || s.Subject == msg.SubjectEntities && s.Limit > 0) {
			count = s.Limit + 2
		}
		return p.newPage(s.Start(), count, p.skippedBy(s))
	}
	return nil
}

// isEntityKind reports whether the program serves a kind, and that is no workflow. Any goroutine may call it.
func (p *Partition) isEntityKind(name string) bool {
	k := p.kinds[name]
	return k != nil && !k.isWorkflow()
}

// skippedBy returns the kinds that a survey need not look at.
func (p *Partition) skippedBy(s *scan.Scan) func(string) bool {
	if s.Subject == msg.SubjectRuns {
		return p.isEntityKind
	}
	return nil
}

// ascend yields instances in order from a ref on, without the kinds that skips names. Those outside of memory are
// copies, and end with one page: unless yield has returned false, the result is the ref at which to go on, or zero.
func (p *Partition) ascend(from msg.Ref, skips func(string) bool, yield func(*instance) bool) (rest msg.Ref) {
	g := p.pageAt(from, skips)
	stored, more := g.Rows, true
	yieldStored := func(before *msg.Ref) {
		for ; more && len(stored) > 0 && (before == nil || stored[0].Ref.Compare(*before) <= 0); stored = stored[1:] {
			if p.instances.byRef[stored[0].Ref] == nil {
				more = yield(p.decodeRow(stored[0].Encoded))
			}
		}
	}
	for skipped := true; more && skipped; {
		skipped = false
		p.instances.order.Ascend(&instance{ref: from}, func(i *instance) bool {
			if g.Rest.Kind != "" && i.ref.Compare(g.Rest) >= 0 {
				return false
			}
			if skipped = skips != nil && skips(i.ref.Kind); skipped {
				from = rows.NextKind(i.ref)
				return false
			}
			yieldStored(&i.ref)
			more = more && yield(i)
			return more
		})
	}
	if yieldStored(nil); !more {
		return msg.Ref{}
	}
	return g.Rest
}

// pageAt returns the page that begins at a ref. Unless it was loaded for the command, the loop waits for the store.
func (p *Partition) pageAt(from msg.Ref, skips func(string) bool) rows.Page {
	if p.isWhole() {
		return rows.Page{}
	}
	g := p.newPage(from, p.cache.PageRows, skips)
	if loaded := p.cache.page; loaded != nil && loaded.First == g.First && p.cache.executing {
		return *loaded
	}
	p.read("", g.Read)
	return *g
}

// allInstances yields the instances in order, without those in the archive. During Sample it yields only the
// first of each kind.
func (p *Partition) allInstances(yield func(*instance) bool) {
	var last msg.Ref
	for from, count, more := (msg.Ref{}), 0, true; more; more = from.Kind != "" {
		var skip msg.Ref
		rest := p.ascend(from, nil, func(i *instance) bool {
			if count++; rows.NextKind(i.ref) != last {
				count, last = 1, rows.NextKind(i.ref)
			}
			if !p.isWhole() && p.cache.sample > 0 && count > p.cache.sample {
				skip = last
			}
			return skip.Kind == "" && yield(i)
		})
		from = cmp.Or(skip, rest)
	}
}

// Sample calls a function during which Survey and Messages read at most count instances of each kind from
// the store. So their time does not grow with the state.
func (p *Partition) Sample(count int, do func()) {
	if c := p.cache; c != nil {
		defer func(rows int) { c.sample, c.PageRows = 0, rows }(c.PageRows)
		c.sample, c.PageRows = count, count+1
	}
	do()
}
