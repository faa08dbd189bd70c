package kar

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// overlay is the fields of an entity with the changes of a turn.
type overlay struct {
	fields  msg.Fields // before the turn; nil: none
	changes []msg.Change
	now     map[string]map[string][]byte // changed entries by field and key; nil: removed
	cleared map[string]bool
	count   map[string]int // number of entries of changed fields
}

func (o *overlay) change(field string) map[string][]byte {
	if o.now == nil {
		o.now, o.cleared, o.count = map[string]map[string][]byte{}, map[string]bool{}, map[string]int{}
	}
	m := o.now[field]
	if m == nil {
		m = map[string][]byte{}
		o.now[field], o.count[field] = m, o.before(field)
	}
	return m
}

// before returns the number of entries that a field had before the turn.
func (o *overlay) before(field string) int {
	if o.fields == nil {
		return 0
	}
	return o.fields.Len(field)
}

// size returns the number of entries of a field.
func (o *overlay) size(field string) int {
	if _, changed := o.now[field]; changed {
		return o.count[field]
	}
	return o.before(field)
}

func (o *overlay) entry(field, key string) ([]byte, bool) {
	if value, changed := o.now[field][key]; changed {
		return value, value != nil
	}
	if o.fields == nil || o.cleared[field] {
		return nil, false
	}
	return o.fields.Entry(field, key)
}

// put sets an entry and reports whether it replaced one.
func (o *overlay) put(field, key string, value []byte) (existed bool) {
	if value == nil {
		value = []byte{}
	}
	_, existed = o.entry(field, key)
	o.change(field)[key] = value
	if !existed {
		o.count[field]++
	}
	o.changes = append(o.changes, msg.Change{Kind: msg.ChangePut, Field: field, Key: key, Value: value})
	return existed
}

// remove removes an entry and reports whether it existed.
func (o *overlay) remove(field, key string) (existed bool) {
	if _, existed = o.entry(field, key); !existed {
		return false
	}
	o.change(field)[key] = nil
	o.count[field]--
	o.changes = append(o.changes, msg.Change{Kind: msg.ChangeRemove, Field: field, Key: key})
	return true
}

// clear removes all entries of a field and returns their number.
func (o *overlay) clear(field string) (count int) {
	if count = o.size(field); count == 0 {
		return 0
	}
	o.change(field)
	o.now[field], o.cleared[field], o.count[field] = map[string][]byte{}, true, 0
	o.changes = append(o.changes, msg.Change{Kind: msg.ChangeClear, Field: field})
	return count
}

// each yields the entries of a field in the order of their keys. It reads no further than yield asks.
func (o *overlay) each(field string, yield func(key string, value []byte) bool) {
	changed, more := o.now[field], true
	fresh := slices.Sorted(maps.Keys(changed))
	next := func() {
		more = changed[fresh[0]] == nil || yield(fresh[0], changed[fresh[0]])
		fresh = fresh[1:]
	}
	if o.fields != nil && !o.cleared[field] {
		o.fields.Entries(field, func(key string, value []byte) bool {
			for more && len(fresh) > 0 && fresh[0] <= key {
				next()
			}
			if _, known := changed[key]; more && !known {
				more = yield(key, value)
			}
			return more
		})
	}
	for more && len(fresh) > 0 {
		next()
	}
}

// keys returns the keys of a field, in order.
func (o *overlay) keys(field string) (keys []string) {
	o.each(field, func(key string, _ []byte) bool { keys = append(keys, key); return true })
	return keys
}

// first returns the entry with the least key.
func (o *overlay) first(field string) (key string, value []byte, ok bool) {
	o.each(field, func(k string, v []byte) bool { key, value, ok = k, v, true; return false })
	return key, value, ok
}

// names returns the fields that have entries, in order.
func (o *overlay) names() (names []string) {
	if o.fields != nil {
		names = o.fields.Names()
	}
	names = slices.Sorted(slices.Values(append(slices.Clone(names), slices.Sorted(maps.Keys(o.now))...)))
	names = slices.Compact(names)
	return slices.DeleteFunc(names, func(name string) bool { return o.size(name) == 0 })
}

// small returns all state if it is not larger than a number of bytes.
func (o *overlay) small(bytesMax int) (entries []remote.Entry, whole bool) {
	size := 0
	for _, field := range o.names() {
		if !remote.IsState(field) {
			continue
		}
		if o.size(field) > bytesMax {
			return nil, false
		}
		o.each(field, func(key string, value []byte) bool {
			entries = append(entries, remote.Entry{Field: field, Key: key, Value: value})
			size += len(field) + len(key) + len(value)
			return size <= bytesMax
		})
		if size > bytesMax {
			return nil, false
		}
	}
	return entries, true
}

func (o *overlay) empty() bool { return len(o.names()) == 0 }

// handleChange makes changes that belong to no attempt.
func (a *actorTurn) handleChange() error {
	var r remote.Request
	if err := codec.Decode("Request", a.t.Message.Payload.Body, &r); err != nil {
		return err
	}
	var counts []uint64
	for n := range r.Changes {
		counts = append(counts, a.apply(&r.Changes[n]))
	}
	a.o.Output = answer(remote.Answer{Counts: counts})
	return a.replyByTopic()
}

