//go:build integration

package consoletest

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/query"
	"github.com/holdfast-io/holdfast/server"
)

var (
	render   = holdfast.NewActivity[int, int]("render")
	scan     = holdfast.NewActivity[int, int]("scan")
	document = holdfast.NewWorkflow[int, int]("document")
	reprint  = holdfast.NewWorkflow[string, int]("reprint") // in the place of its input
)

func pooled() holdfast.Parts {
	same := func(ctx context.Context, n int) (int, error) {
		if n < 0 { // it keeps its slot
			<-ctx.Done()
		}
		return n, nil
	}
	return holdfast.Parts{render.Handle(same, holdfast.Pool("renderers")), scan.Handle(same, holdfast.Pool("scanners")),
		document.Handle(func(ctx *holdfast.WorkflowContext, n int) (int, error) { return render.Call(ctx, n) })}
}

func withPools(c *server.Config) { c.App = holdfast.NewApp("shop", c.App, pooled()) }

// work runs a worker until the end of the test.
func (s *site) work(pool string) {
	ended := make(chan error, 1)
	go func() {
		ended <- server.Work(s.Context(), server.WorkConfig{App: holdfast.NewApp("shop", pooled()), Pool: pool, Slots: 3,
			Server: s.server.Addr(), ShutdownTimeout: time.Millisecond, Logger: slog.New(slog.DiscardHandler)})
	}()
	s.Cleanup(func() { must(0, <-ended) })
}

// shortOfWorkers gives the scanners a worker, and lets document/d wait for a renderer.
func (s *site) shortOfWorkers() *site {
	s.work("scanners")
	must(document.Submit(s.client, "d", 1))
	s.until("/v1/workflows/document/d", `"state":"no_worker"`)
	s.until("/ui/pools", "0 running in 3 slots")
	return s
}

func TestPoolWithoutAWorkerStandsOutUntilOneComes(t *testing.T) {
	t.Parallel()
	s := serve(t, query.SQL(), withPools)
	s.open("/ui/pools").has("No worker takes render, but nothing waits.")
	s.shortOfWorkers()
	s.open("/ui/").has("1 stuck").has("1 pool lacks a worker.").has("Pool renderers has no worker for render").lacks("scanners")
	s.open("/ui/stuck").has("work --pool renderers").lacks("Nothing is stuck")
	s.open("/ui/workflows").has("no worker of pool renderers is free")
	s.open("/ui/waiting").has("for a worker of pool renderers")
	s.open("/ui/workflows/document/d").has("render, which waits for a worker of pool renderers.").
		follow("renderers").has("1 attempt waits, and no worker takes render.")
	s.sql("SELECT why, pool, queue FROM steps WHERE id = 'd'").has(`[["no_worker","renderers",null]]`)
	s.sql("SELECT name, workers, waiting, unserved FROM pools").has(`[["renderers",0,1,"render"],["scanners",1,0,null]]`)
	s.sql("SELECT pool, state, slots FROM workers").has(`[["scanners","serving",3]]`)
	s.work("renderers")
	s.until("/ui/workflows/document/d", "It completed")
	s.open("/ui/").has("All is well").lacks("1 stuck")
}

func TestFullPoolShowsItsHoldersAndTheAgeOfItsWait(t *testing.T) {
	t.Parallel()
	s := serve(t, withPools)
	s.work("renderers")
	for _, id := range []string{"a", "b", "c"} {
		must(document.Submit(s.client, id, -1))
	}
	s.until("/ui/pools", "3 running in 3 slots")
	s.open("/ui/pools").lacks("Holder")
	must(document.Submit(s.client, "d", 1))
	s.until("/ui/pools", "1 waiting, the oldest for")
	s.open("/ui/pools").has("document/b").lacks("document/d")
}

func TestPlaceWithoutAWorkerStandsOutUntilOneComes(t *testing.T) {
	t.Parallel()
	s := serve(t, query.SQL(), withPools, func(c *server.Config) {
		c.App = holdfast.NewApp("shop", c.App, reprint.Handle(func(ctx *holdfast.WorkflowContext, place string) (int, error) {
			return render.Call(ctx, 1, holdfast.Pool(place))
		}))
	})
	s.work("renderers/east")
	must(reprint.Call(s.client, "e", "renderers/east"))
	must(reprint.Submit(s.client, "w", "renderers/west"))
	s.until("/v1/workflows/reprint/w", `"state":"no_worker"`)

	s.open("/ui/").has("Place renderers/west has no worker for render").lacks("renderers/east")
	s.open("/ui/stuck").has("work --pool renderers/west")
	s.open("/ui/workflows/reprint/w").has("waits for a worker of place renderers/west.").follow("renderers/west").
		has("No worker takes render. Start one with work --pool renderers/west.").has("serving in renderers/east")
	s.sql("SELECT why, pool FROM steps WHERE id = 'w'").has(`[["no_worker","renderers/west"]]`)

	s.work("renderers/west")
	s.until("/ui/workflows/reprint/w", "It completed")
	s.open("/ui/").has("All is well")
}
