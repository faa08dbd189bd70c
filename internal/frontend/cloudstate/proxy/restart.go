package proxy

import (
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/replicated"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
)

// This file gives a replica of the legacy dialect a new stream (docs/design/cloudstate.md#the-legacy-dialect).

// needsRestart reports whether only a new stream gives the user function the stored value. The
// library for Java drops a first value that comes from another proxy, or later counts it as its own
// change. Both libraries may keep the changes of a failed command. Watchers can move to a new stream
// only while the old one has no value, because their commands have changed nothing then.
func (r *replica) needsRestart() bool {
	switch {
	case !r.function.spec.Legacy:
		return false
	case r.shown.Type == replicated.None:
		return r.hasFailed || r.stored.Type != replicated.None
	}
	return r.hasFailed && len(r.watchers) == 0
}

// restart replaces the stream. Watchers begin again on an empty value, and get the stored one as a
// change, which the caller sends.
func (r *replica) restart() error {
	r.disconnect()
	r.shown, r.differs, r.hasFailed = replicated.Value{}, true, false
	if len(r.watchers) == 0 {
		whole, _ := r.news() // an empty value takes any type
		r.connect(whole)
		return nil
	}
	r.connect(r.wireDelta(&replicated.Delta{Type: r.stored.Type, Content: r.stored.Content}))
	for _, id := range slices.Sorted(maps.Keys(r.watchers)) {
		if err := r.resume(r.watchers[id]); err != nil {
			return err
		}
	}
	return nil
}

// resume sends the command of a watcher again. Its reply and its side effects were those of the first run.
func (r *replica) resume(w *watcher) error {
	reply, err := r.ask(w.job, w.id)
	switch {
	case err != nil:
		return err
	case !reply.Streamed || reply.StateAction != nil || reply.ClientAction.GetFailure() != nil:
		return fmt.Errorf("%w: %s has another outcome on a new stream", errBroken, w.job)
	case r.stored.Type == replicated.LWWRegister && reply.ClientAction.GetReply() != nil:
		// A register cannot be empty, so the command has seen its value, and may not report it as a change.
		r.held = append(r.held, &wire.CrdtStreamedMessage{CommandId: w.id, ClientAction: reply.ClientAction})
	}
	return nil
}
