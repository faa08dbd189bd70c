//go:build integration

package consoletest

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/node/shortage/shortagetest"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: an operator finds the part of a wide run that fails or hangs, and the run that fills the memory.
// Method: real servers copy a table in parts, of which the input names the bad ones.

// tablePlan has the numbers of the parts that go wrong; 0 means none.
type tablePlan struct {
	Parts, Failing, Hanging, Refused int
	SlowFrom                         int // this part and all later ones run until the run ends
	PaddingBytes                     int
}

type tablePart struct {
	Plan    tablePlan
	Number  int
	Padding string
}

var snapshots = holdfast.NewWorkflow[tablePlan, int]("snapshot")

func copyTablePart(ctx context.Context, part tablePart) (int, error) {
	switch n, plan := part.Number, part.Plan; {
	case n == plan.Failing:
		return 0, errors.New("the table is locked")
	case n == plan.Refused:
		return 0, errMail
	case n == plan.Hanging:
		holdfast.Heartbeat(ctx, map[string]any{"row": 1200, "table": hostile})
		<-ctx.Done()
	case plan.SlowFrom > 0 && n >= plan.SlowFrom:
		for row := 0; holdfast.Heartbeat(ctx, row) == nil; row++ {
			<-time.After(100 * time.Millisecond)
		}
	}
	return 0, ctx.Err()
}

func snapshotApp(options ...holdfast.ActivityOption) *holdfast.App {
	copyPart := holdfast.NewActivity[tablePart, int]("copy")
	options = append(options, holdfast.Concurrency(8), holdfast.Retry{First: time.Hour, Max: time.Hour})
	return holdfast.NewApp("mirror", copyPart.Handle(copyTablePart, options...),
		snapshots.Handle(func(ctx *holdfast.WorkflowContext, plan tablePlan) (copied int, _ error) {
			var parts []*holdfast.Future[int]
			padding := strings.Repeat("x", plan.PaddingBytes)
			for n := range plan.Parts {
				parts = append(parts, copyPart.Start(ctx, tablePart{plan, n + 1, padding}))
			}
			for _, part := range parts {
				if _, err := part.Await(ctx); err == nil {
					copied++
				}
			}
			return copied, nil
		}))
}

func withSnapshots(options ...holdfast.ActivityOption) server.Option {
	return func(c *server.Config) { c.App = snapshotApp(options...) }
}

// snapshot starts snapshot/s. The caller ends it, because a server waits for its activities when it stops.
func (s *site) snapshot(plan tablePlan) (end func()) {
	must(snapshots.Submit(s.client, "s", plan))
	lasting := s.server.Client().With(context.WithoutCancel(s.Context())) // the context of a test ends before its cleanups
	return func() { must(0, snapshots.Terminate(lasting, "s")) }
}

func TestWideRunOpensAtItsFailingStep(t *testing.T) {
	t.Parallel()
	s := serve(t, withSnapshots())
	defer s.snapshot(tablePlan{Parts: 2000, Failing: 777})()
	s.until("/v1/workflows/snapshot/s", `"pending_total":1}`)
	page := s.until("/ui/", "cannot get past copy").follow("Look into it")
	page.has("activity, step 777").has("the table is locked").has("It waits for copy, which has failed 1 time")
	page.follow("Later").lacks("the table is locked")
	page.follow("Step 777").has("the table is locked")
	for _, path := range []string{"", "?watch&wait=1s", "?limit=1&after=1", "/steps?before=900"} {
		s.open("/v1/workflows/snapshot/s" + path).has(`"status":"running"`).lacksHTML("notable")
	}
	s.command("workflow describe snapshot s").has("failing #777")
	s.open("/ui/workflows/snapshot/s?step=1999").has("activity, step 1999").has("Step 777, copy, is being retried.")
	s.open("/v1/workflows/snapshot/s/steps").has(`"notable":{"failing":{"step":777,`).lacks("quietest")
	s.command("workflow steps snapshot s").has("failing: #777 activity copy: attempt 2 starts at").has("the table is locked")
}

func TestWideRunOpensAtItsOnlyRunningStep(t *testing.T) {
	t.Parallel()
	s := serve(t, withSnapshots())
	defer s.snapshot(tablePlan{Parts: 300, Hanging: 77})()
	s.until("/v1/workflows/snapshot/s", `"pending_total":1}`)
	s.until("/ui/workflows/snapshot/s", "Heartbeat").has("activity, step 77").has("It waits for copy, which is running.")
}

func TestCompletedRunNamesOnlyAStepThatHasFailed(t *testing.T) {
	t.Parallel()
	s := serve(t, withSnapshots())
	must(snapshots.Call(s.client, "healthy", tablePlan{Parts: 150}))
	s.open("/v1/workflows/snapshot/healthy/steps").has("completed").lacks("notable")
	must(snapshots.Call(s.client, "s", tablePlan{Parts: 150, Refused: 7}))
	s.open("/ui/workflows/snapshot/s").follow("Step 7").has("activity, step 7").has("no_address")
	s.command("workflow steps snapshot s").has("last failed: #7, which --before 8 shows")
}

// troubledTable has healthy parts that run before and after the one that hangs, and many that wait behind them.
var troubledTable = tablePlan{Parts: 1000, Refused: 7, SlowFrom: 310, Hanging: 312, Failing: 314}

