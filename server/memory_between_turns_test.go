//go:build integration

package server

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestMemoryBoundsTheWorkflowsBetweenTheirTurns(t *testing.T) {
	t.Parallel()
	const runs, keptMax = 40, 12 // a tenth of the memory, at 9 KiB each
	var begun, unwound atomic.Int64
	nap := holdfast.NewWorkflow[int, int]("nap")
	app := holdfast.NewApp("dormitory", nap.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) {
		begun.Add(1)
		defer unwound.Add(1)
		return 0, ctx.Sleep(50 * time.Second)
	}))
	s := startServer(t, Config{DataDir: t.TempDir(), Partitions: 2, Memory: memoryMin, App: app}).waitReady()
	for n := range runs {
		if _, err := nap.Submit(s.Client().With(t.Context()), fmt.Sprint(n), 0); err != nil {
			t.Fatal(err)
		}
	}
	livetest.Eventually(t, "most runs have left memory", func() bool { return begun.Load() >= runs && unwound.Load() >= runs-keptMax })
	if err := s.end(); err != nil {
		t.Fatal(err)
	}
}
