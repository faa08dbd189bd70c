package engine

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/lock"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/runrows"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// runIndexing is the part of the cache that writes the index of runs with each batch (docs/design/indexes.md#the-index-of-runs).
//
// Invariants:
//
//  1. Data from before format 6 has no index, and a release of that time would leave one behind. So its first row
//     follows a record in the present format, because a restore takes the format from the last frame.
//  2. While it is being built, a review brings each run into memory. A run without a row then joins the next batch.
//  3. The index may be wrong about a run only while that is in a batch that is not written, waits for one, or is live.
type runIndexing struct {
	runIndex runrows.Table
	shown    scan.Instance // saves an allocation for each run
}

// mayBeRun reports whether an instance is of a workflow, or of a kind that the program lacks.
func (i *instance) mayBeRun() bool { return i.kind == nil || i.kind.isWorkflow() }

// listing returns the name of the row that the last batch of an instance has left in the index.
func (i *instance) listing() runrows.Listing {
	if i.owned == nil {
		return runrows.Listing{}
	}
	return i.owned.listing
}

// beginRunIndex begins the index if the data has none. It runs in a step, when all batches are written.
func (c *cache) beginRunIndex() {
	if !c.mayBeginRunIndex() {
		return
	}
	if !c.whole || len(c.instances.byRef) > 0 { // otherwise each run will have a later record
		c.commitEmpty()
	}
	if c.whole && c.written == 0 { // the first batch has all runs
		c.runIndex.State = runrows.Complete
		return
	}
	c.runIndex.State = runrows.Building
	c.headChanged = true
	c.reviewFrom = c.keys.Table(rows.TableInstance)
}

// mayBeginRunIndex is false while the page of another review is loading, whose end would move the new one.
func (c *cache) mayBeginRunIndex() bool {
	return c.runIndex.State == runrows.Absent && !c.inactive && (c.wakeUp == nil || c.reviewFrom == "")
}

// lacksListing reports whether an instance needs a batch to get into this index, or into that of open work.
func (c *cache) lacksListing(i *instance) bool {
	isUnlisted := c.runIndex.State != runrows.Absent && i.workflow() != nil && i.owned.listing.Class == 0 && i.mayBeRun()
	return isUnlisted || c.lacksOpenRows(i)
}

// checkListing lets the next batch add a run to the index, if that lacks it.
func (c *cache) checkListing(i *instance) {
	if c.lacksListing(i) {
		c.markChanged(i)
		c.noteFailedJournal(i)
	}
}

// noteFailedJournal counts the journal of a failed run towards the next batch, which decodes it to find the failed activity.
func (c *cache) noteFailedJournal(i *instance) {
	if w := i.workflow(); w != nil && w.Status == msg.WorkflowFailed {
		c.noteUnsaved(min(i.bytes(), batchBytes))
	}
}

// saveListing adds the row of an instance in the index to a batch.
func (c *cache) saveListing(b *Batch, i *instance) {
	if i.owned == nil {
		return
	}
	if !i.row.stored { // it may come from another partition
		i.owned.listing = runrows.Listing{}
	}
	if c.runIndex.State == runrows.Absent {
		return
	}
	var next runrows.Listing
	var value runrows.Value
	if i.workflow() != nil && i.mayBeRun() {
		next, value = scan.RowOf(i.show(&c.shown))
		c.shown = scan.Instance{}
	} else if invariant.Mutated(invariant.KeepRunRows) {
		return
	}
	c.runIndex.Replace(i.ref, i.owned.listing, next, &value, b.set)
	i.owned.listing = next
}

const (
	// exceptionsMax bounds the instances that a survey examines in place of their rows, in a few milliseconds.
	// Beyond that it visits all runs, in slices.
	exceptionsMax = 8192
	// unsavedMax is the number of changed instances above which a survey asks for a batch, to spare the next one.
	unsavedMax = 16
	// groupsPerPage is the number of groups of the index that take as long to read as a page of instances.
	groupsPerPage = 64
)

// readsRunIndex reports whether the index of runs answers a survey. The first slice decides that for the later ones.
// The cache may be nil.
func (c *cache) readsRunIndex(q *msg.Survey) bool {
	if fits := scan.FitsIndex(q); !fits || q.From.Kind != "" {
		return fits
	}
	if c == nil || c.runIndex.State != runrows.Complete {
		return false
	}
	groups, runs := c.runIndex.Size()
	isWorthIt := runs >= groups*(c.PageRows/groupsPerPage) || q.FromCounts // a visit of the runs would pass all entities too
	return isWorthIt && len(c.changed)+len(c.flyingInstances())+c.instances.liveRuns.Len() <= exceptionsMax
}

func (c *cache) flyingInstances() []*instance {
	if c.flying == nil {
		return nil
	}
	return c.flying.instances
}

// prepareRunIndex asks for a batch that makes later surveys cheaper. The cache may be nil.
func (c *cache) prepareRunIndex() {
	if c != nil && (c.mayBeginRunIndex() || (c.runIndex.State != runrows.Absent && len(c.changed) > unsavedMax)) {
		c.wantBatch()
	}
}

// replyFromIndex returns the reply with the first slice of a survey. The index is read outside of the loop.
func (c *cache) replyFromIndex(s *scan.Scan) msg.Reply {
	read := c.readRunIndex(s, c.bound.indexedFor(&s.Survey))
	return msg.Reply{Read: func() msg.Reply {
		if err := read(); err != nil {
			return msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "the stored state cannot be read: %v", err)}
		}
		return msg.Reply{Found: true, Findings: &s.Findings}
	}}
}