func (s *site) findsTroubledParts() {
	s.Helper()
	s.until("/v1/workflows/snapshot/s", `"pending_total":691,`)
	s.until("/v1/workflows/snapshot/s?limit=1", `"failing":{"step":314,`)
	// The last page has that detail once each healthy part has reported a later one.
	s.until("/v1/workflows/snapshot/s/steps", `"row":1200`).has(`"quietest":{"step":312,`).has("quiet_since").has(`"last_failed":7,`)
	s.command("workflow describe snapshot s --limit 1").has("failing #314").has("quietest #312").has(`heartbeat {"row":1200,`)
	s.open("/ui/workflows/snapshot/s").has("activity, step 314").follow("Step 312").has("activity, step 312").has("Changed")
}

func TestHangingPartIsFoundOnAWorker(t *testing.T) {
	t.Parallel()
	pool := holdfast.Pool("copiers")
	s := serve(t, withSnapshots(pool))
	ended := make(chan error, 1)
	go func() {
		ended <- server.Work(t.Context(), server.WorkConfig{App: snapshotApp(pool), Pool: "copiers", Slots: 8,
			Server: s.server.Addr(), ShutdownTimeout: time.Millisecond, Logger: slog.New(slog.DiscardHandler)})
	}()
	t.Cleanup(func() { must(0, <-ended) })
	defer s.snapshot(troubledTable)()
	s.findsTroubledParts()
}

func TestHangingPartIsFoundThroughEachReplica(t *testing.T) {
	fulltest.Slow(t, "waits for an election in real time")
	t.Parallel()
	listeners := []net.Listener{livetest.Listen(t), livetest.Listen(t), livetest.Listen(t)}
	var peers []string
	for _, l := range listeners {
		peers = append(peers, l.Addr().String())
	}
	var replicas []*site
	for n, l := range listeners {
		replica := must(server.New(server.Config{App: snapshotApp(), DataDir: t.TempDir(), Partitions: 2, Listen: "127.0.0.1:0",
			Logger: slog.New(slog.DiscardHandler), Replicas: strings.Join(peers, ","), Advertise: peers[n], Heartbeat: 500 * time.Millisecond,
			ListenForReplicas: func(context.Context, string, string) (net.Listener, error) { return l, nil }}))
		running := livetest.Start(replica)
		defer running.Cancel()
		t.Cleanup(func() { running.Wait() }) // The last one has no majority.
		must(0, running.AwaitReady())
		replicas = append(replicas, &site{TB: t, server: replica, client: replica.Client().With(t.Context()),
			browser: &http.Client{Timeout: patience}, url: "http://" + replica.Addr()})
	}
	defer replicas[0].snapshot(troubledTable)()
	for _, s := range replicas {
		s.findsTroubledParts()
	}
}

func TestEachNodeOfAClusterNamesPartsAndHeavyRuns(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	url := database.ForTest(t).URL()
	clustered := func(c *server.Config) {
		c.DataDir = ""
		c.Cluster = url
		c.Groups = 1
		c.Memory = 64 << 20
	}
	nodes := []*site{serve(t, withSnapshots(), clustered), serve(t, withSnapshots(), clustered)}
	plan := troubledTable
	plan.PaddingBytes = 30_000
	defer nodes[0].snapshot(plan)()
	for _, s := range nodes {
		s.findsTroubledParts()
		s.until("/v1/overview", `"heavy_runs":[{"name":"snapshot","id":"s","activities":691,`)
	}
}

// Wide has a run with hundreds of open steps, of which a few are in trouble.
func (scenes) Wide(t *testing.T) scene {
	s := serve(t, withSnapshots(), trustsProxy)
	t.Cleanup(s.snapshot(troubledTable))
	s.findsTroubledParts()
	return scene{"server": s.behindProxy()}
}

func TestRunWithTooManyOpenInputsIsNamed(t *testing.T) {
	fulltest.Slow(t, "writes 150 MB")
	var log livetest.Buffer
	s := serve(t, withSnapshots(), func(c *server.Config) {
		c.MemoryBytesMax = shortagetest.LimitBytes
		c.Logger = slog.New(slog.NewTextHandler(&log, nil))
	})
	must(snapshots.Submit(s.client, "light", tablePlan{Parts: 100, SlowFrom: 1, PaddingBytes: 100_000}))
	defer snapshots.Terminate(s.client, "light")
	end := s.snapshot(tablePlan{Parts: 1400, SlowFrom: 1, PaddingBytes: 100_000})
	s.until("/v1/overview", `"heavy_runs":[{"name":"snapshot","id":"s","activities":1400,`)
	s.open("/ui/").has("snapshot/s keeps 140 MB in memory").lacks("All is well").lacks("snapshot/light")

	free := shortagetest.Hoard(t, s.server.Addr())
	s.until("/ui/", "Memory is short").has("snapshot/s keeps").lacks("Delete data")
	s.command("overview").has("heavy run snapshot/s keeps 133 MiB").lacks("delete data")
	livetest.Eventually(t, "the log names the run", func() bool { return strings.Contains(log.String(), `start fewer at a time" kind=snapshot key=s `) })
	end()
	free()
	s.open("/v1/overview").lacks("heavy_runs")
	if strings.Contains(log.String(), "key=light") {
		t.Errorf("got the log\n%s\nwant no line about the light run", log.String())
	}
}
