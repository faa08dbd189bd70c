package program

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Worker describes the process in which an attempt runs.
type Worker struct {
	Name string // empty: it is a server
	Pool string // or the place; empty: the activity has no pool
}

// OnWorker returns a program whose attempts know the name of their worker, and its pool or place.
func OnWorker(p Program, name, pool string) Program { return onWorker{p, &Worker{name, pool}} }

// InPool returns the context of an attempt that a server runs, although its activity has a pool.
func InPool(ctx context.Context, pool string) context.Context {
	return context.WithValue(ctx, workerKey{}, &Worker{Pool: pool})
}

// WorkerOf returns the process in which the attempt of a context runs.
func WorkerOf(ctx context.Context) Worker {
	if w, ok := ctx.Value(workerKey{}).(*Worker); ok {
		return *w
	}
	return Worker{}
}

type workerKey struct{}

type onWorker struct {
	Program
	worker *Worker
}

// Perform implements Program.
func (p onWorker) Perform(ctx context.Context, t *msg.TaskRun, heartbeat func(msg.Payload)) *msg.TaskOutcome {
	return p.Program.Perform(context.WithValue(ctx, workerKey{}, p.worker), t, heartbeat)
}
