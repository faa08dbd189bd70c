package queue

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/burst"
)

// This file takes the messages of instances.

func (t *turn) handleAsk(id string, n *msg.Note) {
	t.settle() // grants that are overdue come first, and free the backlog
	if _, granted := t.permits.get(id); granted || t.isWaiting(id) {
		return
	}
	w := &ticket{Key: n.Key, Activity: n.Activity, Affinity: n.Affinity, Second: n.Second}
	if !t.redeem(id, w, n) {
		t.admit(id, w, n)
	}
	if n.Confirm && t.isWaiting(id) {
		t.send(id, n.Affinity, msg.PermitAccept, msg.Note{})
	}
}

// admit grants a new ticket, refuses it, or lets it wait. It also takes an announcement, which it never grants.
func (t *turn) admit(id string, w *ticket, n *msg.Note) {
	k := t.key(n.Key)
	work := cmp.Or(n.Work, n.Activity, t.Message.Sender.Kind)
	limits := t.limitsOf(k)
	fresh := !n.Again || invariant.Mutated(invariant.RefuseRetry)
	place := t.Message.Marks.Queue().Place
	debounced := fresh && limits.Debounce > 0 && t.mayDebounce(k, n, place)

	// Grant at once if nothing is in the way, which is known only if settle has finished its work.
	settled := t.work > 0 && t.chores > 0
	if settled && !debounced && !w.isAnnouncement() && k.Waiting == 0 && t.obstacle(k) == "" {
		t.root.Sequence++                // each ticket takes a number
		t.issuePermit(k, &limits, id, w) // no key is ready, so it passes none
		return
	}

	older := slices.IndexFunc(k.Latest, func(l latest) bool { return debounced && l.Work == work })
	if debounced && k.isOvertaken(work, place, t.Now) {
		t.refuse(id, w, t.supersededError(k))
		return
	}

	// The backlog does not refuse work that it has accepted before, work that its sender bounds, or a ticket that only replaces an older one.
	if fresh && older < 0 && !n.Bounded {
		if err := t.refusal(k, &limits, debounced); err != nil {
			t.refuse(id, w, err)
			return
		}
	}

	t.enter(k, id, w, n)
	if debounced {
		first := t.Now
		n.Unique = true // for addTerms: two debounces at once could each keep the ticket that the other drops
		if older >= 0 {
			first = k.Latest[older].First
			t.supersede(k, k.Latest[older].ID)
			n.Bounded = true // for addTerms: a refusal would now lose both
		}
		k.Asked = t.Now
		k.Latest = append(k.Latest, latest{Work: work, ID: id, First: first, Held: true, Place: place})
		k.notePlace(work, place, t.Now)
	} else {
		t.putInOrder(k, id, w)
	}

	t.refresh(k)
	t.settle()
}

// enter begins the wait of a ticket, which is not yet in order. The caller refreshes its key.
func (t *turn) enter(k *key, id string, w *ticket, n *msg.Note) {
	w.Level = number(^n.Priority)
	w.Age = t.stamp(cmp.Or(n.Since, t.Now))
	t.tickets.put(id, t.coder.Encode(w))
	if !w.isAnnouncement() {
		t.ages.put(w.Age, nil)
	}
	t.root.count(w, 1)
	k.count(w, 1)
}

func (u *usage) count(w *ticket, change int) {
	if w.isAnnouncement() {
		u.Announced += change
	} else {
		u.Waiting += change
	}
}

// putInOrder lets a ticket get a permit, unless it is only announced.
func (t *turn) putInOrder(k *key, id string, w *ticket) {
	if !w.isAnnouncement() {
		t.order.put(w.place(k), []byte(id))
	}
}

// refuse sends the refusal of a ticket that is in no map.
func (t *turn) refuse(id string, w *ticket, err *msg.Error) {
	if w.isAnnouncement() {
		t.keepRefusal(id, w, err)
	}
	t.send(cmp.Or(w.First, id), w.Affinity, msg.PermitRefuse, msg.Note{Err: err})
}

// latestMax bounds the different works of invocations that a debounce holds for one key, in about 12 KiB of its row.
const latestMax = 64

// mayDebounce reports whether a ticket takes part in the debounce of its key. One that does not is never lost.
func (t *turn) mayDebounce(k *key, n *msg.Note, place string) bool {
	if n.Unique || n.Work == "" {
		return !n.Unique
	}
	same := slices.IndexFunc(k.Latest, func(l latest) bool { return l.Work == n.Work })
	if same < 0 {
		return len(k.Latest) < latestMax
	}
	if burst.Compare(place, k.Latest[same].Place) != 0 {
		return true
	}
	var waiting ticket
	t.read(&t.tickets, k.Latest[same].ID, &waiting)
	return n.Since >= timeAt(waiting.Age) // a newer invocation can overtake on the way from the limit of its handler
}

func (s *state) isWaiting(id string) bool {
	_, found := s.tickets.get(id)
	return found
}

// stamp returns a time and a new sequence number, for the key of a map.
func (t *turn) stamp(at msg.Time) string {
	t.root.Sequence++
	return number(at) + number(t.root.Sequence)
}

