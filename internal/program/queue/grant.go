package queue

import (
	"cmp"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file decides which ticket is next. Keys take turns by self-clocked fair queueing: each has a tag,
// the lowest tag goes first, and each priority has its own clock.

// round is the virtual time in which a key gets as many grants as its weight. The numbers to 16 divide it.
const round = 720_720

// settle does the work that is due. It grants nothing before the index of ready keys is complete.
func (t *turn) settle() {
	t.work, t.chores = workMax, workMax
	total := t.settings.total()
	t.expire(&t.root.usage, &t.starts, "", &total)

	// After a change of the default limits, index all keys again. The sweep may take several turns.
	for t.work > 0 && t.root.Sweep != "" {
		t.root.Sweep, _ = t.keys.seek(t.root.Sweep)
		if t.root.Sweep != "" {
			t.work--
			t.refresh(t.key(nameOf(t.root.Sweep)))
			t.root.Sweep += "\x00" // the next seek begins after this key
		}
	}
	t.refreshDue(&t.due, &t.work)

	// Work is left only if both steps above have finished, so the first ready key is really the next one.
	for t.work > 0 && t.totalObstacle() == "" {
		entry, name := t.ready.first("")
		if entry == "" {
			break
		}
		t.work--
		t.grant(t.key(string(name)))
		if total.isSpent(&t.root.usage) {
			t.expire(&t.root.usage, &t.starts, "", &total)
		}
	}

	t.refreshDue(&t.idle, &t.chores)
	t.recallInTotal()
}

func (t *turn) refreshDue(timers *table, left *int) {
	for *left > 0 {
		entry, name := timers.first("")
		if entry == "" || timeAt(entry) > t.Now {
			return
		}
		*left--
		t.refresh(t.key(string(name)))
	}
}

// expiryOf returns the time at which the first start of a window stops counting, or 0 if it has none.
func expiryOf(starts *table, prefix string, per time.Duration) msg.Time {
	entry, _ := starts.first(prefix)
	if entry == "" {
		return 0
	}
	return timeAt(entry[len(prefix):]).Add(per)
}

// expire deletes the starts of a window that no longer count. The deletion is a chore, unless the rate is spent.
func (t *turn) expire(u *usage, starts *table, prefix string, limits *Limits) {
	for u.Counted > 0 {
		left := &t.chores
		if *left == 0 && limits.isSpent(u) {
			left = &t.work
		}
		if *left == 0 {
			return
		}
		entry, _ := starts.first(prefix)
		if entry == "" || timeAt(entry[len(prefix):]).Add(limits.Per) > t.Now {
			return
		}
		starts.remove(entry)
		u.Counted--
		*left--
	}
}

// totalObstacle returns the reason why the queue grants nothing, or "".
func (s *state) totalObstacle() string {
	calleeIsNext := s.root.Paired > 0 && s.ready.has(levelOfCallees)
	switch total := s.settings.total(); {
	case s.settings.Paused:
		return whyPaused
	case s.settings.Undeclared:
		return whyUndeclared
	case total.isBusy(s.root.seenBy(calleeIsNext)):
		return whyConcurrency
	case total.isSpent(&s.root.usage):
		return whyRate
	}
	return ""
}

// obstacle returns the reason why the queue grants nothing to a key, or "".
func (s *state) obstacle(k *key) string {
	switch limits := s.limitsOf(k); {
	case s.settings.isHeld():
	case k.isBusy(&limits):
		return whyKeyConcurrency
	case limits.isSpent(&k.usage):
		return whyKeyRate
	}
	return s.totalObstacle()
}

// grant grants the first ticket of a ready key.
func (t *turn) grant(k *key) {
	_, value := t.order.first(k.prefix)
	id, w := string(value), new(ticket)
	t.read(&t.tickets, id, w)
	t.withdraw(k, id, w)
	limits := t.limitsOf(k)
	t.clocks.put(k.Level, []byte(number(max(t.clock(k.Level), k.Tag))))
	k.Tag += limits.step()
	t.issuePermit(k, &limits, id, w)
}

// issuePermit gives a permit to a ticket that is in no map.
func (t *turn) issuePermit(k *key, limits *Limits, id string, w *ticket) {
	total := t.settings.total()
	p := permit{Key: k.name, Activity: w.Activity, Since: t.Now, InTotal: total.Rate > 0, InKey: limits.Rate > 0, Second: w.Second}
	if invariant.Mutated(invariant.IgnoreKeyRate) {
		p.InKey = false
	}
	t.permits.put(id, t.coder.Encode(&p))
	t.root.take(&p, p.InTotal)
	k.take(&p, p.InKey)
	t.refresh(k)
	per := min(cmp.Or(total.Per, limits.Per), cmp.Or(limits.Per, total.Per))
	t.send(id, w.Affinity, msg.PermitGrant, msg.Note{TellAfter: per / 10, Weight: limits.Weight})
}

func (u *usage) take(p *permit, counts bool) {
	u.hold(p, 1)
	if counts {
		u.Counted++
	}
}

func (u *usage) hold(p *permit, change int) {
	u.Running += change
	if p.Second {
		u.Paired += change
	}
}

// step returns the virtual time between two grants to a key.
func (l *Limits) step() int64 { return round / int64(max(l.Weight, 1)) }

func (t *turn) clock(level string) int64 {
	value, _ := t.clocks.get(level)
	tag, _ := cutNumber(string(value))
	return tag
}

// refresh brings a key up to the present time and limits, and stores it with its entries in the indexes.
func (t *turn) refresh(k *key) {
	limits := t.limitsOf(k)
	t.expire(&k.usage, &t.keyStarts, k.prefix, &limits)
	due := t.endDebounce(k, &limits)
	idle := cleanupTime(k.forgetPlaces(t.Now))
	t.rank(k, &limits)
	t.recallInKey(k)
	if k.Level != "" && limits.isSpent(&k.usage) && !k.isBusy(&limits) {
		due = earlier(due, expiryOf(&t.keyStarts, k.prefix, limits.Per))
	}
	if k.Running+k.Waiting == 0 && k.Counted > 0 {
		idle = earlier(idle, cleanupTime(expiryOf(&t.keyStarts, k.prefix, limits.Per)))
	}
	k.setTimer(&t.due, &k.Due, due)
	k.setTimer(&t.idle, &k.Idle, idle)
	if k.usage == (usage{}) && k.Override.Set == 0 && len(k.Latest) == 0 {
		t.keys.remove(k.prefix)
	} else {
		t.keys.put(k.prefix, t.coder.Encode(k))
	}
}

func (k *key) setTimer(timers *table, timer *msg.Time, to msg.Time) {
	entry := func(at msg.Time) string {
		if at == 0 {
			return ""
		}
		return number(at) + k.prefix
	}
	if *timer != to {
		timers.move(entry(*timer), entry(to), k.name)
		*timer = to
	}
}

// endDebounce puts the held tickets of a key in order that have waited long enough. It returns the time at
// which the next one has, or 0.
func (t *turn) endDebounce(k *key, limits *Limits) (next msg.Time) {
	for i := range k.Latest {
		l := &k.Latest[i]
		until := k.Asked.Add(limits.Debounce)
		if limits.DebounceMax > 0 {
			until = min(until, l.First.Add(limits.DebounceMax))
		}
		if w := new(ticket); l.Held && until > t.Now && limits.Debounce > 0 {
			next = earlier(next, until)
		} else if l.Held && t.read(&t.tickets, l.ID, w) {
			t.putInOrder(k, l.ID, w)
			l.Held = false
		}
	}

	if limits.Debounce == 0 || len(k.Latest) == 0 {
		k.Asked, k.Latest = 0, nil
	}
	return next
}

// rank gives a key its place among the ready keys, or takes it out. A key keeps its tag while its own
// limits hold it, but saves up for one round at most.
func (t *turn) rank(k *key, limits *Limits) {
	if k.Waiting == 0 && k.Level == "" {
		return
	}

	var level, age, ready string
	if entry, _ := t.order.first(k.prefix); entry != "" {
		_, age = cutNumber(entry[len(k.prefix):])
		level = entry[len(k.prefix) : len(entry)-len(age)]
	}

	left := k.Level
	last := t.clock(level) + limits.step()
	if level != left {
		t.changeLevel(k, level, last)
	}
	if level != "" && !k.isBusy(limits) && !limits.isSpent(&k.usage) {
		// If the key got a new tag each time its own limit had held it, PerKey.Concurrency would cancel the weights
		// (docs/design/queues.md#the-queue-is-an-entity).
		k.Tag = min(max(k.Tag, last-round), last)
		ready = level + number(k.Tag) + age
	}

	if ready == k.Ready {
		return
	}
	t.ready.move(k.Ready, ready, k.name)

	// Only a level with ready keys has a clock.
	if k.Ready != "" && !t.ready.has(left) {
		t.clocks.remove(left)
	}
	k.Ready = ready
}

// changeLevel sets the level of a key's first ticket. The key keeps its tag at the level that it leaves, or
// its urgent tickets would starve its others.
func (t *turn) changeLevel(k *key, level string, newTag int64) {
	if lane := k.prefix + k.Level; k.Level != "" && level != "" && t.order.has(lane) {
		t.lanes.put(lane, []byte(number(k.Tag)))
	}

	k.Level = level
	k.Tag = newTag
	if level == "" {
		k.Tag = 0
	} else if saved, found := t.lanes.get(k.prefix + level); found {
		k.Tag, _ = cutNumber(string(saved))
		t.lanes.remove(k.prefix + level)
	}
}
