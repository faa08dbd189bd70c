//go:build integration

package steering

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: the function of UnlessReplaying runs once, and cannot change the way of its run. Method: queries and checks replay
// runs that count.

var (
	counted = holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("counted")
	stage   = holdfast.NewQuery[holdfast.Void, string](counted, "stage")
	proceed = holdfast.NewSignal[holdfast.Void](counted, "proceed")
)

// countingApp calls two functions before and after the signal proceed: one plainly, and one by UnlessReplaying.
func countingApp(plain, guarded func()) *holdfast.App {
	return holdfast.NewApp("counting", counted.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (holdfast.Void, error) {
		stage.Answer(ctx, func(holdfast.Void) (string, error) { return "any", nil })
		plain()
		ctx.UnlessReplaying(guarded)
		_, err := proceed.Receive(ctx).Await(ctx)
		ctx.UnlessReplaying(guarded)
		return holdfast.None, err
	}))
}

const checkVariable = "STEERING_CHECK" // makes the process the command line of countingApp

func TestMain(m *testing.M) {
	if os.Getenv(checkVariable) != "" {
		server.Main(countingApp(func() { fmt.Println("replayed") }, func() { fmt.Println("guarded") }))
		return
	}
	m.Run()
}

// countThroughQueries finishes 100 runs, and replays each with three queries.
func countThroughQueries(t *testing.T, c *holdfast.ClientContext, plain, guarded *atomic.Int64) {
	t.Helper()
	for n := range 100 {
		id := fmt.Sprint(n)
		must(t, proceed.Submit(c, id, holdfast.None))
		_, err := counted.Call(c, id, holdfast.None)
		must(t, err)
		for range 3 {
			_, err := stage.Call(c, id, holdfast.None)
			must(t, err)
		}
	}

	if guarded.Load() != 200 || plain.Load() <= 100 {
		t.Errorf("got %d calls and %d executions, want 200 calls, and more than the 100 first executions", guarded.Load(), plain.Load())
	}
}

func TestReplaysOfQueriesCountNothing(t *testing.T) {
	t.Parallel()
	var plain, guarded atomic.Int64
	app := countingApp(func() { plain.Add(1) }, func() { guarded.Add(1) })
	countThroughQueries(t, serve(t, app, server.Config{}).Client().With(bounded(t)), &plain, &guarded)
}

func TestSimulatedReplaysCountNothing(t *testing.T) {
	t.Parallel()
	var plain, guarded atomic.Int64
	holdfasttest.Once(t, countingApp(func() { plain.Add(1) }, func() { guarded.Add(1) }), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		countThroughQueries(t, c, &plain, &guarded)
	})
}

func TestWorkflowCheckAndARestartedServerCallNoFunctionAgain(t *testing.T) {
	t.Parallel()
	var guarded atomic.Int64
	app := countingApp(func() {}, func() { guarded.Add(1) })
	config := server.Config{DataDir: t.TempDir(), Partitions: 2}
	n := serve(t, app, config)
	_, err := counted.Submit(n.Client().With(bounded(t)), "a", holdfast.None)
	must(t, err)
	livetest.Eventually(t, "the run has begun", func() bool { return guarded.Load() == 1 })
	_, err = stage.Call(n.Client().With(bounded(t)), "a", holdfast.None) // the first turn is durable then
	must(t, err)
	must(t, n.running.Stop())

	check := exec.CommandContext(bounded(t), os.Args[0], "workflow", "check", "--data", config.DataDir)
	check.Env = append(os.Environ(), checkVariable+"=1")
	output, err := check.CombinedOutput()
	if err != nil || !strings.Contains(string(output), "replayed") || strings.Contains(string(output), "guarded") {
		t.Errorf("workflow check: got %v and %s, want a replay without the function", err, output)
	}

	c := serve(t, app, config).Client().With(bounded(t))
	must(t, proceed.Submit(c, "a", holdfast.None))
	_, err = counted.Result(c, "a")
	if err != nil || guarded.Load() != 2 {
		t.Errorf("after a restart: got %d calls, %v, want 2", guarded.Load(), err)
	}
}

func TestFunctionThatCouldChangeTheRunParksIt(t *testing.T) {
	t.Parallel()
	mistakes := map[string]struct {
		code func(ctx *holdfast.WorkflowContext)
		want string
	}{
		"step": {func(ctx *holdfast.WorkflowContext) { ctx.UnlessReplaying(func() { _ = ctx.Sleep(time.Second) }) }, "used inside of UnlessReplaying"},
		"time": {func(ctx *holdfast.WorkflowContext) { ctx.UnlessReplaying(func() { ctx.Now() }) }, "used inside of UnlessReplaying"},
		"nil":  {func(ctx *holdfast.WorkflowContext) { ctx.UnlessReplaying(nil) }, "the function of UnlessReplaying is nil"},
		"panic": {func(ctx *holdfast.WorkflowContext) {
			ctx.UnlessReplaying(func() { panic("no such label") })
		}, "panic in the function of UnlessReplaying: no such label"},
		"recovered": {func(ctx *holdfast.WorkflowContext) {
			defer func() { _ = recover() }()
			ctx.UnlessReplaying(func() { panic("no such label") })
		}, "panic in the function of UnlessReplaying: no such label"},
	}
	broken := holdfast.NewWorkflow[holdfast.Void, string]("broken")
	app := holdfast.NewApp("mistakes", broken.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
		if mistake, found := mistakes[ctx.ID()]; found {
			mistake.code(ctx)
		}
		log := ctx.Log()
		ctx.UnlessReplaying(func() { log.Debug("a logger is no context") })
		return "done", ctx.Sleep(time.Millisecond)
	}).PanicFails())
	c := serve(t, app, server.Config{}).Client().With(bounded(t))

	for id, mistake := range mistakes {
		_, err := broken.Submit(c, id, holdfast.None)
		must(t, err)
		var status holdfast.WorkflowStatus
		livetest.Eventually(t, id+" is parked or has ended", func() bool {
			status, _ = broken.Status(c, id) // it may not have begun
			return status.Parked != "" || !status.EndedAt.IsZero()
		})
		if !strings.Contains(status.Parked, mistake.want) {
			t.Errorf("%s: got %+v, want a run that is parked with %q", id, status, mistake.want)
		}
	}
	if got, err := broken.Call(c, "healthy", holdfast.None); got != "done" || err != nil {
		t.Errorf("the healthy run: got %q, %v", got, err)
	}
}
