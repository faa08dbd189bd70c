package engine

import (
	"math"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/held"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/runrows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// waking is the part of the cache that brings instances into memory when they have work.
//
// Invariants:
//
//  1. An instance that will have work without a command has one due row, which is not later than that work.
//  2. An instance leaves memory only while its due row is in the future. So the due rows of all instances
//     outside of memory are after dueFrom, and not before nextDue, unless a wake-up is reading them or a lane has them.
//  3. While the lifetime of a kind is stale, its due rows may be too late. A review then loads its instances.
type waking struct {
	dueFrom    string
	nextDue    msg.Time         // 0: there is none
	wakeUp     *wakeUp          // nil: none is being loaded
	left       map[msg.Ref]bool // instances that have left memory since the wake-up began
	wakeAt     msg.Time         // no wake-up begins earlier
	lanes      []lane           // at most one for each kind
	laneIsNext bool             // lanes and other due rows take turns
	lifetimes  []lifetime
	reviewFrom string // the next key of the review; empty: there is none
}

// The times of due rows that have always passed, in the order in which a start loads them.
const (
	duePinned msg.Time = iota + 1 // before the first command
	dueAttempt
	dueInput
)

// dueOf returns the first time at which an instance has work without a command, or 0. It says when one of
// the timers of recoverInstance would have an effect.
func (c *cache) dueOf(i *instance) (due msg.Time) {
	if c.locks.Has(i.ref) || i.initialising() || i.hasWideLine() {
		return duePinned
	}
	if i.isWidening() {
		return dueAttempt // no part is earlier
	}

	add := func(at msg.Time) { due = earlier(due, max(at, dueAttempt)) }
	o, w := i.owned, i.workflow()
	if w == nil && i.expires() {
		add(i.idleUntil(c.present))
	}
	if o == nil {
		return due
	}

	if w != nil {
		c.addDueOfRun(i, add)
	}
	i.addDueOfTasks(add)
	for r := range o.reminders.All() {
		add(r.Due)
	}

	for a := range o.inbox.All() {
		if a.message.NotBefore == 0 || i.takesEarly(a) {
			return earlier(due, dueInput)
		}
		add(a.message.NotBefore)
	}
	return due
}

func (c *cache) addDueOfRun(i *instance, add func(msg.Time)) {
	w := i.workflow()
	if i.isDue() && (!w.Scheduled() || i.owesMessages() || i.needsClaim()) { // a delayed start has no turn before its time
		add(max(dueInput, i.postponedUntil()))
	}
	if w.Joined && !w.Status.Ended() && slices.ContainsFunc(w.Callers, func(to msg.ReplyTo) bool { return to.Workflow() }) {
		add(dueInput)
	}
	if w.Scheduled() {
		add(w.Due)
	}
	if i.hasEndedRun() {
		add(i.retainedUntil(&c.config.Limits, &c.expiry))
	}
	if t := i.runTicket(); t != nil && !t.Granted && w.Deadline > 0 {
		add(w.Deadline)
	}
}

// hasDueRow reports whether the store will wake an instance.
func (i *instance) hasDueRow() bool { return i.row.due != 0 }

// addDueOfTasks adds the times of attempts. One that waits for its permit has only its deadline.
func (i *instance) addDueOfTasks(add func(msg.Time)) {
	var waiting map[msg.TaskName]bool
	for _, t := range i.allTickets() {
		switch x := i.task(t.Task); {
		case t.isOfRun():
		case t.Granted || x == nil || x.Attempt != t.Attempt || waiting[t.Task]:
			add(dueAttempt)
		case waiting == nil:
			waiting = map[msg.TaskName]bool{t.Task: true}
		default:
			waiting[t.Task] = true
		}
	}

	for t := range i.owned.tasks.All() {
		if !waiting[t.Name()] {
			add(t.Due)
		} else if t.Deadline > 0 {
			add(t.Deadline)
		}
	}
}

// saveDue adds the due row of an instance to a batch. One that is too early stays, because the TTL of a busy entity
// moves with each turn.
func (c *cache) saveDue(b *Batch, i *instance) {
	r, due := i.row, c.dueOf(i)
	isEarly := c.now < r.due && r.due < due
	if due == r.due || isEarly {
		return
	}

	if r.due != 0 {
		b.set(c.keys.Due(r.due, i.ref), nil)
	}
	r.due = due
	if due != 0 {
		b.set(c.keys.Due(due, i.ref), []byte{})
	}
}

// checkDue lets the next batch correct the due row of an instance if that is too late.
func (c *cache) checkDue(i *instance) {
	if due := c.dueOf(i); i.row != nil && due != 0 && (i.row.due == 0 || due < i.row.due) {
		c.markChanged(i)
	}
}

// noteLeaving notes that an instance leaves memory.
func (c *cache) noteLeaving(i *instance) {
	if c.whole {
		c.whole = false
		c.dueFrom = c.keys.DueFrom(c.now)
	}
	if !invariant.Mutated(invariant.ForgetDue) {
		c.nextDue = earlier(c.nextDue, i.row.due)
	}
}

// loadPinned loads the instances that are always in memory.
func (c *cache) loadPinned() {
	c.dueFrom = c.keys.DueFrom(duePinned + 1)
	if c.whole {
		return
	}

	c.nextDue = atOnce
	rows.Must(c.Source.Scan(c.keys.DueFrom(duePinned), c.dueFrom, func(key, _ []byte) bool {
		_, ref, err := rows.ParseDue(key)
		rows.Must(err)
		if c.instances.get(ref) == nil && !invariant.Mutated(invariant.ForgetPins) {
			c.loadInstance(ref)
		}
		return true
	}))
}

// lifetime is the TTL or the retention of a kind, with which due rows were written.
type lifetime struct {
	kind  string
	after time.Duration
	stale bool // older due rows have a longer one
}

func (l lifetime) append(b []byte, number msg.FieldNumber) []byte {
	b, mark := msg.OpenMessage(b, number, 16+len(l.kind))
	b = msg.AppendStringField(b, 1, l.kind)
	b = msg.AppendUvarintField(b, 2, uint64(l.after))
	return msg.CloseMessage(msg.AppendBoolField(b, 3, l.stale), mark)
}

func decodeLifetime(outer *msg.Decoder) (l lifetime) {
	d := outer.Sub("lifetime")
	for d.Next() {
		switch d.Field() {
		case 1:
			l.kind = d.Text()
		case 2:
			l.after = time.Duration(d.Uvarint())
		case 3:
			l.stale = d.Bool()
		default:
			d.Unknown()
		}
	}
	outer.Fail(d.Err())
	return l
}

// lifetimeOf returns the lifetime of a kind in the head, or 0.
func (c *cache) lifetimeOf(kind string) time.Duration {
	if n := slices.IndexFunc(c.lifetimes, func(l lifetime) bool { return l.kind == kind }); n >= 0 {
		return c.lifetimes[n].after
	}
	return 0
}

// wantedLifetimes returns the lifetimes that the program gives its kinds, and those that workflows without code have kept.
func (c *cache) wantedLifetimes() (list []lifetime) {
	for n := range c.config.Kinds {
		k := &c.config.Kinds[n]
		after := k.IdleTTL
		if k.Form == msg.FormWorkflow {
			after = retentionOf(k, &c.config.Limits).Retention
		}
		if after > 0 {
			list = append(list, lifetime{kind: k.Name, after: after})
		}
	}

	// Before format 8, only this list has such a retention. An assumed one delays due rows beyond its length, so it
	// stays stale until the code returns.
	for _, r := range c.expiry.Retentions {
		if c.bound.kinds[r.Kind] == nil {
			list = append(list, lifetime{kind: r.Kind, after: r.Retention, stale: r.AssumedAt != 0})
		}
	}
	return list
}

// beginReview begins a review if a lifetime is new or shorter, or continues that of the last process.
func (c *cache) beginReview() {
	next := c.wantedLifetimes()
	wasReviewing := c.reviewFrom != ""
	for n := range next {
		old := slices.IndexFunc(c.lifetimes, func(l lifetime) bool { return l.kind == next[n].kind })
		switch {
		case c.whole || invariant.Mutated(invariant.KeepLifetimes):
		case next[n].stale: // it is assumed, and a review would change nothing
		case old < 0 || next[n].after < c.lifetimes[old].after || (c.lifetimes[old].stale && !wasReviewing):
			next[n].stale = true
			c.reviewFrom = c.keys.Table(rows.TableInstance)
		default:
			next[n].stale = c.lifetimes[old].stale
		}
	}
	c.headChanged = !slices.Equal(c.lifetimes, next)
	c.lifetimes = next
}

// wakeUp is the load of the next instances that are due, or of the next ones of a review. For a review, Until is 0.
type wakeUp struct {
	*Load
	rows.DuePage
	lane string // the kind whose lane it reads; empty: none

	fetching *rows.PageRow // not nil: Load is the shared load of this row

	isReviewed func(kind string) bool // of a review: reports whether all instances of a kind come into memory
}

const (
	// wakeRows bounds the instances of a wake-up: one tick fires as many timers.
	wakeRows = tickBatch
	// wakePause is the time between two wake-ups of a review, and of a partition that holds twice as much as it
	// may. Waking never stops, because a sleeper may hold the lock that all others wait for.
	wakePause = 50 * time.Millisecond
)

// wakeDue returns the time at which wake has work, or 0.
func (c *cache) wakeDue() msg.Time {
	switch {
	case c.wakeUp != nil && c.wakeUp.IsDone():
		return atOnce
	case c.inactive, c.wakeUp != nil, c.runs.isFull(), c.inboxes.asleep.Len() > 0, c.isStalled():
		return 0
	case c.reviewFrom != "":
		return max(c.wakeAt, atOnce)
	}

	_, due := c.nextLane()
	due = earlier(due, c.nextDue)
	if due == 0 || due == msg.Never {
		return 0
	}
	return max(c.wakeAt, due)
}

// isWaking reports whether a wake-up is being loaded.
func (c *cache) isWaking() bool { return c.wakeUp != nil }

// wake ends or begins a wake-up.
func (c *cache) wake() {
	if due := c.wakeDue(); due == 0 || due > c.now {
		return
	}
	if c.wakeUp != nil {
		if !c.fetchUnread(c.wakeUp) {
			c.endWakeUp(c.wakeUp)
			c.wakeUp, c.left = nil, nil
		}
		return
	}

	a := &wakeUp{DuePage: rows.DuePage{Keys: c.keys, Page: rows.Page{RowsMax: min(wakeRows, c.PageRows), InMemory: c.large}}}
	a.BytesMax, a.Defers = c.config.Limits.HeavyRunBytes, true
	c.wakeUp = a
	c.left = map[msg.Ref]bool{}
	if c.chooseDueRows(a) {
		a.Until = c.now
		a.RowsMax = min(a.RowsMax, c.backlogShare())
		a.Load = c.beginLoad(held.NewLoad(c.Source, a.First, a.ReadDue(c.Source)))
		return
	}

	// No due row is waiting, so the review continues. It loads the kinds whose lifetime
	// is stale, and all runs while their index is being built. For the index of open work it reads all kinds.
	lifetimes := c.lifetimes
	building := c.runIndex.State == runrows.Building
	bound := c.bound
	a.First, a.End = c.reviewFrom, rows.End(c.keys.Table(rows.TableInstance))
	a.isReviewed = func(kind string) bool {
		if building && !bound.isEntityKind(kind) {
			return true
		}
		return slices.ContainsFunc(lifetimes, func(l lifetime) bool { return l.stale && l.kind == kind })
	}
	if c.openIndex.State != runrows.Building {
		a.Skips = func(kind string) bool { return !a.isReviewed(kind) }
	}
	a.Load = c.beginLoad(held.NewLoad(c.Source, "", a.Read))
}

// fetchUnread continues a wake-up with the next instance that its page has left unread, and reports false if none is left.
// It shares that load with commands, because two copies of such an instance may not fit into memory.
func (c *cache) fetchUnread(a *wakeUp) bool {
	if row := a.fetching; row != nil {
		var found bool
		if row.Encoded, found = c.held.Take(a.Load); !found {
			c.left[row.Ref] = true
		}
	}

	for a.Err() == nil && len(a.Unread) > 0 {
		a.fetching, a.Unread = &a.Rows[a.Unread[0]], a.Unread[1:]
		ref := a.fetching.Ref
		if c.instances.byRef[ref] != nil || c.left[ref] {
			continue
		}

		var isNew bool
		if a.Load, isNew = c.held.Fetch(c.Source, c.keys.Of(rows.TableInstance, ref), rows.ReadInstance); isNew {
			c.beginLoad(a.Load)
		}
		return true
	}
	return false
}

// chooseDueRows gives a wake-up the rows of a lane, or those of the kinds without one. It reports false if none are due.
func (c *cache) chooseDueRows(a *wakeUp) bool {
	othersAreDue := c.nextDue != 0 && c.nextDue <= c.now
	switch place, due := c.nextLane(); {
	case due == atOnce && (c.laneIsNext || !othersAreDue):
		l := c.lanes[place]
		a.lane = l.kind
		a.First = l.from
		a.End = c.dueFrom
		a.Skips = func(kind string) bool { return kind != l.kind }
	case othersAreDue:
		lanes := slices.Clone(c.lanes) // the load runs beside the loop
		a.First = c.dueFrom
		a.Skips = func(kind string) bool { return hasLane(lanes, kind) }
		c.nextDue = 0
	default:
		return false
	}

	// Lanes take turns with the other kinds, so that the backlog of one kind does not delay all timers.
	c.laneIsNext = a.lane == "" && len(c.lanes) > 0
	return true
}

// endWakeUp brings the instances of a wake-up into memory. One that has been there meanwhile has a newer row.
func (c *cache) endWakeUp(a *wakeUp) {
	if a.Err() != nil {
		c.wakeAt = c.now.Add(loadPause)
		c.nextDue = earlier(c.nextDue, a.Until)
		return
	}

	if a.Until == 0 {
		c.reviewOpenIndex(a)
	}
	for _, one := range a.Rows {
		if known := c.instances.byRef[one.Ref]; known != nil {
			c.checkListing(known)
		} else if !c.left[one.Ref] {
			c.install(one.Encoded).woken = a.Until > 0
		}
	}

	// A review pauses after each page. A backlog pauses while memory is far above its limit, because
	// executors can begin runs faster than the store lets ended ones leave.
	keep := c.keptBytes()
	if a.Until == 0 || (a.IsFull() && keep < math.MaxInt && c.usedBytes()/2 > keep) {
		c.wakeAt = c.now.Add(wakePause)
	}

	switch {
	case a.lane != "":
		c.advanceLane(a)
	case a.Until > 0:
		c.dueFrom = a.After
		c.nextDue = earlier(c.nextDue, a.Next)
		c.openLanes(a)
	case a.Rest.Kind != "":
		c.reviewFrom = c.keys.Of(rows.TableInstance, a.Rest)
	default:
		// The review has passed the last instance.
		c.reviewFrom = ""
		c.lifetimes = c.wantedLifetimes()
		c.headChanged = true
		if c.runIndex.State == runrows.Building {
			c.runIndex.State = runrows.Complete
		}
		c.completeOpenIndex()
	}
}
