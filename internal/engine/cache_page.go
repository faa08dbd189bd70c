package engine

import (
	"cmp"
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/engine/held"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file loads the pages of stored instances that lists and surveys read, and merges them with the instances in memory.

// paging is the part of the cache that has the page of the first held command. No instance leaves memory meanwhile.
type paging struct {
	page      *rows.Page
	executing bool // that command is being executed, so its page is loaded
}

// loadPage appends the load of a page, which may be nil, unless the command has its page already.
func (c *cache) loadPage(g *rows.Page, loads []*Load) []*Load {
	if g == nil || c.page != nil {
		return loads
	}
	c.evict(2 * c.clock.Len()) // one list after the other must not keep rows in memory
	g.InMemory = c.large
	c.page = g
	return append(loads, c.beginLoad(held.NewLoad(c.Source, "", g.Read)))
}

// usePage notes that the first held command is being executed.
func (c *cache) usePage() { c.executing = true }

// endPage notes that the first held command has ended.
func (c *cache) endPage() {
	c.paging = paging{}
	c.dropDeleted()
}

// hasDeclined reports whether the page of the command lacks an instance because of its size.
func (c *cache) hasDeclined() bool {
	return c != nil && c.executing && c.page != nil && c.page.Declined
}

// lacksJournal reports whether the page of the command has left the journal of a run unread.
func (c *cache) lacksJournal(ref msg.Ref) bool {
	return c != nil && c.executing && c.page != nil && c.page.LacksJournal(ref)
}

// pageRows returns a number of instances, or fewer if one page cannot have them.
func (c *cache) pageRows(count int) int { return min(count, c.PageRows) }

// newPage returns an empty page of at most count instances from a ref on.
func (c *cache) newPage(from msg.Ref, count int, skips func(string) bool) *rows.Page {
	return &rows.Page{First: c.keys.Of(rows.TableInstance, from), End: rows.End(c.keys.Table(rows.TableInstance)), Skips: skips, RowsMax: c.pageRows(count)}
}

// newPageOfKind is newPage for a page that ends with the kind of its first ref.
func (c *cache) newPageOfKind(from msg.Ref, count int) *rows.Page {
	g := c.newPage(from, count, nil)
	g.End = c.keys.Of(rows.TableInstance, rows.NextKind(from))
	return g
}

// surveyEnd returns the key from which on a survey of one kind wants no instance.
func (c *cache) surveyEnd(s *scan.Scan) string {
	after := func(key string) string {
		return rows.End(c.keys.Of(rows.TableInstance, msg.Ref{Kind: s.Kind, Key: key}))
	}

	end := c.keys.AfterPrefix(rows.TableInstance, msg.Ref{Kind: s.Kind, Key: s.Prefix})
	if s.Key != "" {
		end = min(end, after(s.Key))
	}
	if s.KeyMax != "" {
		end = min(end, after(s.KeyMax))
	}

	// Before is the end of the list that other partitions have filled. An open view ignores that of later requests.
	endsAtBefore := s.Subject == msg.SubjectEntities && s.Limit > 0 && s.View == 0
	if endsAtBefore && s.Before.Ref.Kind != "" {
		end = min(end, after(s.Before.Ref.Key))
	}
	return end
}

// listedPage returns the page that a request will merge with memory, or nil.
func (q request) listedPage() *rows.Page {
	if g, isIndexed := q.openPage(); isIndexed {
		return g
	}

	p := q.p
	switch {
	case q.Operation == msg.OperationInventory:
		return q.inventoryPage()
	case p.cache.whole:
	case q.Operation == msg.OperationList && !q.Parked:
		return p.cache.newPageOfKind(pageStart(q.Request), q.Limit+2)
	case q.Operation == msg.OperationRebuild && p.indexes.NextBuild() != nil:
		from, sources := p.indexes.SliceOf(p.indexes.NextBuild())
		return p.cache.newPage(from, sources, nil)
	case q.Operation == msg.OperationCheck && !p.checks.done:
		return q.checkPage()
	case q.Operation == msg.OperationWaiting, q.Operation == msg.OperationSurvey && q.Survey.Subject != msg.SubjectParked && q.Survey.Subject != msg.SubjectDeadLetters:
		s := &scan.Scan{Sum: scan.Sum{Survey: q.Surveyed()}, IsOwn: p.bound.isOwnKind}
		count, bytesMax := p.cache.PageRows, scan.RunBytesMax(&s.Survey)
		s.Survey.FromIndex = p.cache.readsRunIndex(&s.Survey)
		if s.Survey.FromIndex && s.Subject == msg.SubjectRuns {
			return nil
		}

		// A key with a slash may be the target of a request to another application, which any instance of the kind may have.
		if s.SeeksTarget(s.Kind) {
			s.Key = ""
		}
		if s.Kind != "" && (s.Key != "" || (s.Subject == msg.SubjectEntities && s.Limit > 0)) {
			count = s.Limit + 2
		}
		g := p.cache.newPage(s.Start(), count, p.bound.skippedBy(s))
		g.BytesMax = bytesMax

		// The page ends where the survey does. Otherwise each partition would load whole states and journals for nothing.
		if s.Kind != "" {
			g.End = max(g.First, p.cache.surveyEnd(s))
		}
		if s.Subject == msg.SubjectWaiting && s.Find == "" {
			g.Shorten = withShownInputs
		}
		return g
	}
	return nil
}

// ascend yields instances in order from a ref on, without the kinds that skips names. Those outside of memory are
// copies, and end with one page: unless yield has returned false, the result is the ref at which to go on, or zero.
func (p *Partition) ascend(from msg.Ref, skips func(string) bool, yield func(*instance) bool) (rest msg.Ref) {
	g := p.cache.pageAt(from, skips)
	return p.ascendPage(&g, from, skips, yield)
}

// ascendPage is ascend with a loaded page. Of a skipped kind, it yields the instances that the chooser of the page has named.
func (p *Partition) ascendPage(g *rows.Page, from msg.Ref, skips func(string) bool, yield func(*instance) bool) (rest msg.Ref) {
	stored, more := g.Rows, true
	yieldStored := func(before *msg.Ref) {
		for ; more && len(stored) > 0 && (before == nil || stored[0].Ref.Compare(*before) <= 0); stored = stored[1:] {
			// Memory wins: an instance that is there may be newer than its row.
			if g.Chooser != nil && skips(stored[0].Ref.Kind) {
				i := p.cache.instanceIn(&stored[0])
				more = i == nil || yield(i)
			} else if p.instances.byRef[stored[0].Ref] == nil {
				more = yield(p.cache.decodeRow(stored[0].Encoded))
			}
		}
	}

	for skipped := true; more && skipped; {
		skipped = false
		p.instances.order.Ascend(&instance{ref: from}, func(i *instance) bool {
			if g.Rest.Kind != "" && i.ref.Compare(g.Rest) >= 0 {
				return false
			}
			skipped = skips != nil && skips(i.ref.Kind)
			if skipped {
				from = rows.NextKind(i.ref)
				return false
			}
			yieldStored(&i.ref)
			more = more && yield(i)
			return more
		})
	}

	yieldStored(nil)
	if !more {
		return msg.Ref{}
	}
	return g.Rest
}

// pageAt returns the page that begins at a ref. Unless it was loaded for the command, the loop waits for the store.
func (c *cache) pageAt(from msg.Ref, skips func(string) bool) rows.Page {
	if c.isWhole() {
		return rows.Page{}
	}
	g := c.newPage(from, c.PageRows, skips)
	if loaded := c.page; loaded != nil && loaded.First == g.First && (loaded.Skips == nil) == (skips == nil) && c.executing {
		return *loaded
	}
	g.InMemory = c.large
	c.read("", g.Read)
	return *g
}

// allInstances yields the instances in order. During Sample it yields only the
// first of each kind.
func (p *Partition) allInstances(yield func(*instance) bool) {
	var last msg.Ref
	for from, count, more := (msg.Ref{}), 0, true; more; more = from.Kind != "" {
		var skip msg.Ref
		rest := p.ascend(from, nil, func(i *instance) bool {
			count++
			if rows.NextKind(i.ref) != last {
				count, last = 1, rows.NextKind(i.ref)
			}
			if !p.cache.isWhole() && p.cache.sample > 0 && count > p.cache.sample {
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

// storedAnswers yields the answers that only the store has.
func (c *cache) storedAnswers(yield func(*answers.Entry) bool) {
	table := c.keys.Table(rows.TableAnswer)
	rows.Must(c.Source.Scan(table, rows.End(table), func(key, value []byte) bool {
		a, err := answers.DecodeRow(value)
		rows.Must(err)
		return !c.answers.IsLiveUnder(a, answers.Key(key[rows.TableBytes:])) || yield(a)
	}))
}

// installListed brings an instance into memory if the page of the command has it. Otherwise it returns nil.
func (c *cache) installListed(ref msg.Ref) *instance {
	if g := c.page; g != nil && g.Shorten == nil && c.executing && c.instances.byRef[ref] == nil {
		if n := slices.IndexFunc(g.Rows, func(r rows.PageRow) bool { return r.Ref == ref }); n >= 0 && !g.MayLackParts(&g.Rows[n]) {
			return c.install(g.Rows[n].Encoded)
		}
	}
	return nil
}

// The cache names the large instances in memory, so that pages do not read them from the store. Memory wins over those rows anyway,
// and one run may have hundreds of megabytes of them.

// largeRows times Rows.RowBytes is the memory above which an instance is large: by default a quarter of rows.PageBytes.
// The size of a page bounds the cost of smaller ones.
const largeRows = 16

func (c *cache) isLarge(bytes int) bool { return bytes > largeRows*c.RowBytes }

// noteLarge adds an instance to the list of large ones, or removes it. One that shrinks stays until its batch is
// written, because the store has the large rows until then.
// It replaces the list rather than changing it, because loads read it beside the loop.
func (c *cache) noteLarge(i *instance, isLarge bool) {
	switch place, listed := slices.BinarySearchFunc(c.large, i.ref, msg.Ref.Compare); {
	case isLarge && !listed:
		c.large = slices.Concat(c.large[:place], []msg.Ref{i.ref}, c.large[place:])
	case !isLarge && listed:
		c.large = slices.Concat(c.large[:place], c.large[place+1:])
	}
}
