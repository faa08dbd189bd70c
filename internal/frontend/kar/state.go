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

// keys returns the keys of a field, in order.
func (o *overlay) keys(field string) (keys []string) {
	changed := o.now[field]
	if o.fields != nil && !o.cleared[field] {
		o.fields.Entries(field, func(key string, _ []byte) bool {
			if _, known := changed[key]; !known {
				keys = append(keys, key)
			}
			return true
		})
	}
	for _, key := range slices.Sorted(maps.Keys(changed)) {
		if changed[key] != nil {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// first returns the entry with the least key. It does not read the whole field: a queue
// may be long.
func (o *overlay) first(field string) (key string, value []byte, ok bool) {
	if o.fields != nil && !o.cleared[field] {
		o.fields.Entries(field, func(k string, v []byte) bool {
			if changed, known := o.now[field][k]; known {
				v = changed
			}
			key, value, ok = k, v, v != nil
			return !ok
		})
	}
	for _, k := range slices.Sorted(maps.Keys(o.now[field])) {
		if v := o.now[field][k]; v != nil && (!ok || k < key) {
			key, value, ok = k, v, true
		}
	}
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
		for _, key := range o.keys(field) {
			value, _ := o.entry(field, key)
			if size += len(field) + len(key) + len(value); size > bytesMax {
				return nil, false
			}
			entries = append(entries, remote.Entry{Field: field, Key: key, Value: value})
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
		for _, key := range a.state.keys(field) {
			value, _ := a.state.entry(field, key)
			r.Entries = append(r.Entries, remote.Entry{Field: field, Key: key, Value: value})
		}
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
