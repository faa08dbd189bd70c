//go:build integration

package steering

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

const (
	pool = "movers"
	// testTimeMax bounds the requests of a test. It is far more than a busy machine needs.
	testTimeMax = 10 * time.Minute
)

type job struct{ Connector string }

// holding chooses how a run of hold waits for its activity.
type holding struct {
	Pooled             bool
	Scope              bool          // the activity is in a scope, which times out after ScopeTimeout
	Leaves             bool          // the run ends at the signal leave, without the result
	Heartbeat, Timeout time.Duration // of an attempt
}

// The program in testdata/release has a part of these declarations.
var (
	syncJob   = holdfast.NewWorkflow[job, holdfast.Void]("sync") // it stays open until the signal finish
	finish    = holdfast.NewSignal[holdfast.Void](syncJob, "finish")
	_         = holdfast.NewDerivedAttribute(syncJob, "connector", func(j job) string { return j.Connector })
	nap       = holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("nap")
	drive     = holdfast.NewWorkflow[bool, string]("drive") // runs the script in an activity; true: tries each method on a worker
	hold      = holdfast.NewWorkflow[holding, holdfast.Void]("hold")
	leave     = holdfast.NewSignal[holdfast.Void](hold, "leave")
	introduce = holdfast.NewWorkflow[holdfast.Void, []string]("introduce")
	visit     = holdfast.NewWorkflow[string, string]("visit") // runs locate in the pool or place of its input

	steer       = holdfast.NewActivity[string, string]("steer")
	steerPooled = holdfast.NewActivity[string, string]("steer-pooled")
	block       = holdfast.NewActivity[holdfast.Void, holdfast.Void]("block")
	blockPooled = holdfast.NewActivity[holdfast.Void, holdfast.Void]("block-pooled")
	tell        = holdfast.NewActivity[holdfast.Void, string]("tell")
	tellPooled  = holdfast.NewActivity[holdfast.Void, string]("tell-pooled")
	locate      = holdfast.NewActivity[holdfast.Void, string]("locate")
)

// witness has what the activities of an app have seen. It is safe for concurrent use.
type witness struct {
	// wait waits until the context of an attempt ends.
	wait func(ctx context.Context)

	mu   sync.Mutex
	seen map[string]string // by the id of the run: "running", or the result of CancelRequested in its first attempt
}

func newWitness() *witness {
	return &witness{wait: func(ctx context.Context) { <-ctx.Done() }, seen: map[string]string{}}
}

func (w *witness) of(id string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.seen[id]
}

// advance changes what is known of a run, unless that is not the expected state.
func (w *witness) advance(id, from, to string) (changed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.seen[id] != from {
		return false
	}
	w.seen[id] = to
	return true
}

// block waits for the end of its context in the first attempt, and succeeds in later ones.
func (w *witness) block(ctx context.Context, _ holdfast.Void) (holdfast.Void, error) {
	id := holdfast.AttemptFrom(ctx).StartedBy.Key
	early := holdfast.CancelRequested(ctx) && ctx.Err() == nil
	if !w.advance(id, "", "running") {
		return holdfast.None, nil
	}

	w.wait(ctx)
	if early {
		w.advance(id, "running", "true before its context had ended")
	}
	w.advance(id, "running", fmt.Sprint(holdfast.CancelRequested(ctx)))
	return holdfast.None, context.Canceled
}

// scopeTimeout is long enough for an attempt to begin on a busy machine.
const scopeTimeout = 10 * time.Second

func runHold(ctx *holdfast.WorkflowContext, h holding) (holdfast.Void, error) {
	activity := block
	if h.Pooled {
		activity = blockPooled
	}
	var options []holdfast.ActivityOption
	if h.Heartbeat > 0 {
		options = append(options, holdfast.HeartbeatTimeout(h.Heartbeat))
	}
	if h.Timeout > 0 {
		options = append(options, holdfast.Timeout(h.Timeout))
	}

	if h.Scope {
		scope, stop := ctx.WithTimeout(scopeTimeout)
		defer stop()
		_, _ = activity.Call(scope, holdfast.None) // it ends with the scope
		return leave.Receive(ctx).Await(ctx)
	}
	blocked := activity.Start(ctx, holdfast.None, options...)
	if h.Leaves {
		return leave.Receive(ctx).Await(ctx)
	}
	return blocked.Await(ctx)
}

func describeAttempt(ctx context.Context, _ holdfast.Void) (string, error) {
	a := holdfast.AttemptFrom(ctx)
	return fmt.Sprint(a.Activity, " of ", a.StartedBy.Kind, "/", a.StartedBy.Key, " on a worker: ", a.Worker != ""), nil
}

func runIntroduce(ctx *holdfast.WorkflowContext, _ holdfast.Void) ([]string, error) {
	// An error leaves an empty text, which fails the test.
	plain, _ := tell.Call(ctx, holdfast.None)
	local, _ := tell.Call(ctx, holdfast.None, holdfast.Local())
	pooled, _ := tellPooled.Call(ctx, holdfast.None)
	step, _ := holdfast.Step(ctx, "label", func(ctx context.Context) (string, error) { return describeAttempt(ctx, holdfast.None) })
	return []string{plain, local, pooled, step}, nil
}

// tryEachMethod returns the result of each method for a declared schedule.
func tryEachMethod(ctx context.Context, _ string) (string, error) {
	var codes []string
	for _, err := range useEachMethod(holdfast.ClientFrom(ctx), "code") {
		codes = append(codes, codeOf(err))
	}
	return fmt.Sprint(codes), nil
}