// refusal returns an error if a new ticket would have to wait, and a backlog is full. A ticket that may wait
// only for settle does not count. So a backlog can grow beyond its limit, by one for each turn that is behind.
func (t *turn) refusal(k *key, limits *Limits, debounced bool) *msg.Error {
	total := t.settings.total()
	if !total.isCrowded(&t.root.usage) && !limits.isCrowded(&k.usage) {
		return nil
	}

	// A backlog looks full. Find out how many of its tickets could run at once, because those do not count.
	behind := t.work == 0
	t.refresh(k) // for starts that have expired
	inTotal := t.room(&total, &t.root.usage, &t.starts, "")
	inKey := min(inTotal, t.room(limits, &k.usage, &t.keyStarts, k.prefix))
	passing := t.root.Announced // those that fit into the room would run, but for the limits of their handlers
	if debounced {
		inKey = 0
		passing = 0
	}
	hasRoom := k.pending() < inKey && t.root.Announced < inTotal
	if !behind {
		inTotal = min(inTotal, passing) // the limits of their keys hold all tickets
	}

	switch {
	case limits.isCrowded(&usage{Waiting: k.pending() - inKey}):
		return msg.Errorf(msg.CodeResourceExhausted, "the backlog of key %.100q in queue %s is full: %d tickets wait; try again later, or raise the limit",
			k.name, t.name(), k.pending())
	case hasRoom || !total.isCrowded(&usage{Waiting: t.root.pending() - inTotal}):
		return nil
	}
	return msg.Errorf(msg.CodeResourceExhausted, "the backlog of queue %s is full: %d tickets wait; try again later, or raise the limit",
		t.name(), t.root.pending())
}

// room returns the most grants that limits may allow now.
func (t *turn) room(l *Limits, u *usage, starts *table, prefix string) int {
	if t.settings.isHeld() {
		return 0
	}
	room := math.MaxInt
	if l.Concurrency > 0 {
		room = l.Concurrency - u.Running
	}
	if expiry := expiryOf(starts, prefix, l.Per); l.Rate > 0 && (expiry == 0 || expiry > t.Now) { // or Counted is too high
		room = min(room, l.Rate-u.Counted)
	}
	return max(room, 0)
}

func (t *turn) supersede(k *key, id string) {
	var w ticket
	t.read(&t.tickets, id, &w)
	t.withdraw(k, id, &w)
	t.refuse(id, &w, t.supersededError(k))
}

func (t *turn) supersededError(k *key) *msg.Error {
	if msg.IsServiceQueue(t.name()) { // the SDKs show a status and a message, but no code
		return msg.Errorf(msg.CodeSuperseded, "superseded by a newer invocation of the tenant %.100q in queue %s", k.name, t.name())
	}
	return msg.Errorf(msg.CodeSuperseded, "newer work with the key %.100q has taken its place in queue %s", k.name, t.name())
}

// withdraw ends the wait of a ticket. The caller refreshes its key.
func (t *turn) withdraw(k *key, id string, w *ticket) {
	t.tickets.remove(id)
	t.order.remove(w.place(k))
	t.ages.remove(w.Age)
	if lane := k.prefix + w.Level; w.Level != k.Level && !t.order.has(lane) {
		t.lanes.remove(lane)
	}
	k.Latest = slices.DeleteFunc(k.Latest, func(l latest) bool { return l.ID == id })
	t.root.count(w, -1)
	k.count(w, -1)
}

func (t *turn) handleBegan(id string, n *msg.Note) {
	if p := new(permit); t.read(&t.permits, id, p) {
		k := t.key(p.Key)
		t.countStart(k, p, true, n.Ago)
		t.permits.put(id, t.coder.Encode(p))
		t.refresh(k)
	}
	t.settle()
}

func (t *turn) handleRelease(id string, n *msg.Note) {
	if !t.free(id, n.Began, n.Ago) {
		if w := new(ticket); t.read(&t.tickets, id, w) && !invariant.Mutated(invariant.KeepWithdrawn) {
			k := t.key(w.Key)
			t.withdraw(k, id, w)
			t.refresh(k)
		}
	}
	t.settle()
}

// free ends a permit, and reports whether it existed.
func (t *turn) free(id string, began bool, ago time.Duration) bool {
	var p permit
	if !t.read(&t.permits, id, &p) {
		return false
	}
	k := t.key(p.Key)
	t.countStart(k, &p, began, ago)
	t.permits.remove(id)
	if t.isOffered(id, &p) {
		t.offers.remove(k.prefix + id)
	}
	t.root.hold(&p, -1)
	k.hold(&p, -1)
	t.refresh(k)
	return true
}

// countStart moves the count of a permit into the windows of its rates, or drops it if the work has not begun.
func (t *turn) countStart(k *key, p *permit, began bool, ago time.Duration) {
	at := max(t.Now.Add(-ago), p.Since)
	if invariant.Mutated(invariant.CountFromGrant) {
		at = p.Since
	}
	count := func(u *usage, starts *table, prefix string) {
		if began {
			starts.put(prefix+t.stamp(at), nil)
		} else {
			u.Counted--
		}
	}
	if p.InTotal {
		count(&t.root.usage, &t.starts, "")
	}
	if p.InKey {
		count(&k.usage, &t.keyStarts, k.prefix)
	}
	p.InTotal, p.InKey = false, false
}
