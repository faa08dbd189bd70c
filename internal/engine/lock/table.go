package lock

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/base/sorted"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Table holds the locked keys and the prepared events of a partition.
type Table struct {
	Spaces
	// Requests is the number of requests for locks that wait in queues. The engine
	// counts them.
	Requests int

	holdersMax int
	keys       map[msg.Ref]*Key
	order      *sorted.Set[*Key] // the same keys
	locked     int               // keys that have a holder
	prepared   int               // instances that have an event
}

// Key is a key of a space that is locked, or where an event is prepared. A nil Key has
// neither.
type Key struct {
	Ref      msg.Ref // its kind is the space
	Holders  []msg.LockHolder
	revoked  []msg.Holder // runs that may no longer use the lock of its exclusive holder
	prepared []prepared
	place    string // see msg.Lock.Place
}

// prepared is the event that is prepared at an instance.
type prepared struct {
	at    msg.Ref
	event *msg.Prepared
}

// New returns an empty table.
func New(c Config) *Table {
	return (&Table{Spaces: newSpaces(&c), holdersMax: c.HoldersMax}).For(c.Partition)
}

// For returns an empty table of a partition, which shares the maps of Spaces with t.
func (t *Table) For(p msg.Partition) *Table {
	byPlace := func(a, b *Key) bool { return a.place < b.place }
	empty := &Table{Spaces: t.Spaces, holdersMax: t.holdersMax, keys: map[msg.Ref]*Key{},
		order: sorted.NewSet(byPlace)}
	empty.partition = p
	return empty
}

// Locked returns the number of locked keys.
func (t *Table) Locked() int { return t.locked }

// Prepared returns the number of instances where an event is prepared.
func (t *Table) Prepared() int { return t.prepared }

// IsIdle reports whether no key is locked, no event is prepared and no request for a lock
// waits. Every input may begin then.
func (t *Table) IsIdle() bool { return len(t.keys)+t.Requests == 0 }

// KeyOf returns the key that covers an instance, or nil.
func (t *Table) KeyOf(ref msg.Ref) *Key {
	if len(t.keys) == 0 {
		return nil
	}
	return t.keys[t.Of(ref)]
}

// PreparedAt returns the event that is prepared at an instance, or nil.
func (t *Table) PreparedAt(ref msg.Ref) *msg.Prepared { return t.KeyOf(ref).PreparedAt(ref) }

// IsHeld reports whether an instance is locked or has a prepared event.
func (t *Table) IsHeld(ref msg.Ref) bool {
	k := t.KeyOf(ref)
	return k.IsLocked() || k.PreparedAt(ref) != nil
}

// IsClosed reports whether an instance is held and reads have to wait, too.
func (t *Table) IsClosed(ref msg.Ref) bool { return len(t.keys) > 0 && t.isClosed(ref) }

func (t *Table) isClosed(ref msg.Ref) bool {
	k := t.KeyOf(ref)
	return k.IsExclusive() || k.PreparedAt(ref) != nil
}

// Has reports whether CountAt is positive.
func (t *Table) Has(ref msg.Ref) bool { return t.CountAt(ref) > 0 }

// CountAt returns the number of locks and events that are stored with an instance.
// The lock of a key is stored with the instance whose kind has the name of the space.
func (t *Table) CountAt(ref msg.Ref) (count int) {
	if len(t.keys) == 0 {
		return 0
	}
	if len(t.holdersAt(ref)) > 0 {
		count++
	}
	if t.PreparedAt(ref) != nil {
		count++
	}
	return count
}

func (t *Table) holdersAt(ref msg.Ref) []msg.LockHolder {
	if k := t.keys[ref]; k != nil {
		return k.Holders
	}
	return nil
}

// Locks returns the locked keys after a place, at most limit of them. 0 means no limit.
func (t *Table) Locks(after string, limit int) (list []*Key) {
	t.order.Ascend(&Key{place: after}, func(k *Key) bool {
		if len(k.Holders) > 0 && k.place != after {
			list = append(list, k)
		}
		return limit == 0 || len(list) < limit
	})
	return list
}

// Fold applies the locks and events of a record. Ref is the instance of the record.
func (t *Table) Fold(ref msg.Ref, r *msg.Record) {
	for n := range r.Locks {
		c := &r.Locks[n]
		switch {
		case c.Released && c.Updates:
			t.AddHolder(ref, msg.LockHolder{Holder: c.Holder, Updates: true})
		case c.Released:
			t.removeHolder(ref, c.Holder)
		default:
			t.AddHolder(ref, msg.LockHolder{Holder: c.Holder, Shared: c.Shared, Updates: c.Updates, Since: r.Time})
		}
	}
	if !r.Decided.IsZero() {
		if held := t.PreparedAt(ref); held != nil && held.Event == r.Decided {
			t.removePrepared(ref)
		}
	}
	if r.Prepared != nil {
		t.Prepare(ref, r.Prepared)
	}
}

