package engine

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// waking is the part of the cache that brings instances into memory when they have work.
//
// Invariants:
//
//  1. An instance that will have work without a command has one due row, which is not later than that work.
//  2. An instance leaves memory only while its due row is in the future. So the due rows of all instances
//     outside of memory are after dueFrom, and not before nextDue, unless a wake-up is reading them.
//  3. While the lifetime of a kind is stale, its due rows may be too late. A review then loads its instances.
type waking struct {
	dueFrom    string
	nextDue    msg.Time         // 0: there is none
	wakeUp     *wakeUp          // nil: none is being loaded
	left       map[msg.Ref]bool // instances that have left memory since the wake-up began
	wakeAt     msg.Time         // no wake-up begins earlier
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
func (p *Partition) dueOf(i *instance) (due msg.Time) {
	if p.locks.Has(i.ref) || i.initialising() {
		return duePinned
	}
	add := func(at msg.Time) { due = earlier(due, max(at, dueAttempt)) }
	o, w := i.owned, i.workflow()
	if w == nil && i.exists && i.kind != nil && i.kind.IdleTTL > 0 {
		last := i.touched
		if o != nil {
			last = max(last, o.used)
		}
		add(last.Add(i.kind.IdleTTL))
	}
	if o == nil {
		return due
	}
	if w != nil {
		p.addDueOfRun(i, add)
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

func (p *Partition) addDueOfRun(i *instance, add func(msg.Time)) {
	w := i.workflow()
	if i.isDue() || w.Joined && !w.Status.Ended() && slices.ContainsFunc(w.Callers, func(to msg.ReplyTo) bool { return to.Workflow() }) {
		add(dueInput)
	}
	if w.Scheduled() {
		add(w.Due)
	}
	if i.hasEndedRun() {
		add(p.retainedUntil(i))
	}
	if t := i.runTicket(); t != nil && !t.Granted && w.Deadline > 0 {
		add(w.Deadline)
	}
}

// addDueOfTasks adds the times of attempts. One that waits for its permit has only its deadline.
func (i *instance) addDueOfTasks(add func(msg.Time)) {
	var waiting map[msg.TaskName]bool
	for _, t := range i.allTickets() {
		switch x := i.task(t.Task); {
		case t == i.runTicket():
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
func (p *Partition) saveDue(b *Batch, i *instance) {
	r, due := i.row, p.dueOf(i)
	if due == r.due || p.now < r.due && r.due < due {
		return
	}
	if r.due != 0 {
		b.set(p.cache.keys.Due(r.due, i.ref), nil)
	}
	if r.due = due; due != 0 {
		b.set(p.cache.keys.Due(due, i.ref), []byte{})
	}
}

// checkDue lets the next batch correct the due row of an instance if that is too late.
func (p *Partition) checkDue(i *instance) {
	if due := p.dueOf(i); i.row != nil && due != 0 && (i.row.due == 0 || due < i.row.due) {
		p.markChanged(i)
	}
}

// noteLeaving notes that an instance leaves memory.
func (p *Partition) noteLeaving(i *instance) {
	c := p.cache
	if c.whole {
		c.whole, c.dueFrom = false, c.keys.DueFrom(p.now)
	}
	if !invariant.Mutated(invariant.ForgetDue) {
		c.nextDue = earlier(c.nextDue, i.row.due)
	}
}

// loadPinned loads the instances that are always in memory.
func (p *Partition) loadPinned() {
	c := p.cache
	if c.dueFrom = c.keys.DueFrom(duePinned + 1); c.whole {
		return
	}
	c.nextDue = atOnce
	rows.Must(c.Source.Scan(c.keys.DueFrom(duePinned), c.dueFrom, func(key, _ []byte) bool {
		_, ref, err := rows.ParseDue(key)
		if rows.Must(err); !invariant.Mutated(invariant.ForgetPins) {
			p.findInstance(ref)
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

// lifetimes returns the lifetimes that the program gives its kinds.
func (p *Partition) lifetimes() (list []lifetime) {
	for n := range p.config.Kinds {
		k := &p.config.Kinds[n]
		after := k.IdleTTL
		if k.Form == msg.FormWorkflow {
			after = cmp.Or(max(k.Retention, 0), p.config.Limits.WorkflowRetention)
		}
		if after > 0 {
			list = append(list, lifetime{kind: k.Name, after: after})
		}
	}
	return list
}

// beginReview begins a review if a lifetime is new or shorter, or continues that of the last process.
func (p *Partition) beginReview() {
	c, next := p.cache, p.lifetimes()
	for n := range next {
		old := slices.IndexFunc(c.lifetimes, func(l lifetime) bool { return l.kind == next[n].kind })
		switch {
		case c.whole || invariant.Mutated(invariant.KeepLifetimes):
		case old < 0 || next[n].after < c.lifetimes[old].after:
			next[n].stale, c.reviewFrom = true, c.keys.Table(rows.TableInstance)
		default:
			next[n].stale = c.lifetimes[old].stale
		}
	}
	c.headChanged, c.lifetimes = !slices.Equal(c.lifetimes, next), next
}

// wakeUp is the load of the next instances that are due, or of the next ones of a review. For a review, Until is 0.
type wakeUp struct {
	*Load
	rows.DuePage
}

const (
	// wakeRows bounds the instances of a wake-up: one tick fires as many timers.
	wakeRows = tickBatch
	// wakePause is the time between two wake-ups of a review, and of a partition that holds twice as much as it
	// may. Waking never stops, because a sleeper may hold the lock that all others wait for.
	wakePause = 50 * time.Millisecond
)

// wakeDue returns the time at which wake has work, or 0.
func (p *Partition) wakeDue() msg.Time {
	switch c := p.cache; {
	case c.wakeUp != nil && c.wakeUp.done:
		return atOnce
	case c.wakeUp != nil, p.runs.isFull(), p.inboxes.asleep.Len() > 0, p.isStalled():
		return 0
	case c.reviewFrom != "":
		return max(c.wakeAt, atOnce)
	case c.nextDue == 0 || c.nextDue == msg.Never:
		return 0
	default:
		return max(c.wakeAt, c.nextDue)
	}
}

// wake ends or begins a wake-up.
func (p *Partition) wake() {
	c := p.cache
	if due := p.wakeDue(); due == 0 || due > p.now {
		return
	}
	if c.wakeUp != nil {
		p.endWakeUp(c.wakeUp)
		c.wakeUp, c.left = nil, nil
		return
	}
	a := &wakeUp{DuePage: rows.DuePage{Keys: c.keys, Page: rows.Page{RowsMax: min(wakeRows, c.PageRows)}}}
	c.wakeUp, c.left = a, map[msg.Ref]bool{}
	if c.nextDue != 0 && c.nextDue <= p.now {
		a.Until, c.nextDue = p.now, 0
		a.Load = p.beginLoad(c.dueFrom, a.ReadDue)
		return
	}
	lifetimes := c.lifetimes
	a.First, a.End = c.reviewFrom, rows.End(c.keys.Table(rows.TableInstance))
	a.Skips = func(kind string) bool {
		return !slices.ContainsFunc(lifetimes, func(l lifetime) bool { return l.stale && l.kind == kind })
	}
	a.Load = p.beginLoad("", a.Read)
}

// endWakeUp brings the instances of a wake-up into memory. One that has been there meanwhile has a newer row.
func (p *Partition) endWakeUp(a *wakeUp) {
	c := p.cache
	if a.err != nil {
		c.wakeAt, c.nextDue = p.now.Add(loadPause), earlier(c.nextDue, a.Until)
		return
	}
	for _, one := range a.Rows {
		if p.instances.byRef[one.Ref] == nil && !c.left[one.Ref] {
			p.install(one.Encoded)
		}
	}
	keep := p.keptBytes()
	if a.Until == 0 || a.IsFull() && keep < math.MaxInt && p.usedBytes()/2 > keep {
		c.wakeAt = p.now.Add(wakePause)
	}
	switch {
	case a.Until > 0:
		c.dueFrom, c.nextDue = a.After, earlier(c.nextDue, a.Next)
	case a.Rest.Kind != "":
		c.reviewFrom = c.keys.Of(rows.TableInstance, a.Rest)
	default:
		c.reviewFrom, c.lifetimes, c.headChanged = "", p.lifetimes(), true
	}
}