func useEachMethod(c *holdfast.ClientContext, id string) []error {
	_, status := syncJob.ScheduleStatus(c, id)
	_, found := collect(syncJob.FindRuns(c, holdfast.RunFilter{}))
	return []error{
		status, found, syncJob.RunScheduleIfIdle(c, id), syncJob.RunSchedule(c, id), syncJob.PauseSchedule(c, id), syncJob.ResumeSchedule(c, id),
	}
}

func (w *witness) app() *holdfast.App {
	runScript := func(ctx context.Context, name string) (string, error) {
		c := holdfast.ClientFrom(ctx)
		own := newScript(c, name).find(drive, holdfast.RunFilter{Prefix: holdfast.AttemptFrom(ctx).StartedBy.Key, Open: true})
		if own != "[/running]" {
			return "the activity finds as its own run: " + own, nil
		}
		return transcriptOf(c, name), nil
	}

	return holdfast.NewApp("steering",
		syncJob.Handle(func(ctx *holdfast.WorkflowContext, _ job) (holdfast.Void, error) {
			return finish.Receive(ctx).Await(ctx)
		}).Schedule("code", holdfast.Every(1000*time.Hour), job{Connector: "declared"}),
		nap.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (holdfast.Void, error) {
			return holdfast.None, ctx.Sleep(20 * time.Millisecond)
		}),
		drive.Handle(func(ctx *holdfast.WorkflowContext, pooled bool) (string, error) {
			if pooled {
				return steerPooled.Call(ctx, ctx.ID())
			}
			return steer.Call(ctx, ctx.ID())
		}),
		visit.Handle(func(ctx *holdfast.WorkflowContext, place string) (string, error) {
			return locate.Call(ctx, holdfast.None, holdfast.Pool(place))
		}),
		locate.Handle(func(ctx context.Context, _ holdfast.Void) (string, error) { return holdfast.AttemptFrom(ctx).Pool, nil }, holdfast.Pool(pool)),
		hold.Handle(runHold), introduce.Handle(runIntroduce),
		steer.Handle(runScript), steerPooled.Handle(tryEachMethod, holdfast.Pool(pool)),
		block.Handle(w.block), blockPooled.Handle(w.block, holdfast.Pool(pool)),
		tell.Handle(describeAttempt), tellPooled.Handle(describeAttempt, holdfast.Pool(pool)))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testTimeMax)
	t.Cleanup(cancel)
	return ctx
}

// node is a running server.
type node struct {
	*server.Server
	running *livetest.Running
	log     *livetest.Buffer
}

// launch starts a server, and does not wait for it. Without a place for its data, it has a store in memory.
func launch(t *testing.T, app *holdfast.App, c server.Config) *node {
	t.Helper()
	n := &node{log: new(livetest.Buffer)}
	c.App = app
	c.Listen = livetest.FreeAddress(t)
	c.Logger = slog.New(slog.NewTextHandler(n.log, nil))
	c.NoOverloadControl = true // other tests keep the processors busy

	var err error
	if c.DataDir == "" && c.Cluster == "" {
		c.Host, err = memory.New(memory.Config{Identity: host.Identity{Partitions: 4}}).Open()
		must(t, err)
	}
	n.Server, err = server.New(c)
	must(t, err)

	n.running = livetest.Start(n.Server)
	t.Cleanup(func() { _ = n.running.Stop() }) // a test may leave attempts that the stop ends
	return n
}

func serve(t *testing.T, app *holdfast.App, c server.Config) *node {
	t.Helper()
	n := launch(t, app, c)
	must(t, n.running.AwaitReady())
	return n
}

// deployments start the servers of each kind of deployment.
var deployments = map[string]func(t *testing.T, app *holdfast.App) []*node{
	"single": func(t *testing.T, app *holdfast.App) []*node { return []*node{serve(t, app, server.Config{})} },
	"replicas": func(t *testing.T, app *holdfast.App) (nodes []*node) {
		peers := []string{livetest.FreeAddress(t), livetest.FreeAddress(t), livetest.FreeAddress(t)}
		for _, peer := range peers {
			// With the default heartbeat, a busy machine holds one election after another.
			c := server.Config{DataDir: t.TempDir(), Partitions: 4, Replicas: strings.Join(peers, ","), Advertise: peer, Heartbeat: time.Second}
			nodes = append(nodes, launch(t, app, c))
		}
		for _, n := range nodes {
			must(t, n.running.AwaitReady())
		}
		return nodes
	},
	"cluster": func(t *testing.T, app *holdfast.App) []*node {
		c := server.Config{Cluster: database.ForTest(t).URL(), Partitions: 4, Groups: 2}
		return []*node{serve(t, app, c), serve(t, app, c)}
	},
}

// work starts a worker, and returns a function that stops it.
func work(t *testing.T, app *holdfast.App, addresses ...string) (stop func()) {
	return workIn(t, app, pool, addresses...)
}

// workIn is work for a pool or a place.
func workIn(t *testing.T, app *holdfast.App, name string, addresses ...string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() {
		ended <- server.Work(ctx, server.WorkConfig{App: app, Pool: name, Server: strings.Join(addresses, ","),
			ShutdownTimeout: time.Millisecond, NoOverloadControl: true, Logger: slog.New(slog.DiscardHandler)})
	}()

	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("the worker has failed: %v", err)
		}
	})
	t.Cleanup(stop)
	return stop
}
