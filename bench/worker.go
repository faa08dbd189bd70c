package bench

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"

	"github.com/holdfast-io/holdfast/server"
)

// The pool of the workload worker5, and the slots of its worker: more than there are callers.
const (
	greeters     = "greeters"
	greeterSlots = 1024
)

// newWorkerCaller returns a caller of workflow5 whose activities run on a worker. The worker is in this
// process, and connects over loopback.
func newWorkerCaller(ctx context.Context, e *environment, random *rand.Rand) operation {
	if e.stopWorker == nil {
		working, stop := context.WithCancel(context.WithoutCancel(ctx))
		var ended sync.WaitGroup
		e.stopWorker = func() { stop(); ended.Wait() }
		ended.Go(func() {
			c := server.WorkConfig{App: e.app.app, Pool: greeters, Slots: greeterSlots, Server: e.base, Logger: slog.New(slog.DiscardHandler)}
			if err := server.Work(working, c); err != nil {
				slog.Error("the worker has failed", "error", err)
			}
		})
	}
	return newWorkflowCaller(helloFar, greetedInTurn)(ctx, e, random)
}
