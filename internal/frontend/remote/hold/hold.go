// Package hold caches the state of an actor at the process that runs its attempts.
//
// Invariants:
//
//  1. An attempt sees its own changes and those of the other attempts in the hold.
//  2. Changes of the state reach the server with a completion. Those of a lost attempt are
//     dropped.
//  3. Entries that were read do not change until the hold ends or is refreshed.
//
// The package does not decide which attempts may enter an actor: the server does.
package hold

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// Attempt is an attempt of an actor.
type Attempt interface {
	// Unsent returns the changes in messages that the attempt has not sent yet.
	Unsent() []remote.Change
	// SendChange sends a change that is no change of the state, at the latest with the
	// completion.
	SendChange(c remote.Change)
}

// Source reads an actor at the server.
type Source interface {
	// Entry returns an entry of a field and reports whether it exists.
	Entry(ctx context.Context, field, key string) (value []byte, found bool, err error)
	// Entries returns all entries of a field.
	Entries(ctx context.Context, field string) ([]remote.Entry, error)
	// State returns all state.
	State(ctx context.Context) ([]remote.Entry, error)
}

// Hold has the entries that the attempts of an actor have read and written since the first
// of them entered. Its zero value is ready to use. Lock it for all other calls.
type Hold struct {
	sync.Mutex
	holders []Attempt                     // in the order in which they entered
	known   map[string]map[string]*[]byte // by field and key; nil: there is no entry
	whole   map[string]bool               // fields whose entries are all known
	state   bool                          // all state is known
	pending []pendingChange               // for the next completion
}

// pendingChange is a change, with the attempt that had entered last when it was made.
type pendingChange struct {
	remote.Change
	by Attempt
}

// IsHeld reports whether an attempt has entered and not left.
func (h *Hold) IsHeld() bool { return len(h.holders) > 0 }

// Enter adds an attempt.
func (h *Hold) Enter(a Attempt) { h.holders = append(h.holders, a) }

// Leave removes an attempt and returns the changes for its completion: those of all
// attempts since the last completion. The changes of a lost attempt are dropped.
func (h *Hold) Leave(a Attempt, lost bool) (changes []remote.Change) {
	h.holders = slices.DeleteFunc(h.holders, func(other Attempt) bool { return other == a })
	if lost {
		h.pending = slices.DeleteFunc(h.pending, func(c pendingChange) bool { return c.by == a })
		h.Refresh()
	} else {
		changes = h.Pending()
		h.pending = nil
	}
	if !h.IsHeld() {
		h.pending = nil
	}
	return changes
}

// Pending returns the changes for the next completion.
func (h *Hold) Pending() (changes []remote.Change) {
	for n := range h.pending {
		changes = append(changes, h.pending[n].Change)
	}
	return changes
}

// Start fills the cache with all state of the actor.
func (h *Hold) Start(entries []remote.Entry) {
	for n := range entries {
		h.field(entries[n].Field)[entries[n].Key] = &entries[n].Value
	}
	h.state = true
}

// Refresh forgets all entries except for those that attempts have changed.
func (h *Hold) Refresh() {
	h.Forget()
	for n := range h.pending {
		h.replay(&h.pending[n].Change)
	}
	for _, a := range h.holders {
		for _, c := range a.Unsent() {
			h.replay(&c)
		}
	}
}

// Forget forgets all entries.
func (h *Hold) Forget() { h.known, h.whole, h.state = nil, nil, false }

// replay makes a change in the cache, without reading anything.
func (h *Hold) replay(c *remote.Change) {
	switch c.Kind {
	case remote.ChangePut:
		h.field(c.Field)[c.Key] = &c.Value
	case remote.ChangeRemove:
		h.field(c.Field)[c.Key] = nil
	case remote.ChangeClear:
		h.field(c.Field)
		h.known[c.Field], h.whole[c.Field] = map[string]*[]byte{}, true
	case remote.ChangeReset:
		h.state = true
		for _, field := range h.stateFields() {
			h.known[field] = map[string]*[]byte{}
		}
	}
}

func (h *Hold) field(name string) map[string]*[]byte {
	if h.known == nil {
		h.known, h.whole = map[string]map[string]*[]byte{}, map[string]bool{}
	}
	if h.known[name] == nil {
		h.known[name] = map[string]*[]byte{}
	}
	return h.known[name]
}

func (h *Hold) isWhole(field string) bool { return h.whole[field] || h.state && remote.IsState(field) }

