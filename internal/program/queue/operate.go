package queue

import (
	"cmp"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file serves operators.

// Bounds of a read, which runs on the loop of a partition.
const (
	PositionMax = 1000 // tickets that are counted for a position
	scanMax     = 1000 // keys or permits that one page looks at, and priorities of a key for its oldest ticket
)

func (t *turn) handleSet(r *Request) (any, *msg.Error) {
	var err error
	switch {
	case r.Key != nil:
		k := t.key(*r.Key)
		err = k.Override.change(r.Limits, t.settings.perKey(), true)
		t.refresh(k)
	case r.Default:
		t.configure(func(s *settings) { err = s.PerKeyOverride.change(r.Limits, s.PerKey, true) })
	default:
		err = t.settings.TotalOverride.change(r.Limits, t.settings.Total, false)
	}
	if err != nil {
		return nil, msg.Invalid("queue %s: %v", t.name(), err)
	}
	t.settle()
	return t.handleStatus(r)
}

func (t *turn) handlePause(r *Request) (any, *msg.Error) {
	t.settings.Paused = t.Message.Handler == HandlerPause
	t.settings.Undeclared = t.settings.Undeclared && t.settings.Paused // after a rollback no code will declare it
	t.settle()
	return t.handleStatus(r)
}

func (t *turn) handleRevoke(r *Request) (any, *msg.Error) {
	if !t.free(r.Ticket, true, 0) {
		return nil, msg.NotFound("queue %s has no permit %.200q: holdfast queues show %[1]s lists them", t.name(), r.Ticket)
	}
	t.settle()
	return t.handleStatus(r)
}

func (t *turn) handleStatus(r *Request) (any, *msg.Error) {
	switch s := &t.settings; {
	case r.Key != nil:
		return t.describeKey(t.key(*r.Key)), nil
	case r.Default:
		return t.describe(s.perKey(), &s.PerKeyOverride, &usage{}), nil
	}
	a := t.describe(t.settings.total(), &t.settings.TotalOverride, &t.root.usage)
	if each := t.settings.perKey().Shown(); each != (answer.QueueLimits{}) {
		a.PerKey = &answer.KeyLimits{QueueLimits: each, Overridden: t.overridden(&t.settings.PerKeyOverride)}
	}
	if age, _ := t.ages.first(""); age != "" {
		a.Oldest, a.Why = timeAt(age).Std(), t.totalObstacle()
	}
	return a, nil
}

func (t *turn) describe(limits Limits, o *override, u *usage) answer.Queue {
	return answer.Queue{Name: t.name(), QueueLimits: limits.Shown(), Overridden: t.overridden(o), Running: u.Running, Waiting: u.Waiting,
		Paused: t.settings.Paused, Removed: !t.declared}
}

func (t *turn) describeKey(k *key) answer.Queue {
	a := t.describe(t.limitsOf(k), &k.Override, &k.usage)
	a.Key = &k.name
	if k.Waiting > 0 {
		a.Oldest, a.Why = t.oldestOf(k).Std(), t.why(k, k.Level == "")
	}
	return a
}

func (t *turn) why(k *key, held bool) string {
	if held && !t.settings.isHeld() {
		return whyDebounce
	}
	return t.obstacle(k)
}

// oldestOf returns the time of a key's oldest ticket, which is held or the first of a priority.
func (t *turn) oldestOf(k *key) (oldest msg.Time) {
	for _, l := range k.Latest {
		if w := new(ticket); t.read(&t.tickets, l.ID, w) && !w.isAnnouncement() {
			oldest = earlier(oldest, timeAt(w.Age))
		}
	}
	entry, _ := t.order.first(k.prefix)
	for n := 0; n < scanMax && strings.HasPrefix(entry, k.prefix); n++ {
		_, age := cutNumber(entry[len(k.prefix):])
		oldest = earlier(oldest, timeAt(age))
		entry, _ = t.order.seek(entry[:len(entry)-len(age)] + "\x7f")
	}
	return oldest
}

// KeyPage has the default limits of keys, and the busiest of some keys.
type KeyPage struct {
	answer.QueueKeys
	Next string // empty on the last page
}

// Busier orders keys by their waiting tickets, then by their permits, then by name.
func Busier(a, b answer.Queue) int {
	return cmp.Or(b.Waiting-a.Waiting, b.Running-a.Running, strings.Compare(*a.Key, *b.Key))
}

func (t *turn) handleKeys(r *Request) (any, *msg.Error) {
	page := KeyPage{QueueKeys: answer.QueueKeys{Name: t.name(), QueueLimits: t.settings.perKey().Shown(),
		Overridden: t.overridden(&t.settings.PerKeyOverride), Count: t.keys.storedLen(), Keys: []answer.Queue{}}}
	page.Next = t.keys.page(r.After, func(prefix string, value []byte) bool {
		k := key{name: nameOf(prefix)}
		t.decode("key of a queue", value, &k)
		page.Keys = append(page.Keys, answer.Queue{Key: &k.name, Running: k.Running, Waiting: k.Waiting})
		return true
	})
	sorting.Slice(page.Keys, Busier)
	page.Keys = page.Keys[:min(len(page.Keys), r.Limit)]
	for i, a := range page.Keys {
		page.Keys[i] = t.describeKey(t.key(*a.Key))
	}
	return page, nil
}

func (t *turn) handlePermits(r *Request) (any, *msg.Error) {
	page := answer.PermitPage{Permits: []answer.Permit{}}
	page.Next = t.permits.page(r.After, func(id string, value []byte) bool {
		var p permit
		t.decode("permit", value, &p)
		if r.Key == nil || p.Key == *r.Key {
			holder, _ := t.holderOf(id)
			page.Permits = append(page.Permits, answer.Permit{ID: id, Key: p.Key, Holder: answer.Target{Kind: holder.Kind, Key: holder.Key},
				Activity: p.Activity, Since: p.Since.Std()})
		}
		return len(page.Permits) < r.Limit
	})
	return page, nil
}

// page yields at most scanMax stored entries after a key. It returns the last one if more follow, or "".
func (t *table) page(after string, yield func(string, []byte) bool) (next string) {
	count, open := 0, true
	t.scan(after+"\x00", func(key string, value []byte) bool {
		if !open {
			next = after
			return false
		}
		count++
		after, open = key, yield(key, value) && count < scanMax
		return true
	})
	return next
}

func (t *turn) handlePlace(r *Request) (any, *msg.Error) {
	var w ticket
	if !t.read(&t.tickets, r.Ticket, &w) {
		return answer.QueuePlace{}, nil
	}

	k := t.key(w.Key)
	held := slices.ContainsFunc(k.Latest, func(l latest) bool { return l.ID == r.Ticket && l.Held })
	a := answer.QueuePlace{Queue: t.name(), Key: w.Key, Position: 1, Why: t.why(k, held)}
	place := w.place(k)
	t.order.scan(k.prefix, func(entry string, _ []byte) bool {
		a.Farther = entry < place && a.Position == PositionMax
		if entry >= place || a.Farther {
			return false
		}
		a.Position++
		return true
	})
	return a, nil
}