// readRunIndex examines the runs about which the index may be wrong. Its result adds the others to the findings,
// and any goroutine may call it.
func (c *cache) readRunIndex(s *scan.Scan, covers func(kind string) bool) func() error {
	r := c.runIndex.Reader(c.Snapshot(), covers)
	shown := new(scan.Instance)
	except := func(i *instance) {
		if i.mayBeRun() && covers(i.ref.Kind) && r.Hide(i.ref, i.listing()) {
			s.Add(i.show(shown))
		}
	}
	for _, i := range c.changed {
		except(i)
	}
	for _, i := range c.flyingInstances() {
		except(i)
	}
	for i := range c.instances.liveRuns.All() {
		except(i)
	}
	return func() (err error) {
		defer rows.Catch(&err)
		s.ReadIndex(r, troubleOf)
		return nil
	}
}

// troubleOf returns the error of a failed run, or of the first failing activity, in the row of an instance.
func troubleOf(pieces [][]byte) *msg.Error {
	for _, piece := range pieces {
		if trouble := troubleIn(piece); trouble != nil {
			return trouble
		}
	}
	return nil
}

func troubleIn(row []byte) (trouble *msg.Error) {
	i, d := new(instance), msg.NewDecoder("row", row)
	for trouble == nil && d.Next() {
		switch d.Field() {
		case sliceInstance:
			i.decode(&d, lock.New(lock.Config{}))
			if i.workflow() != nil && i.workflow().Status.Ended() {
				return i.workflow().Err
			}
		case sliceTask:
			trouble = d.Task().Err
		}
	}
	if d.Err() != nil {
		rows.Must(fmt.Errorf("%w: %w", host.ErrCorrupt, d.Err()))
	}
	return trouble
}

// CheckRunIndex answers some surveys from the index of runs and from the runs themselves, and returns an error if they
// differ. It returns the number of runs that it has compared, which is 0 without a complete index. It is for tests.
func CheckRunIndex(p *Partition) (runs int, err error) {
	defer rows.Catch(&err)
	if p.cache == nil || p.cache.runIndex.State != runrows.Complete {
		return 0, nil
	}

	var all []*instance
	p.allInstances(func(i *instance) bool {
		all = append(all, i)
		return true
	})
	whole := msg.Survey{Subject: msg.SubjectRuns, Counted: true, Limit: len(all) + 1}
	list, err := p.cache.compareRunIndex(all, &whole)
	if err != nil {
		return 0, err
	}

	surveys := []msg.Survey{{Subject: msg.SubjectOverview}}
	if len(list) > 0 {
		surveys = append(surveys, surveysAround(&list[len(list)/2])...)
	}
	for n := 0; n < len(surveys) && err == nil; n++ {
		_, err = p.cache.compareRunIndex(all, &surveys[n])
	}
	return len(list), err
}

// surveysAround returns lists whose filters divide the runs at one of them.
func surveysAround(r *msg.Row) []msg.Survey {
	const ended = 1<<msg.ConditionCompleted | 1<<msg.ConditionFailed
	surveys := []msg.Survey{
		{After: r.Place}, {After: r.Place, Descending: true}, {Before: r.Place, Descending: true}, {Kind: r.Ref.Kind}, {Since: r.Time},
		{Until: r.Time}, {Conditions: 1<<r.Condition | scan.Scheduled}, {Until: r.Time, Conditions: ended | 1<<msg.ConditionRetrying, Descending: true},
	}
	for n := range surveys {
		q := &surveys[n]
		q.Subject = msg.SubjectRuns
		q.Limit = 3
		q.Counted = q.Kind == ""
	}
	return surveys
}

func (c *cache) compareRunIndex(all []*instance, q *msg.Survey) ([]msg.Row, error) {
	var views scan.Views
	got, _ := views.Begin(q, c.index, c.now) // only a view fails
	want, _ := views.Begin(q, c.index, c.now)
	covers := c.bound.indexedFor(q)
	if err := c.readRunIndex(got, covers)(); err != nil {
		return nil, err
	}
	for _, i := range all {
		if covers(i.ref.Kind) {
			want.Add(i.show(new(scan.Instance)))
		}
	}
	want.Cut()
	if a, b := findingsText(&got.Findings), findingsText(&want.Findings); a != b {
		return nil, fmt.Errorf("the survey %+v finds in the index\n%s\nand in the runs\n%s", *q, a, b)
	}
	return want.Rows, nil
}

// findingsText leaves out the times of next attempts, which the index takes for running when they are due.
func findingsText(f *msg.Findings) string {
	var lines []string
	for _, t := range f.Tallies {
		err := *cmp.Or(t.Err, new(msg.Error))
		t.Due, t.Err = 0, nil
		lines = append(lines, fmt.Sprintf("%+v %s %q", t, err.Code, err.Message))
	}
	slices.Sort(lines)
	for _, r := range f.Rows {
		lines = append(lines, fmt.Sprint(r.Place, r.Partition, r.Condition))
	}
	return fmt.Sprintf("total %d, waiting %d, oldest %v\n%s", f.Total, f.Waiting, f.Oldest, strings.Join(lines, "\n"))
}
