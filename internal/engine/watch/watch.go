// Package watch keeps the requests that wait for a change of an instance or for the end of a start, and
// the last changes of a partition.
//
// Invariants:
//
//  1. A watcher gets one reply, after the first record about its instance that changes the version.
//  2. All tables are volatile and bounded, and decide nothing that is recorded.
package watch

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// watchersMax limits the watchers of a partition, so that one change makes replies for about 10 ms.
const watchersMax = 20_000

// Watchers has the requests that wait. The zero value is empty.
type Watchers struct {
	byTarget map[msg.Ref]*watched
	targets  map[msg.Waiter]msg.Ref
}

type watched struct {
	version msg.Index
	waiters []Watcher
}

// Watcher is a request that waits.
type Watcher struct {
	Waiter msg.Waiter
	Bare   bool // see msg.Request
}

// Add adds a waiter that has seen the present version of a target.
func (t *Watchers) Add(target msg.Ref, version msg.Index, w Watcher) *msg.Error {
	if len(t.targets) >= watchersMax {
		return msg.Errorf(msg.CodeResourceExhausted, "the partition of %s has %d watchers: try again later", target, watchersMax)
	}
	if t.targets == nil {
		t.byTarget, t.targets = map[msg.Ref]*watched{}, map[msg.Waiter]msg.Ref{}
	}
	if t.byTarget[target] == nil {
		t.byTarget[target] = &watched{version: version}
	}
	t.byTarget[target].waiters, t.targets[w.Waiter] = append(t.byTarget[target].waiters, w), target
	return nil
}

// Remove removes a waiter, if it is a watcher.
func (t *Watchers) Remove(w msg.Waiter) {
	if len(t.targets) == 0 {
		return
	}
	if target, ok := t.targets[w]; ok {
		delete(t.targets, w)
		of := t.byTarget[target]
		if of.waiters = slices.DeleteFunc(of.waiters, func(other Watcher) bool { return other.Waiter == w }); len(of.waiters) == 0 {
			delete(t.byTarget, target)
		}
	}
}

// Has reports whether a target has watchers.
func (t *Watchers) Has(target msg.Ref) bool { return len(t.byTarget) > 0 && t.byTarget[target] != nil }

// Take removes and returns the watchers of a target if they have seen another version.
func (t *Watchers) Take(target msg.Ref, version msg.Index) []Watcher {
	of := t.byTarget[target]
	if of == nil || of.version == version {
		return nil
	}
	delete(t.byTarget, target)
	for _, w := range of.waiters {
		delete(t.targets, w.Waiter)
	}
	return of.waiters
}
