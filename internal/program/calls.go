package program

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// CallWatcher shows the requests of activities to the search for deadlocks.
type CallWatcher interface {
	// WatchCall runs invoke, which makes a request of an attempt. A zero call stands for a request that may end by
	// itself. To end a deadlock, WatchCall cancels the request, and returns the reason.
	WatchCall(ctx context.Context, attempt, call msg.Party, invoke func(context.Context)) *msg.Error
}

type callWatcherKey struct{}

// WithCallWatcher returns a context with a watcher, for Perform.
func WithCallWatcher(ctx context.Context, w CallWatcher) context.Context {
	return context.WithValue(ctx, callWatcherKey{}, w)
}

// CallWatcherOf returns the watcher of a context, or nil.
func CallWatcherOf(ctx context.Context) CallWatcher {
	w, _ := ctx.Value(callWatcherKey{}).(CallWatcher)
	return w
}