// stateFields returns the known fields with state, in order.
func (h *Hold) stateFields() (names []string) {
	for field := range h.known {
		if remote.IsState(field) {
			names = append(names, field)
		}
	}
	slices.Sort(names)
	return names
}

// list returns the known entries of a field, in the order of keys.
func (h *Hold) list(field string) (entries []remote.Entry) {
	for key, value := range h.known[field] {
		if value != nil {
			entries = append(entries, remote.Entry{Field: field, Key: key, Value: *value})
		}
	}
	slices.SortFunc(entries, func(a, b remote.Entry) int { return strings.Compare(a.Key, b.Key) })
	return entries
}

// Entry returns an entry and reports whether it exists.
func (h *Hold) Entry(ctx context.Context, s Source, field, key string) ([]byte, bool, error) {
	m := h.field(field)
	if value, known := m[key]; known {
		if value == nil {
			return nil, false, nil
		}
		return *value, true, nil
	}
	if h.isWhole(field) {
		return nil, false, nil
	}
	value, found, err := s.Entry(ctx, field, key)
	if err != nil {
		return nil, false, err
	}
	m[key] = nil
	if found {
		m[key] = &value
	}
	return value, found, nil
}

// Entries returns all entries of a field, in the order of keys.
func (h *Hold) Entries(ctx context.Context, s Source, field string) ([]remote.Entry, error) {
	if err := h.load(ctx, s, field); err != nil {
		return nil, err
	}
	return h.list(field), nil
}

// State returns all state, in the order of fields and keys.
func (h *Hold) State(ctx context.Context, s Source) (entries []remote.Entry, err error) {
	if err := h.loadState(ctx, s); err != nil {
		return nil, err
	}
	for _, field := range h.stateFields() {
		entries = append(entries, h.list(field)...)
	}
	return entries, nil
}

// load reads all entries of a field.
func (h *Hold) load(ctx context.Context, s Source, field string) error {
	if h.isWhole(field) {
		return nil
	}
	entries, err := s.Entries(ctx, field)
	if err != nil {
		return err
	}
	h.merge(entries)
	h.field(field)
	h.whole[field] = true
	return nil
}

// loadState reads all state.
func (h *Hold) loadState(ctx context.Context, s Source) error {
	if h.state {
		return nil
	}
	entries, err := s.State(ctx)
	if err != nil {
		return err
	}
	h.merge(entries)
	h.state = true
	return nil
}

// merge adds entries from the server, except for those that the cache has.
func (h *Hold) merge(entries []remote.Entry) {
	for n := range entries {
		e := &entries[n]
		m := h.field(e.Field)
		if _, known := m[e.Key]; !known && !h.whole[e.Field] {
			m[e.Key] = &e.Value
		}
	}
}

// Change makes changes. They belong to the attempt that has entered last. It returns the
// number of entries that each of them replaced or removed.
func (h *Hold) Change(ctx context.Context, s Source, changes ...remote.Change) (counts []uint64, err error) {
	last := h.holders[len(h.holders)-1]
	for n := range changes {
		count, err := h.apply(ctx, s, &changes[n])
		if err != nil {
			return nil, err
		}
		counts = append(counts, count)
		if remote.IsState(changes[n].Field) || changes[n].Kind == remote.ChangeReset {
			h.pending = append(h.pending, pendingChange{changes[n], last})
		} else {
			last.SendChange(changes[n])
		}
	}
	return counts, nil
}

// apply makes a change in the cache and returns the number of entries that it replaced or
// removed.
func (h *Hold) apply(ctx context.Context, s Source, c *remote.Change) (count uint64, err error) {
	switch c.Kind {
	case remote.ChangePut, remote.ChangeRemove:
		_, found, err := h.Entry(ctx, s, c.Field, c.Key)
		if err != nil {
			return 0, err
		}
		if found {
			count = 1
		}
		h.field(c.Field)[c.Key] = nil
		if c.Kind == remote.ChangePut {
			h.field(c.Field)[c.Key] = &c.Value
		}
	case remote.ChangeClear:
		if err := h.load(ctx, s, c.Field); err != nil {
			return 0, err
		}
		count = uint64(len(h.list(c.Field)))
		h.field(c.Field)
		h.known[c.Field] = map[string]*[]byte{}
	case remote.ChangeReset:
		if err := h.loadState(ctx, s); err != nil {
			return 0, err
		}
		for _, field := range h.stateFields() {
			count += uint64(len(h.list(field)))
			h.known[field] = map[string]*[]byte{}
		}
	}
	return count, nil
}
