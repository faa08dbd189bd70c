package engine

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/chain"
	"github.com/holdfast-io/holdfast/internal/engine/openrows"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/runrows"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file answers surveys with the index of open work, so that they need not visit all instances.

// selection has the instances that the index of open work names for a slice of a survey. It fills the page of the command.
//
// Invariants:
//
//  1. It shows the index as it was when the selection was made. The instances themselves are examined later, as they are then.
//  2. A selection by time has all instances that can add to the page of the list, and the total of the others. It is the only slice.
//  3. A selection by ref has all instances that can add to the survey, from the start of the slice up to the end of its page.
type selection struct {
	*openrows.Reader
	survey   msg.Survey
	start    msg.Ref
	covers   func(kind string) bool
	keys     rows.Keys
	isByTime bool
	isByKey  bool      // the instances with the key of the survey are the only ones, so no row of the index is read
	isWhole  bool      // memory had all instances
	known    []msg.Ref // about which memory knows better than the index
	index    msg.Index
	now      msg.Time
	batch    uint64 // the next one

	delays []*openrows.Reader // of the items that the survey cannot select

	// Set by Fill.
	choice   openrows.Choice
	tooLarge bool
}

const (
	// selectedRowsMax bounds the rows that each slice by ref reads of the index, in a few milliseconds. Beyond that a
	// survey visits all instances.
	selectedRowsMax = 16 << 10
	// selectedBytesMax bounds the instances of a selection by time.
	selectedBytesMax = 8 * rows.PageBytes
)