// AddHolder adds a holder to the lock of a key, unless it is one already. It also takes the entries of Key.Revoked.
func (t *Table) AddHolder(key msg.Ref, h msg.LockHolder) {
	if h.Updates && !h.Shared {
		if k := t.keys[key]; k.IsExclusive() && !slices.Contains(k.revoked, h.Holder) {
			k.revoked = append(k.revoked, h.Holder)
		}
		return
	}
	k := t.addKey(key)
	if k.Holder(h.Holder) != nil {
		return
	}
	if k.Holders = append(k.Holders, h); len(k.Holders) == 1 {
		t.locked++
	}
}

func (t *Table) removeHolder(key msg.Ref, h msg.Holder) {
	k := t.keys[key]
	if k.Holder(h) == nil {
		return
	}
	k.Holders = slices.DeleteFunc(k.Holders, func(known msg.LockHolder) bool { return known.Holder == h })
	if len(k.Holders) == 0 {
		k.revoked = nil
		t.locked--
		t.dropEmpty(k)
	}
}

// Prepare stores the event that is prepared at an instance, in place of another.
func (t *Table) Prepare(ref msg.Ref, event *msg.Prepared) {
	t.removePrepared(ref)
	k := t.addKey(t.Of(ref))
	k.prepared = append(k.prepared, prepared{ref, event})
	t.prepared++
}

func (t *Table) removePrepared(ref msg.Ref) {
	k := t.KeyOf(ref)
	if k.PreparedAt(ref) == nil {
		return
	}
	k.prepared = slices.DeleteFunc(k.prepared, func(p prepared) bool { return p.at == ref })
	t.prepared--
	t.dropEmpty(k)
}

func (t *Table) addKey(ref msg.Ref) *Key {
	k := t.keys[ref]
	if k == nil {
		k = &Key{Ref: ref, place: (&msg.Lock{Key: ref}).Place()}
		t.keys[ref] = k
		t.order.Set(k)
	}
	return k
}

func (t *Table) dropEmpty(k *Key) {
	if len(k.Holders)+len(k.prepared) == 0 {
		delete(t.keys, k.Ref)
		t.order.Delete(k)
	}
}

// Save appends the locks and events that are stored with an instance, as fields of a message.
func (t *Table) Save(b []byte, ref msg.Ref, holder, event msg.FieldNumber) []byte {
	if len(t.keys) == 0 {
		return b
	}
	held := t.holdersAt(ref)
	if len(held) > 0 {
		held = append(slices.Clip(held), t.keys[ref].Revoked()...)
	}
	for n := range held {
		b = msg.AppendLockHolderField(b, holder, &held[n])
	}
	if prepared := t.PreparedAt(ref); prepared != nil {
		b = msg.AppendPreparedField(b, event, prepared)
	}
	return b
}

// Check stops the process if the table contradicts itself. The caller passes the number of
// requests for locks that wait, and the sum of CountAt over all instances: a checkpoint
// contains only the locks and events that an instance keeps.
func (t *Table) Check(requests, kept int) {
	locked, prepared := 0, 0
	t.order.Scan(func(k *Key) bool {
		invariant.Check(t.keys[k.Ref] == k, "lock %s is in the order and not in the map", k.Ref)
		invariant.Check(len(k.Holders)+len(k.prepared) > 0, "lock %s has neither a holder nor an event", k.Ref)
		for n := range k.Holders {
			h := &k.Holders[n]
			invariant.Check(len(k.Holders) == 1 || h.Shared, "lock %s has %d holders, and %s does not share it", k.Ref, len(k.Holders), h.Holder.Workflow)
			invariant.Check(k.Holder(h.Holder) == h, "lock %s has the holder %s twice", k.Ref, h.Holder.Workflow)
		}
		for n := range k.prepared {
			at := k.prepared[n].at
			invariant.Check(t.Of(at) == k.Ref && k.PreparedAt(at) == k.prepared[n].event, "lock %s has two events at %s, or one of another key", k.Ref, at)
		}
		if len(k.Holders) > 0 {
			locked++
		}
		prepared += len(k.prepared)
		return true
	})
	invariant.Check(t.order.Len() == len(t.keys), "%d locks are in the order, %d in the map", t.order.Len(), len(t.keys))
	invariant.Check(locked == t.locked && prepared == t.prepared, "%d keys are locked and %d events prepared, counted are %d and %d",
		locked, prepared, t.locked, t.prepared)
	invariant.Check(kept == locked+prepared, "instances keep %d of %d locks and events", kept, locked+prepared)
	invariant.Check(requests == t.Requests, "%d requests for locks wait, %d are counted", requests, t.Requests)
}
