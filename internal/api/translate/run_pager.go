package translate

import (
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file lets the pages of a loop over a list of runs share one search (docs/design/indexes.md#loops-over-runs).

const (
	// placesAheadMax bounds the places that one scan finds for later pages. It needs about 20 MB for them.
	placesAheadMax = 100_000
	// searchesAheadMax bounds such scans at one time. Further ones find only their page.
	searchesAheadMax = 4
	// A RunPager forgets the loops that have waited longest beyond these bounds. One loop may take half of the bytes.
	loopsMax     = 256
	loopBytesMax = 32 << 20
	// loopIdleMax is the pause after which a loop searches again, so that an old cursor does not get old totals.
	loopIdleMax = 10 * time.Minute
	// placeBytes is the size of a keptPlace without its texts.
	placeBytes = 48
)

// Surveyor sends the requests for a page, in parallel or one at a time.
type Surveyor struct {
	// Gather returns the sum of all partitions.
	Gather func(context.Context, msg.Survey) (*scan.Sum, *msg.Error)
	// Describe returns rows with their details, except those that no longer match.
	Describe func(context.Context, msg.Survey, []msg.Row) ([]msg.Row, *msg.Error)
	// IsPartial reports whether a partition was left out. It may be nil.
	IsPartial func() bool
}

// RunList asks for a page of runs.
type RunList struct {
	msg.Survey        // its After is the place in Cursor
	Cursor     string // of the previous page
	Filter     string // the filters as the caller has written them; a time such as "1h ago" moves in the survey
	Now        time.Time

	// FollowsMoves keeps the runs in the loop whose starts move to the front, as a Tail does. It needs Descending.
	FollowsMoves bool
}

// RunPager returns pages of runs. It keeps what a search has found beyond its page, and the cursor names that loop.
// The zero value is ready, and safe for concurrent use.
//
// Invariants:
//
//  1. A page uses only a search that has begun after its loop did, with the same filters, and on all partitions.
//  2. Only places and totals are kept. Each run is read, and filtered again, when its page is asked for.
//  3. A cursor works without its loop, at the cost of another search.
type RunPager struct {
	mutex    sync.Mutex
	loops    []*runLoop // the one that has waited longest is first
	lastID   uint64
	searches atomic.Int32 // that look ahead
}

// runLoop has the rest of a search. One request uses it at a time.
type runLoop struct {
	id     uint64
	filter string
	used   time.Time
	after  msg.Place // the end of the last page

	counted bool
	total   int
	tallies []msg.Tally

	places   []keptPlace
	complete bool // no run follows the places
	bytes    int
	first    map[string]bool // with FollowsMoves, until the second page: the ids of the first one
}

// keptPlace has less than half the size of a msg.Row.
type keptPlace struct {
	started   msg.Time
	kind, key string
	partition msg.Partition
}

func (k keptPlace) row() msg.Row {
	return msg.Row{Place: msg.Place{Time: k.started, Ref: msg.Ref{Kind: k.kind, Key: k.key}}, Partition: k.partition}
}

// Page returns a page with the details of its runs, and the cursor of the next one.
func (p *RunPager) Page(ctx context.Context, s Surveyor, l RunList) (page SurveyPage, next string, err *msg.Error) {
	if l.isLoop() {
		page, next, err = p.pageOfLoop(ctx, s, &l)
	} else {
		page, err = GatherPage(ctx, l.Survey, s.Gather)
		next = page.Cursor()
	}
	if err != nil {
		return page, "", err
	}

	page.Rows, err = s.Describe(ctx, l.Survey, page.Rows)
	if !l.FollowsMoves { // a run that has replaced a selected one, or continues it, has another place
		page.Rows = slices.DeleteFunc(page.Rows, func(r msg.Row) bool { return !l.follows(&r.Place, &l.After) })
	}
	return page, next, err
}

// isLoop reports whether further pages are likely, and would gain from this one.
func (l *RunList) isLoop() bool {
	goesOn := l.Cursor != "" || l.Limit >= ListLimitDefault
	countsRows := l.Since != 0 || l.Until != 0
	return l.FollowsMoves || (goesOn && (countsRows || !l.fitsIndex()))
}

func (l *RunList) fitsIndex() bool {
	places := l.Survey
	places.Depth = msg.DepthPlace
	return scan.FitsIndex(&places)
}

// follows reports whether a place comes after a bound in the list. A zero bound is before all.
func (l *RunList) follows(p, bound *msg.Place) bool {
	if bound.Ref.Kind == "" {
		return true
	}
	if l.Descending {
		return p.Compare(bound) < 0
	}
	return p.Compare(bound) > 0
}

func (p *RunPager) pageOfLoop(ctx context.Context, s Surveyor, l *RunList) (SurveyPage, string, *msg.Error) {
	loop := p.take(l)
	page, err := GatherPage(ctx, l.Survey, func(ctx context.Context, q msg.Survey) (*scan.Sum, *msg.Error) {
		if l.fitsIndex() && (!l.FollowsMoves || l.Cursor == "") {
			return loop.readIndex(ctx, s, q)
		}
		return p.readAhead(ctx, s, l, loop, q.Limit)
	})
	if err != nil || page.Last.Ref.Kind == "" {
		return page, "", err
	}

	loop.after = page.Last
	if l.FollowsMoves && l.Cursor == "" {
		loop.first = make(map[string]bool, len(page.Rows))
		for n := range page.Rows {
			loop.first[page.Rows[n].Ref.Key] = true
			loop.bytes += placeBytes + len(page.Rows[n].Ref.Key)
		}
	}
	if s.IsPartial == nil || !s.IsPartial() {
		p.keep(loop)
	}
	return page, cursor(fmt.Sprint(placeText(&page.Last), " ", loop.id)), nil
}

// readIndex gathers a page from the index. Only the first one counts, because a total within a period reads its rows.
func (o *runLoop) readIndex(ctx context.Context, s Surveyor, q msg.Survey) (*scan.Sum, *msg.Error) {
	q.Uncounted = o.counted
	sum, err := s.Gather(ctx, q)
	if err != nil {
		return nil, err
	}
	if !o.counted {
		o.count(sum)
	}
	sum.Total, sum.Tallies = o.total, o.tallies
	return sum, nil
}

func (o *runLoop) count(sum *scan.Sum) { o.counted, o.total, o.tallies = true, sum.Total, sum.Tallies }

// readAhead returns the next rows of a loop, and searches if it has too few.
func (p *RunPager) readAhead(ctx context.Context, s Surveyor, l *RunList, o *runLoop, rows int) (*scan.Sum, *msg.Error) {
	for len(o.places) > 0 && !l.follows(new(o.places[0].row().Place), &l.After) {
		o.places = o.places[1:]
	}
	for len(o.places) < rows && !o.complete { // only a search for moves may have to be followed by another
		if err := p.search(ctx, s, l, o, rows); err != nil {
			return nil, err
		}
	}

	sum := &scan.Sum{Findings: msg.Findings{Total: o.total, Tallies: o.tallies}}
	for _, place := range o.places[:min(rows, len(o.places))] {
		sum.Rows = append(sum.Rows, place.row())
	}
	return sum, nil
}

// search replaces the places of a loop by those that follow its cursor: at least a number of rows, if there are so many.
func (p *RunPager) search(ctx context.Context, s Surveyor, l *RunList, o *runLoop, rows int) *msg.Error {
	q := l.Survey
	q.Depth, q.Limit = msg.DepthPlace, rows
	defer p.searches.Add(-1)
	switch searches := p.searches.Add(1); {
	case l.fitsIndex():
		q.Limit = scan.IndexedRowsMax
	case searches <= searchesAheadMax:
		q.Limit = placesAheadMax
	}
	if o.first != nil {
		q.After = msg.Place{}
	}

	sum, err := s.Gather(ctx, q)
	if err != nil {
		return err
	}
	o.count(sum)
	o.complete = len(sum.Rows) < q.Limit
	if o.first != nil {
		sum.Rows, o.first = o.withMovedLast(l, sum.Rows), nil
	}

	o.places, o.bytes = make([]keptPlace, 0, len(sum.Rows)), 0
	for n := range sum.Rows {
		if n >= rows && o.bytes > loopBytesMax/2 {
			o.complete = false
			break
		}
		r := &sum.Rows[n]
		o.places = append(o.places, keptPlace{r.Time, r.Ref.Kind, r.Ref.Key, r.Partition})
		o.bytes += placeBytes + len(r.Ref.Kind) + len(r.Ref.Key)
	}
	return nil
}

// withMovedLast returns those of all runs that the first page lacks. The ones before the cursor have moved there since,
// and get places at the end of the list, so that each cursor stays behind the one before.
func (o *runLoop) withMovedLast(l *RunList, all []msg.Row) []msg.Row {
	var rest, moved []msg.Row
	for _, r := range all {
		switch {
		case l.follows(&r.Place, &l.After):
			rest = append(rest, r)
		case o.complete && !o.first[r.Ref.Key]:
			r.Time = 0
			moved = append(moved, r)
		}
	}
	sorting.Slice(moved, func(a, b msg.Row) int { return b.Compare(&a.Place) })
	return append(rest, moved...)
}

// take removes the loop of a list from the pager and returns it, or else a new one. A page that is asked for again gets a new one.
func (p *RunPager) take(l *RunList) *runLoop {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.loops = slices.DeleteFunc(p.loops, func(o *runLoop) bool { return l.Now.Sub(o.used) > loopIdleMax })

	id := loopOf(l.Cursor)
	if id == 0 { // the time tells it from the loops of other nodes, and of this one before a restart
		p.lastID = max(p.lastID+1, uint64(l.Now.UnixNano()))
		id = p.lastID
	}
	loop := &runLoop{id: id, filter: l.Filter}
	if n := slices.IndexFunc(p.loops, func(o *runLoop) bool { return o.id == id && o.filter == l.Filter }); n >= 0 {
		if kept := p.loops[n]; kept.after == l.After || l.follows(&l.After, &kept.after) {
			loop = kept
		}
		p.loops = slices.Delete(p.loops, n, n+1)
	}
	if loop.after != l.After { // another node has served the second page, whose runs would look as if they had moved
		loop.first = nil
	}
	loop.used = l.Now
	return loop
}

func (p *RunPager) keep(loop *runLoop) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.loops = append(p.loops, loop)

	bytes := 0
	for _, o := range p.loops {
		bytes += o.bytes + len(o.filter)
	}
	for len(p.loops) > loopsMax || bytes > loopBytesMax {
		bytes -= p.loops[0].bytes + len(p.loops[0].filter)
		p.loops = slices.Delete(p.loops, 0, 1)
	}
}

// loopOf returns the number that follows the place in a cursor, or 0. ParsePlace ignores it.
func loopOf(cursor string) uint64 {
	raw, _ := base64.RawURLEncoding.DecodeString(cursor) // ParsePlace has accepted it
	text := string(raw)
	id, _ := strconv.ParseUint(text[strings.LastIndexByte(text, ' ')+1:], 10, 64) // a place ends with a quote
	return id
}