// apply makes a change and returns the number of entries that it replaced or removed.
func (a *actorTurn) apply(c *remote.Change) (count uint64) {
	switch c.Kind {
	case remote.ChangePut:
		a.applyEffect(c, true)
		return one(a.state.put(c.Field, c.Key, c.Value))
	case remote.ChangeRemove:
		a.applyEffect(c, false)
		return one(a.state.remove(c.Field, c.Key))
	case remote.ChangeClear:
		if !remote.IsState(c.Field) {
			for _, key := range a.state.keys(c.Field) {
				a.applyEffect(&remote.Change{Field: c.Field, Key: key}, false)
			}
		}
		return uint64(a.state.clear(c.Field))
	case remote.ChangeReset:
		for _, field := range a.state.names() {
			if remote.IsState(field) {
				count += uint64(a.state.clear(field))
			}
		}
	}
	return count
}

func one(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}

// applyEffect sets timers and notifies topics after a change of reminders or
// subscriptions.
func (a *actorTurn) applyEffect(c *remote.Change, put bool) {
	switch c.Field {
	case FieldReminders:
		a.setReminder(c, put)
	case FieldSubscriptions:
		a.setSubscription(c, put)
	}
}

func (a *actorTurn) setReminder(c *remote.Change, put bool) {
	var r Reminder
	if put && codec.Decode("Reminder", c.Value, &r) == nil {
		a.timer(timerReminder+c.Key, &msg.Reminder{Handler: HandlerReminder, Due: max(r.Due, 1)})
		return
	}
	if _, known := a.state.entry(c.Field, c.Key); known {
		a.timer(timerReminder+c.Key, nil)
	}
}

// setSubscription subscribes to the topic of a subscription, and unsubscribes from the
// topic before if that was another one.
func (a *actorTurn) setSubscription(c *remote.Change, put bool) {
	var next, before Subscription
	if put && codec.Decode("Subscription", c.Value, &next) != nil {
		return
	}
	if value, known := a.state.entry(c.Field, c.Key); known && codec.Decode("Subscription", value, &before) == nil && before.Topic != next.Topic {
		a.subscribe(topic.HandlerUnsubscribe, c.Key, &before)
	}
	if put {
		a.subscribe(topic.HandlerSubscribe, c.Key, &next)
	}
}

func (a *actorTurn) subscribe(handler, id string, s *Subscription) {
	subscriber := Subscriber{Actor: a.t.Message.Target.Key, ID: id, Subscription: *s}
	a.o.Sends = append(a.o.Sends, msg.Outgoing{Target: topic.Ref(s.Topic), Handler: handler,
		Payload: payload(codec.Append(nil, &subscriber))})
}

// handleQuery reads the actor.
func (a *actorTurn) handleQuery() error {
	var q remote.Query
	if err := codec.Decode("Query", a.t.Message.Payload.Body, &q); err != nil {
		return err
	}
	var r remote.Answer
	add := func(field string) {
		a.state.each(field, func(key string, value []byte) bool {
			r.Entries = append(r.Entries, remote.Entry{Field: field, Key: key, Value: value})
			return true
		})
	}
	switch q.Kind {
	case remote.QueryEntry:
		value, found := a.state.entry(q.Field, q.Key)
		if r.Found = found; found {
			r.Entries = []remote.Entry{{Field: q.Field, Key: q.Key, Value: value}}
		}
	case remote.QueryField:
		add(q.Field)
	case remote.QueryState:
		for _, field := range a.state.names() {
			if remote.IsState(field) {
				add(field)
			}
		}
	case remote.QueryCount:
		r.Count = uint64(a.state.size(q.Field))
	}
	a.o.Output = answer(r)
	return nil
}

// handleReminder calls the method of a reminder, and sets the timer again if the reminder
// is periodic. For periods that were missed it makes one call.
func (a *actorTurn) handleReminder() error {
	id := strings.TrimPrefix(a.t.Message.Reminder, timerReminder)
	value, known := a.state.entry(FieldReminders, id)
	if !known {
		return nil
	}
	var r Reminder
	if err := codec.Decode("Reminder", value, &r); err != nil {
		return err
	}
	a.tellSelf("reminder", id, r.Due, r.Path, r.Data)
	if r.Period <= 0 {
		a.state.remove(FieldReminders, id)
		return nil
	}
	last := r.Due.Add(time.Duration(max(a.t.Now-r.Due, 0)).Truncate(r.Period))
	r.Due = last.Add(r.Period)
	a.state.put(FieldReminders, id, codec.Append(nil, &r))
	a.timer(timerReminder+id, &msg.Reminder{Handler: HandlerReminder, Due: r.Due})
	return nil
}

// handleEvent calls the method of a subscription.
func (a *actorTurn) handleEvent() error {
	var e topic.Event
	if err := codec.Decode("Event", a.t.Message.Payload.Body, &e); err != nil {
		return err
	}
	if !a.admit(&e) {
		return nil
	}
	value, known := a.state.entry(FieldSubscriptions, e.Subscription)
	var s Subscription
	if !known || codec.Decode("Subscription", value, &s) != nil || s.Topic != e.Topic {
		return nil // the actor has unsubscribed
	}
	a.tellSelf("event", e.Topic+"/"+e.Subscription, msg.Time(e.Number), s.Path, eventArguments(s.ContentType, &e))
	return nil
}
