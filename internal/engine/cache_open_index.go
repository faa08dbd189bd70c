package engine

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/engine/openrows"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/runrows"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// openIndexing is the part of the cache that writes the index of open work with each batch (docs/design/indexes.md#the-index-of-open-work).
//
// Invariants:
//
//  1. Like the index of runs, it follows a record in the present format, because release 0.9.0 would leave it behind.
//  2. While it is being built, a review passes all instances. It counts each entity once, and only the instances
//     with open work come into memory and join the next batch.
//  3. The index may be wrong about an instance only while that is in a batch that is not written, or waits for one.
type openIndexing struct {
	openIndex openrows.Table
	entries   openrows.Builder
}

// The values are stored.
const (
	totalsOpenIndex msg.FieldNumber = 2550 // of the totals: the groups of the index
	fieldOpen       msg.FieldNumber = 2550 // of the row of an instance: its entries
)

// openEntries returns the rows that the last batch of an instance has left in the index.
func (i *instance) openEntries() openrows.Entries {
	if i.row == nil || i.row.rare == nil {
		return ""
	}
	return i.row.rare.open
}

// entitySize returns the size with which an instance counts among the entities.
func (i *instance) entitySize() openrows.Size {
	if !i.exists {
		return openrows.Size{}
	}
	return openrows.SizeOf(i.bytes())
}

func (c *cache) mayBeginOpenIndex() bool {
	return c.openIndex.State == runrows.Absent && !c.inactive && (c.wakeUp == nil || c.reviewFrom == "")
}

// beginIndexes begins the indexes that the data lacks. It runs in a step, when all batches are written.
func (c *cache) beginIndexes() {
	if !c.mayBeginOpenIndex() {
		c.beginRunIndex()
		return
	}

	// One record serves both indexes.
	isNew := c.whole && c.written == 0
	if c.mayBeginRunIndex() {
		c.beginRunIndex()
	} else if !isNew || len(c.instances.byRef) > 0 {
		c.commitEmpty()
	}

	if isNew { // the first batch has all instances
		c.openIndex.State = runrows.Complete
		return
	}
	c.openIndex.State = runrows.Building
	c.headChanged = true
	c.reviewFrom = c.keys.Table(rows.TableInstance)
}

// saveOpen adds the rows of an instance in the index to a batch, and counts it.
func (c *cache) saveOpen(b *Batch, i *instance) {
	size := i.entitySize()
	c.openIndex.Resize(i.ref, i.row.size, size)
	i.row.size = size

	if c.openIndex.State == runrows.Absent {
		return
	}
	if old, next := i.openEntries(), c.entriesOf(i); old != next {
		c.openIndex.Replace(i.ref, old, next, b.set)
		i.row.ensureRare().open = next
	}
}

// mayBeOpen reports whether an instance may need rows in the index.
func (i *instance) mayBeOpen() bool {
	o := i.owned
	hasParts := o != nil && o.reminders.Len()+o.inbox.Len()+o.tasks.Len() > 0
	return hasParts || i.runsFunction() || i.hasEndpointMarks()
}

func (i *instance) hasEndpointMarks() bool {
	return i.root.ContentType != "" && msg.EndpointMarksOf(i.root.ContentType) != msg.EndpointMarks{}
}

// entriesOf returns the rows that an instance needs in the index.
func (c *cache) entriesOf(i *instance) openrows.Entries {
	if !i.mayBeOpen() {
		return ""
	}

	// The parts of a widening run are not read for each of its batches. The timers of an initialiser change their
	// type if the program loses the kind.
	b := &c.entries
	if kind := (msg.Kind{Name: i.ref.Kind}); i.owned != nil && !kind.Hidden() {
		isRegular := !i.isWidening() && !i.initialising()
		b.EndList(isRegular && i.addTimers(b), openrows.UncountedTimers)
		b.EndList(isRegular && i.addItems(b), openrows.UncountedItems)
	}
	b.EndList(!i.isTroubledEntity(), openrows.Trouble)
	return b.Take(i.openEntries())
}

