package lock

import (
	"iter"
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Config describes a partition and what it serves.
type Config struct {
	Partition  msg.Partition
	Partitions int
	Kinds      []msg.Kind
	Events     []msg.Event
	HoldersMax int // of one lock
}

// Spaces maps instances to the keys that are locked for them, and events to the instances
// that they touch. It does not change after the start of its partition.
type Spaces struct {
	partition  msg.Partition
	partitions int
	kinds      map[string]*msg.Kind
	members    map[string][]string // kinds by space
	events     map[string]*event
	retired    map[string]string // affinities of the recorded kinds that the program lacks
}

// event has the subscribers of an event that the program serves.
type event struct {
	subscribers []msg.Subscriber
	handlers    map[string]*msg.Handler // by kind
}

func newSpaces(c *Config) Spaces {
	s := Spaces{partition: c.Partition, partitions: c.Partitions, kinds: map[string]*msg.Kind{},
		members: map[string][]string{}, events: map[string]*event{}}
	for n := range c.Kinds {
		k := &c.Kinds[n]
		s.kinds[k.Name] = k
		space := s.Of(msg.Ref{Kind: k.Name}).Kind
		s.members[space] = append(s.members[space], k.Name)
	}
	for _, e := range c.Events {
		served := &event{e.Subscribers, map[string]*msg.Handler{}}
		for _, subscriber := range e.Subscribers {
			served.handlers[subscriber.Kind] = &msg.Handler{Name: e.Name, Mode: msg.ModeEvent, Creates: subscriber.Creates}
		}
		s.events[e.Name] = served
	}
	return s
}

// Of returns the key that is locked for an instance.
func (s *Spaces) Of(ref msg.Ref) msg.Ref {
	if k := s.kinds[ref.Kind]; k != nil && k.Affinity != "" {
		ref.Kind = k.Affinity
	}
	return ref
}

// Members returns the refs of all instances that a key of a space covers.
func (s *Spaces) Members(key msg.Ref) iter.Seq[msg.Ref] {
	return func(yield func(msg.Ref) bool) {
		for _, kind := range s.members[key.Kind] {
			if !yield(msg.Ref{Namespace: key.Namespace, Kind: kind, Key: key.Key}) {
				return
			}
		}
	}
}

// EventHandler returns the handler of an event for a kind, or nil.
func (s *Spaces) EventHandler(name, kind string) *msg.Handler {
	if e := s.events[name]; e != nil {
		return e.handlers[kind]
	}
	return nil
}

// Touched returns the instances that an event touches: at each key that refs name, those
// of the kinds that subscribe to it. A key without a subscriber stands for itself: the event
// finds no handler there, and fails.
func (s *Spaces) Touched(name string, refs []msg.Ref) ([]msg.LockKey, *msg.Error) {
	e := s.events[name]
	if e == nil {
		return nil, msg.NotFound("nothing serves event %s", name)
	}
	var keys []msg.LockKey
	for _, ref := range refs {
		key := s.Of(ref)
		if len(s.members[key.Kind]) == 0 || s.isWorkflow(key.Kind) {
			return nil, msg.NotFound("event %s names %s, which is no entity of this app: bind its kind with On", name, ref)
		}
		keys = s.appendSubscribers(keys, e, key)
	}
	if keys = s.Sort(keys); len(keys) > msg.KeysMax {
		return nil, msg.TooManyKeys("event %s touches %d entities, the limit is %d", name, len(keys), msg.KeysMax)
	}
	return keys, nil
}

// appendSubscribers appends the instances at a key that subscribe to an event, or the key itself if there are none.
func (s *Spaces) appendSubscribers(keys []msg.LockKey, e *event, key msg.Ref) []msg.LockKey {
	before := len(keys)
	for _, subscriber := range e.subscribers {
		touched := msg.Ref{Namespace: key.Namespace, Kind: subscriber.Kind, Key: key.Key}
		if s.Of(touched) == key {
			keys = append(keys, msg.LockKey{Ref: touched})
		}
	}
	if len(keys) == before {
		keys = append(keys, msg.LockKey{Ref: key})
	}
	return keys
}

// Resubscribe prepares the event of a dead letter for its redelivery. It replaces each key of an
// affinity that had no subscriber by the present ones, which are in the same partition.
func (s *Spaces) Resubscribe(m *msg.Message) {
	e := s.events[m.Handler]
	if m.Kind != msg.MessageEventPrepare || e == nil {
		return
	}
	var keys []msg.LockKey
	for _, k := range m.Keys {
		hadSubscriber := slices.ContainsFunc(m.Keys, func(o msg.LockKey) bool { return o.Ref != k.Ref && s.Of(o.Ref) == k.Ref })
		if e.handlers[k.Ref.Kind] != nil || hadSubscriber {
			keys = append(keys, k)
			continue
		}
		first := len(keys)
		keys = s.appendSubscribers(keys, e, k.Ref)
		s.Sort(keys[first:])
	}
	m.Keys, m.Target = keys, keys[0].Ref
}

func (s *Spaces) isWorkflow(kind string) bool {
	k := s.kinds[kind]
	return k != nil && k.Form == msg.FormWorkflow
}

// CheckRequest returns an error if a run must not request the locks of keys.
func (s *Spaces) CheckRequest(w *msg.Workflow, keys []msg.LockKey) *msg.Error {
	switch {
	case len(keys) > msg.KeysMax:
		return msg.TooManyKeys("cannot lock %d keys, the limit is %d", len(keys), msg.KeysMax)
	case len(w.Locks) > 0:
		return msg.Errorf(msg.CodeWouldDeadlock,
			"the run already holds locks: lock all keys in one step, or two runs could wait for each other")
	case len(w.Chain) > 0 && !Borrows(w):
		return msg.Errorf(msg.CodeWouldDeadlock,
			"%s holds locks and waits for this run: lock these keys there, too", w.Chain[len(w.Chain)-1].Workflow)
	}
	for n := range keys {
		if s.isWorkflow(keys[n].Ref.Kind) {
			return msg.Invalid("cannot lock workflow %s: only entities have locks", keys[n].Ref)
		}
	}
	return nil
}

// Sort puts keys into the order in which messages visit them, and merges duplicates. A
// merged key is shared only if all of its duplicates are, in the same way.
func (s *Spaces) Sort(keys []msg.LockKey) []msg.LockKey {
	order := 1
	if invariant.Mutated(invariant.UnsortedLocks) && len(keys) > 0 && s.compare(keys[0].Ref, keys[len(keys)-1].Ref) > 0 {
		order = -1
	}
	slices.SortFunc(keys, func(a, b msg.LockKey) int { return order * s.compare(a.Ref, b.Ref) })
	sorted := keys[:0]
	for _, k := range keys {
		if last := len(sorted) - 1; last >= 0 && sorted[last].Ref == k.Ref {
			if sorted[last] != k {
				sorted[last] = msg.LockKey{Ref: k.Ref}
			}
			continue
		}
		sorted = append(sorted, k)
	}
	return sorted
}

// compare orders instances by partition, by space and key, and then by kind.
func (s *Spaces) compare(a, b msg.Ref) int {
	if c := int(s.Place(a, "")) - int(s.Place(b, "")); c != 0 {
		return c
	}
	if c := s.Of(a).Compare(s.Of(b)); c != 0 {
		return c
	}
	return a.Compare(b)
}

// Remember notes a recorded kind, so that its instances keep their place if the program lacks it.
func (s *Spaces) Remember(rule msg.KindRule) {
	if s.kinds[rule.Kind] != nil {
		return
	}
	if s.retired == nil {
		s.retired = map[string]string{}
	}
	s.retired[rule.Kind] = rule.Affinity
}

// Knows reports whether the program or the data has a kind, so that Place needs no affinity for it.
func (s *Spaces) Knows(kind string) bool {
	_, retired := s.retired[kind]
	return retired || s.kinds[kind] != nil
}

// Affinity returns the affinity of a kind, which may be retired.
func (s *Spaces) Affinity(kind string) string {
	if k := s.kinds[kind]; k != nil {
		return k.Affinity
	}
	return s.retired[kind]
}

// Place returns the partition of an instance. The affinity is used only if the kind is
// unknown.
func (s *Spaces) Place(ref msg.Ref, affinity string) msg.Partition {
	if k := s.kinds[ref.Kind]; k != nil {
		affinity = k.Affinity
	} else if affinity == "" {
		affinity = s.retired[ref.Kind]
	}
	return msg.PartitionOf(ref, affinity, s.partitions)
}

// IsHere reports whether a message visits a key at a place, and that key belongs to this
// partition.
func (s *Spaces) IsHere(m *msg.Message, place int) bool {
	return place >= 0 && place < len(m.Keys) && s.Place(m.Keys[place].Ref, "") == s.partition
}
