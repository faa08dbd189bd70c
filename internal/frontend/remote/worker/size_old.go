package worker

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// This file counts a completion as the engine of release 0.8.0 counts its turn. It leaves out what only the
// server knows, so that a method that has worked with that release is not refused. See docs/adr/0235.

const (
	// oldTurnBytesMax is the limit of a turn in release 0.8.0.
	oldTurnBytesMax = 8 << 20
	// oldMessageBytes is what its engine adds to a message or a reply.
	oldMessageBytes = 128
)

// leastTurnSize returns how many bytes the turn that ends an invocation writes at least.
func leastTurnSize(i *remote.Invocation, c *remote.Completion) (size int) {
	switch {
	case c.Tail != nil:
		size = oldMessageBytes + len(c.Tail.Path) + len(c.Tail.Body)
	case i.IsAwaited():
		size = oldMessageBytes + len(c.Result.Body)
	}

	changes := slices.Clone(c.Changes)
	for n := range c.Sends {
		s := &c.Sends[n]
		changes = append(changes, s.Changes...)
		if len(s.Changes) == 0 {
			size += oldMessageBytes + len(s.Invocation.Path) + len(s.Invocation.Body)
		}
	}

	// An actor that ends up without state is deleted, and its turn has no changes.
	if i.Kind == remote.InvocationDelete || !leavesEntry(changes) {
		return size
	}

	// Each put is written, even if a later change replaces it. The removal of an absent key is not.
	puts := slices.DeleteFunc(changes, func(c remote.Change) bool { return c.Kind != remote.ChangePut })
	return size + remote.ChangesSize(puts)
}

// leavesEntry reports whether changes put an entry that no later one of them removes.
func leavesEntry(changes []remote.Change) bool {
	type entry struct{ field, key string }
	removed, cleared, reset := map[entry]bool{}, map[string]bool{}, false

	for _, c := range slices.Backward(changes) {
		switch c.Kind {
		case remote.ChangeRemove:
			removed[entry{c.Field, c.Key}] = true
		case remote.ChangeClear:
			cleared[c.Field] = true
		case remote.ChangeReset:
			reset = true
		case remote.ChangePut:
			gone := removed[entry{c.Field, c.Key}] || cleared[c.Field] || (reset && remote.IsState(c.Field))
			if !gone {
				return true
			}
		}
	}
	return false
}