// addTimers adds what a list of timers shows of an instance. It reports false if that is too much.
func (i *instance) addTimers(b *openrows.Builder) bool {
	class := openrows.Reminder
	if i.workflow() != nil {
		class = openrows.Timer
	}
	for r := range i.owned.reminders.All() {
		if !b.Add(class, r.Due) {
			return false
		}
	}

	for a := range i.owned.inbox.All() {
		if a.message.NotBefore > 0 && !b.Add(openrows.Delayed, a.message.NotBefore) {
			return false
		}
	}
	w := i.workflow()
	return w == nil || !w.Scheduled() || b.Add(openrows.Start, w.Due)
}

// addItems is addTimers for the list of waiting work. The time of an unreceived request is only in its answer, which
// may not be in memory.
func (i *instance) addItems(b *openrows.Builder) bool {
	if i.runsFunction() && slices.ContainsFunc(i.storedRequests(), func(id msg.InvocationID) bool { return !i.storesReceipt(id) }) {
		return false
	}

	for a := range i.owned.inbox.All() {
		if !b.Add(openrows.Item, a.since) {
			return false
		}
	}
	for t := range i.owned.tasks.All() {
		if !b.Add(openrows.Item, t.Asked) {
			return false
		}
	}
	w := i.workflow()
	return w == nil || !w.AwaitsBeginning() || b.Add(openrows.Item, w.StartedAt)
}

// isTroubledEntity reports whether the stored part of an entity adds more than its size to the overview.
func (i *instance) isTroubledEntity() bool {
	if i.kind.isWorkflow() {
		return false
	}
	if i.owned != nil {
		for t := range i.owned.tasks.All() {
			if t.Err != nil {
				return true
			}
		}
	}
	return i.hasEndpointMarks()
}

// lacksOpenRows reports whether an instance needs a batch to get into the index.
func (c *cache) lacksOpenRows(i *instance) bool {
	return c.openIndex.State == runrows.Building && i.openEntries() == "" && c.entriesOf(i) != ""
}

// reviewOpenIndex adds the page of a review to the index, and removes the instances from it that need not come into memory.
func (c *cache) reviewOpenIndex(a *wakeUp) {
	if c.openIndex.State != runrows.Building {
		return
	}

	// The review begins again if a lifetime becomes shorter, and then passes counted entities.
	from, before := c.openIndex.CountedBefore, a.End
	if a.Rest.Kind != "" {
		before = c.keys.Of(rows.TableInstance, a.Rest)
	}
	c.openIndex.CountedBefore = max(from, before)
	c.headChanged = true
	add := func(i *instance) {
		if key := c.keys.Of(rows.TableInstance, i.ref); i.row != nil && from <= key && key < before {
			c.openIndex.Resize(i.ref, openrows.Size{}, i.row.size)
		}
	}

	// An instance that has been in memory since the page was read may be newer than the page, or missing from it.
	var first msg.Ref
	if len(a.First) > rows.TableBytes {
		var err error
		first, err = rows.ParseRun([]byte(a.First[rows.TableBytes:]))
		rows.Must(err)
	}
	c.instances.order.Ascend(&instance{ref: first}, func(i *instance) bool {
		add(i)
		return a.Rest.Kind == "" || i.ref.Compare(a.Rest) < 0
	})
	for _, ref := range slices.SortedFunc(maps.Keys(c.left), msg.Ref.Compare) {
		isInPage := ref.Compare(first) >= 0 && (a.Rest.Kind == "" || ref.Compare(a.Rest) < 0)
		if isInPage && c.instances.byRef[ref] == nil {
			if i := c.peekRow(ref); i != nil {
				add(i)
			}
		}
	}

	a.Rows = slices.DeleteFunc(a.Rows, func(one rows.PageRow) bool {
		if c.instances.byRef[one.Ref] != nil || c.left[one.Ref] {
			return false
		}
		i := c.decodeRow(one.Encoded)
		add(i)
		return !a.isReviewed(one.Ref.Kind) && !c.lacksOpenRows(i)
	})
}

