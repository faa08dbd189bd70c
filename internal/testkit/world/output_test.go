//go:build integration

package world_test

import (
	"context"
	"fmt"
	"go/ast"
	"go/parser"
	gotoken "go/token"
	"go/types"
	"reflect"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

// ignoredOutput has the fields of partition.Output that a world does not carry out, with the reasons.
var ignoredOutput = map[string]string{
	"ErasedRuns": "it only frees the memory of runs that get no further turn",
	"Erased":     "it only schedules the compaction that removes erased bytes from files, which changes no state",
}

func TestWorldCarriesOutEachFieldOfALoopsOutput(t *testing.T) {
	read := map[string]bool{}
	for _, name := range []string{"group.go", "rows.go"} { // they have carryOut and carryOutRows
		file, err := parser.ParseFile(gotoken.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			if selector, ok := n.(*ast.SelectorExpr); ok {
				read[types.ExprString(selector)] = true
			}
		}
	}
	for f := range reflect.TypeFor[partition.Output]().Fields() {
		if isRead := read["out."+f.Name]; isRead == (ignoredOutput[f.Name] != "") {
			t.Errorf("Output.%s is read: %v; want it either in carryOut, or in ignoredOutput with a reason", f.Name, isRead)
		}
	}
}

// The timers of many runs fire together, so their turns wait for the only executor. Every second run is paused then.
func TestPausedRunLosesTheTurnThatWaitsForAnExecutor(t *testing.T) {
	const (
		runs     = 300
		wakeAt   = time.Minute
		pauseAt  = wakeAt + 2*time.Millisecond
		pausedBy = pauseAt + 3*time.Millisecond
		resumeAt = 2 * time.Minute
	)
	var w *world.World
	flow := holdfast.NewWorkflow[time.Time, time.Duration]("flow")
	app := holdfast.NewApp("crowd", flow.Handle(func(ctx *holdfast.WorkflowContext, wake time.Time) (time.Duration, error) {
		if err := ctx.Sleep(wake.Sub(ctx.Now())); err != nil {
			return 0, err
		}
		return holdfast.Step(ctx, "act", func(context.Context) (time.Duration, error) { return w.Clock(), nil })
	}))
	w = world.New(world.Config{Seed: 1, Program: app.Program(), Executors: 1, Memory: true, CacheBytes: 1 << 30})
	must := func(err error) {
		if err != nil {
			w.Fail("%v", err)
		}
	}
	meanwhile := map[bool]int{} // the runs that have acted during the pause, by whether they were paused
	for n := range runs {
		id := fmt.Sprint(n)
		isPaused := n%2 == 0
		w.Go(id, func(c *world.Client) {
			door := holdfast.NewClient(c.Conn()).With(c.Context())
			_, err := flow.Submit(door, id, w.Now().Add(wakeAt-w.Clock()))
			must(err)
			c.Sleep(pauseAt - w.Clock())
			if isPaused && flow.Pause(door, id) == nil { // the first runs have ended
				c.Sleep(resumeAt - w.Clock())
				_ = flow.Resume(door, id) // likewise, if its turn had begun
			}
			acted, err := flow.Result(door, id)
			must(err)
			if acted > pausedBy && acted < resumeAt {
				meanwhile[isPaused]++
			}
		})
	}
	if result := w.Run(); result.Violation != "" {
		t.Fatal(result.Violation)
	}
	if meanwhile[true] > 0 || meanwhile[false] == 0 {
		t.Errorf("got %d paused runs and %d others that acted during the pause, want only others", meanwhile[true], meanwhile[false])
	}
}