// The hidden kinds lie between these refs. The index lacks their timers and items.
var (
	hiddenFrom   = msg.Ref{Kind: `\`}
	hiddenBefore = msg.Ref{Kind: "]"}
)

// readsOpenIndex reports whether a command may need a page although memory has all instances.
func readsOpenIndex(c *msg.Command) bool {
	if c.Kind != msg.CommandRequest || c.Request.Survey == nil {
		return false
	}
	return c.Request.Operation == msg.OperationInventory || scan.OpenClasses(new(c.Request.Surveyed())) != 0
}

// selectOpen returns the selection for a slice, or nil if that has to visit all instances. The cache may be nil.
func (c *cache) selectOpen(s *scan.Scan) *selection {
	classes := scan.OpenClasses(&s.Survey)
	if c == nil || classes == 0 || !c.mayAskOpenIndex(s) {
		return nil
	}

	x := &selection{survey: s.Survey, start: s.Start(), keys: c.keys, isWhole: c.whole, index: c.index, now: c.now, batch: c.next}
	x.covers = func(kind string) bool { return s.Kind == "" || kind == s.Kind }
	if s.Subject == msg.SubjectOverview {
		bound := c.bound
		x.covers = func(kind string) bool { return !bound.isWorkflowKind(kind) }
	}
	x.Reader = c.openIndex.Reader(classes, x.covers)
	all, uncounted := x.Size()
	x.isByTime = scan.IsPlainPage(&s.Survey) && uncounted <= c.PageRows
	x.isByKey = s.Key != "" && !slices.ContainsFunc(x.Kinds(), s.SeeksTarget)
	if !x.isByTime && !x.isByKey && all > selectedRowsMax {
		return nil
	}

	c.eachKnownBetter(x, func(i *instance) {
		x.known = append(x.known, i.ref)
		if all > 0 {
			x.Hide(i.ref, i.openEntries())
		}
	})
	if all > 0 || x.wantsHidden() {
		x.Source = c.Snapshot()
		x.delays = c.unwantedDelays(x)
	}
	return x
}

// wantsHidden reports whether the slice may reach the instances of hidden kinds, and needs them.
func (x *selection) wantsHidden() bool {
	return x.survey.Subject == msg.SubjectActivities && x.survey.Kind == "" && x.start.Compare(hiddenBefore) < 0
}

// unwantedDelays returns the readers of the timers whose items a selection can leave out.
func (c *cache) unwantedDelays(x *selection) []*openrows.Reader {
	classes := scan.UnwantedDelays(&x.survey)
	coversEntity := func(kind string) bool { return x.covers(kind) && c.bound.isEntityKind(kind) }

	var readers []*openrows.Reader
	for _, r := range []*openrows.Reader{
		c.openIndex.Reader(classes&(1<<openrows.Start), x.covers),
		c.openIndex.Reader(classes&(1<<openrows.Delayed), coversEntity),
	} {
		if all, _ := r.Size(); all > 0 && all <= selectedRowsMax {
			r.Source = x.Source
			readers = append(readers, r)
		}
	}
	return readers
}

func (c *cache) mayAskOpenIndex(s *scan.Scan) bool {
	isOneKey := s.Kind != "" && s.Key != "" && !s.SeeksTarget(s.Kind)
	isSmall := c.whole && len(c.instances.byRef) <= c.PageRows/groupsPerPage
	if c.openIndex.State != runrows.Complete || isOneKey || isSmall {
		return false
	}

	exceptions := len(c.changed) + len(c.flyingInstances())
	for _, list := range c.liveListsFor(&s.Survey) {
		exceptions += list.Len()
	}
	if s.Subject != msg.SubjectOverview {
		return exceptions <= exceptionsMax
	}

	// The index of runs leaves the runs of a retired workflow to the visit.
	retired := c.runIndex.Reader(nil, func(kind string) bool { return !c.bound.isWorkflowKind(kind) })
	return s.Survey.FromIndex && s.Survey.FromCounts && len(retired.Groups) == 0 && exceptions <= exceptionsMax
}

// eachKnownBetter visits the instances that a selection has to examine regardless of their rows. It may visit one twice.
func (c *cache) eachKnownBetter(x *selection, visit func(*instance)) {
	offer := func(i *instance, matters bool) {
		if matters && x.covers(i.ref.Kind) {
			visit(i)
		}
	}

	for _, i := range c.changed {
		offer(i, i.openEntries() != "" || i.mayBeOpen())
	}
	for _, i := range c.flyingInstances() {
		offer(i, i.owned != nil || i.mayBeOpen()) // the store may still have rows that its batch deletes
	}
	for _, list := range c.liveListsFor(&x.survey) {
		for i := range list.All() {
			offer(i, x.survey.Subject == msg.SubjectOverview || (i.owned != nil && i.owned.inbox.Len() > 0))
		}
	}
}

// liveListsFor returns the live instances that a survey needs beside its rows. Queues, deferred inputs and parking are
// only in memory.
func (c *cache) liveListsFor(q *msg.Survey) []*chain.List[*instance] {
	switch {
	case q.Subject != msg.SubjectOverview && !scan.WantsOnlyDeferred(q):
		return nil
	case c.bound.isWorkflowKind(q.Kind):
		return []*chain.List[*instance]{&c.instances.liveRuns}
	}
	return []*chain.List[*instance]{&c.instances.liveEntities, &c.instances.liveRuns}
}

// openPage returns the page of a survey that uses the index, and reports whether it does. The page is nil if no row is needed.
func (q request) openPage() (_ *rows.Page, isIndexed bool) {
	c := q.p.cache
	if q.Survey == nil || len(q.Payload.Body) > 0 || scan.OpenClasses(new(q.Surveyed())) == 0 {
		return nil, false
	}
	if c.page != nil { // the command has its page, or waits behind the one that has
		return c.page, true
	}

	s := &scan.Scan{Sum: scan.Sum{Survey: q.Surveyed()}, IsOwn: q.p.bound.isOwnKind}
	s.Survey.FromCounts = c.readsCounts(&s.Survey)
	s.Survey.FromIndex = c.readsRunIndex(&s.Survey)
	x := c.selectOpen(s)
	if x == nil || x.Source == nil {
		return nil, x != nil
	}

	g := &rows.Page{Chooser: x, RowsMax: c.PageRows}
	if s.Find == "" {
		g.Shorten = withShownInputs
	}
	return g, true
}

// Fill implements rows.Chooser.
func (x *selection) Fill(g *rows.Page, r rows.Reader) {
	if !x.isByTime {
		x.fillByRef(g, r)
		return
	}

	x.choice = x.Choose(&x.survey, x.now)
	for _, ref := range slices.Concat(x.choice.Counted, x.choice.Uncounted) {
		x.tooLarge = g.Bytes() > selectedBytesMax
		if x.tooLarge {
			return
		}
		x.take(g, r, ref)
	}
}

func (x *selection) fillByRef(g *rows.Page, r rows.Reader) {
	takeAll := func(refs []msg.Ref) {
		for n := 0; n < len(refs) && g.Rest.Kind == ""; n++ {
			if g.IsFull() {
				g.Rest = refs[n]
			} else {
				x.take(g, r, refs[n])
			}
		}
	}

	refs := x.candidates()
	at, _ := slices.BinarySearchFunc(refs, hiddenFrom, msg.Ref.Compare)
	takeAll(refs[:at])
	if x.wantsHidden() && g.Rest.Kind == "" {
		first := max(x.keys.Of(rows.TableInstance, hiddenFrom), x.keys.Of(rows.TableInstance, x.start))
		g.TakeRange(r, first, x.keys.Of(rows.TableInstance, hiddenBefore))
	}
	takeAll(refs[at:])
}

// candidates returns the refs that the index offers to a selection by ref, in order.
func (x *selection) candidates() (refs []msg.Ref) {
	if x.isByKey {
		for _, kind := range x.Kinds() {
			if ref := (msg.Ref{Kind: kind, Key: x.survey.Key}); ref.Compare(x.start) >= 0 {
				refs = append(refs, ref)
			}
		}
		return refs
	}

	delays := openrows.Delays{}
	for _, r := range x.delays {
		r.CountDelays(delays, x.now)
	}
	return x.Instances(x.start, x.survey.Until, delays)
}

func (x *selection) take(g *rows.Page, r rows.Reader, ref msg.Ref) {
	if x.isWhole {
		g.Rows = append(g.Rows, rows.PageRow{Ref: ref})
	} else {
		g.Take(r, x.keys, ref)
	}
}

// visitOpen makes a slice from the index of open work. It reports false if the slice has to visit all instances. The cache may be nil.
func (c *cache) visitOpen(s *scan.Scan) bool {
	if c == nil {
		return false
	}

	var x *selection
	g := new(rows.Page)
	if c.executing && c.page != nil {
		g = c.page
		x, _ = g.Chooser.(*selection)
	} else if x = c.selectOpen(s); x != nil && x.Source != nil {
		g = &rows.Page{Chooser: x, RowsMax: c.PageRows, InMemory: c.large}
		c.read("", g.Read)
	}

	switch {
	case x == nil:
		return false
	case x.isByTime:
		c.examineChoice(s, x, g)
		return true
	case c.written >= x.batch, x.survey.FromIndex != s.Survey.FromIndex && s.Subject == msg.SubjectOverview:
		// A whole batch has passed during the load, or the runs have to be visited too.
		return false
	}
	c.visitSelected(s, x, g)
	return true
}

// instanceIn returns the instance in a row of a page, or nil. Memory wins.
func (c *cache) instanceIn(one *rows.PageRow) *instance {
	if i := c.instances.byRef[one.Ref]; i != nil || c.whole {
		return i
	}
	if one.Encoded.Row == nil {
		return c.peekRow(one.Ref)
	}
	return c.decodeRow(one.Encoded)
}

// examineChoice makes the only slice of a selection by time. If the choice is out of date, the next slice begins again by ref.
func (c *cache) examineChoice(s *scan.Scan, x *selection, g *rows.Page) {
	hasChanged := slices.ContainsFunc(x.choice.Counted, func(ref msg.Ref) bool {
		i := c.instances.byRef[ref]
		return i != nil && i.index > x.index
	})
	if x.tooLarge || hasChanged || (x.choice.Expires != 0 && x.choice.Expires <= c.now) {
		s.BeginAgain()
		return
	}

	shown := new(scan.Instance)
	examine := func(list []rows.PageRow) {
		for n := range list {
			if i := c.instanceIn(&list[n]); i != nil {
				s.Add(i.show(shown))
			}
		}
	}

	counted := min(len(x.choice.Counted), len(g.Rows))
	examine(g.Rows[:counted])
	s.Total = x.choice.Total
	examine(g.Rows[counted:])
	examine(withRefs(nil, x.known))
}

// visitSelected makes a slice of a selection by ref.
func (c *cache) visitSelected(s *scan.Scan, x *selection, g *rows.Page) {
	known := x.known
	c.eachKnownBetter(x, func(i *instance) { known = append(known, i.ref) }) // a view includes the changes during the load
	known = slices.DeleteFunc(known, func(ref msg.Ref) bool {
		return ref.Compare(x.start) < 0 || (g.Rest.Kind != "" && ref.Compare(g.Rest) >= 0)
	})

	shown := new(scan.Instance)
	for _, one := range withRefs(g.Rows, known) {
		if i := c.instanceIn(&one); i != nil && !s.Visit(i.show(shown)) {
			return
		}
	}
	if g.Rest.Kind != "" {
		s.EndBefore(g.Rest)
	}
}

// withRefs returns some rows, and an empty one for each other ref, in order.
func withRefs(stored []rows.PageRow, refs []msg.Ref) []rows.PageRow {
	all := slices.Grow(slices.Clone(stored), len(refs))
	for _, ref := range refs {
		all = append(all, rows.PageRow{Ref: ref})
	}
	slices.SortStableFunc(all, func(a, b rows.PageRow) int { return a.Ref.Compare(b.Ref) })
	return slices.CompactFunc(all, func(a, b rows.PageRow) bool { return a.Ref == b.Ref })
}

// readsCounts reports whether an overview takes the numbers of entities from the index. The first slice decides that
// for the later ones. The cache may be nil.
func (c *cache) readsCounts(q *msg.Survey) bool {
	if q.From.Kind != "" {
		return q.FromCounts
	}
	return c != nil && q.Subject == msg.SubjectOverview && scan.FitsIndex(q) && c.openIndex.State == runrows.Complete
}

// tallyEntities adds the numbers and sizes of all entities to an overview.
func (c *cache) tallyEntities(s *scan.Scan) {
	for g := range c.openIndex.Entities {
		s.AddEntities(g.Kind, g.Rows, g.Sum)
	}
	for _, i := range c.changed {
		if size := i.entitySize(); size != i.row.size {
			entities, bytes := size.Since(i.row.size)
			s.AddEntities(i.ref.Kind, entities, bytes)
		}
	}
	s.DropEmptyKinds()
}

// prepareOpenIndex asks for a batch that makes later surveys cheaper. The cache may be nil.
func (c *cache) prepareOpenIndex(q *msg.Survey) {
	if c == nil || scan.OpenClasses(q) == 0 || q.Key != "" {
		return
	}
	if c.mayBeginOpenIndex() || (c.openIndex.State != runrows.Absent && len(c.changed) > unsavedMax) {
		c.wantBatch()
	}
}