// completeOpenIndex notes that a review has passed the last instance.
func (c *cache) completeOpenIndex() {
	if c.openIndex.State == runrows.Building {
		c.openIndex.State = runrows.Complete
		c.openIndex.CountedBefore = ""
	}
}

// CheckOpenIndex counts the entities and lists the timers, the waiting work and the activities, from the index of open work and from
// the instances themselves, and returns an error if they differ. It returns the number of timers and items that it has
// compared, which is 0 without a complete index. It is for tests.
func CheckOpenIndex(p *Partition) (compared int, err error) {
	defer rows.Catch(&err)
	if p.cache == nil || p.cache.openIndex.State != runrows.Complete {
		return 0, nil
	}

	var all []*instance
	p.allInstances(func(i *instance) bool {
		all = append(all, i)
		return true
	})
	if err := p.cache.compareCounts(all); err != nil {
		return 0, err
	}

	if _, err := p.compareOpenIndex(all, msg.Survey{Subject: msg.SubjectActivities, Limit: 1000}); err != nil {
		return 0, err
	}

	for _, subject := range []msg.Subject{msg.SubjectTimers, msg.SubjectWaiting} {
		list, err := p.compareOpenIndex(all, msg.Survey{Subject: subject, Limit: 1000})
		if err != nil {
			return 0, err
		}
		if len(list) == 0 {
			continue
		}

		compared += len(list)
		r := &list[len(list)/2]
		const undelayed = math.MaxUint16 &^ (1 << msg.ObstacleTime)
		for _, q := range []msg.Survey{
			{}, {Descending: true}, {After: r.Place}, {After: r.Place, Descending: true}, {Before: r.Place}, {Kind: r.Ref.Kind},
			{Until: r.Time}, {Key: r.Ref.Key}, {Conditions: 1 << r.Condition}, {Conditions: 1 << msg.ObstacleDeferred},
			{Conditions: undelayed}, {Conditions: undelayed &^ (1<<msg.ObstaclePaused | 1<<msg.ObstacleParked), Until: r.Time},
		} {
			q.Subject, q.Limit = subject, 2
			if _, err := p.compareOpenIndex(all, q); err != nil {
				return 0, err
			}
		}
	}
	return compared, nil
}

func (c *cache) compareCounts(all []*instance) error {
	var got, want scan.Scan
	c.tallyEntities(&got)
	for _, i := range all {
		if i.exists {
			want.AddEntities(i.ref.Kind, 1, i.bytes())
		}
	}
	if a, b := findingsText(&got.Findings), findingsText(&want.Findings); a != b {
		return fmt.Errorf("the index counts the entities as\n%s\nand they are\n%s", a, b)
	}
	return nil
}

func (p *Partition) compareOpenIndex(all []*instance, q msg.Survey) ([]msg.Row, error) {
	begin := func(q msg.Survey) *scan.Scan {
		s, _ := new(scan.Views).Begin(&q, p.index, p.now) // only a view fails
		s.Items = itemsOf(p)
		return s
	}

	want := begin(q)
	for _, i := range all {
		if q.Kind == "" || i.ref.Kind == q.Kind {
			want.Add(i.show(new(scan.Instance)))
		}
	}
	want.Cut()

	got := scan.Sum{Survey: q}
	for slice, more := q, true; more; more = slice.From.Kind != "" {
		s := begin(slice)
		p.visitInstances(s)
		got.Add(&s.Findings)
		slice.From = s.Next
	}
	got.Cut()

	if a, b := placesText(&got.Findings), placesText(&want.Findings); a != b {
		return nil, fmt.Errorf("the survey %+v finds in the index\n%s\nand in the instances\n%s", q, a, b)
	}
	return want.Rows, nil
}

func placesText(f *msg.Findings) string {
	var b strings.Builder
	fmt.Fprintln(&b, "total", f.Total)
	for _, r := range f.Rows {
		fmt.Fprintln(&b, r.Place, r.Condition)
	}
	return b.String()
}
