//go:build integration

package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: no run is so wide that it ends the process. Method: child processes under `ulimit -d`, at which the kernel
// denies them memory. With -v the tests print the memory in use.
//
// The short form has fewer cases, but the same limits. With `ulimit -d` at 300 MiB, the attempts of a run's first turn can keep a
// shortage from ending.

const (
	fanDirVariable  = "HOLDFAST_TEST_FAN"      // data directory of the child
	fanOpenVariable = "HOLDFAST_TEST_FAN_OPEN" // if set, the activity hold returns
)

// fanOut is the input of a run that starts all its parts before it awaits them.
type fanOut struct {
	Part  string
	Count int
}

type fanTally struct{ Count int }

var (
	fanRun     = holdfast.NewWorkflow[fanOut, int]("fan")
	fanChild   = holdfast.NewWorkflow[int, int]("leaf")
	fanHold    = holdfast.NewActivity[string, int]("hold")
	fanFar     = holdfast.NewActivity[string, int]("far")
	fanQuick   = holdfast.NewActivity[string, int]("quick")
	fanTallies = holdfast.NewEntity[fanTally]("tally")
	fanAdd     = holdfast.NewUpdate[int, int](fanTallies, "add")
)

// startFanPart starts one part. It returns nil if the part has no future of a number.
func startFanPart(ctx *holdfast.WorkflowContext, part string, n int) *holdfast.Future[int] {
	switch part {
	case "activities":
		return fanHold.Start(ctx, "")
	case "quick activities":
		return fanQuick.Start(ctx, "")
	case "large activities":
		return fanHold.Start(ctx, strings.Repeat("x", 50_000))
	case "activities of workers":
		return fanFar.Start(ctx, "")
	case "sent activities":
		fanHold.Send(ctx, "")
	case "strands":
		return holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (int, error) { return fanHold.Call(ctx, "") })
	case "timers":
		ctx.Timer(time.Hour)
	case "children":
		return fanChild.Start(ctx, fmt.Sprint(n), n)
	case "calls":
		return fanAdd.Start(ctx, fmt.Sprint("part-", n%100), 1)
	}
	return nil
}

// runFan counts in the tally "undone" that its compensation has run, and in "told" that its code has got the cancellation.
func runFan(ctx *holdfast.WorkflowContext, in fanOut) (int, error) {
	ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
		_, err := fanAdd.Call(ctx, "undone", 1)
		return err
	})
	if _, err := fanQuick.Call(ctx, ""); err != nil {
		return 0, err
	}

	results, err := fanOutAndWait(ctx, in)
	if errors.Is(err, holdfast.ErrCancelled) {
		fanAdd.Call(ctx.WithoutCancel(), "told", 1)
	}
	return len(results), err
}

func fanOutAndWait(ctx *holdfast.WorkflowContext, in fanOut) ([]int, error) {
	kind, waits := strings.CutSuffix(in.Part, " in many turns")
	var parts []*holdfast.Future[int]
	for n := range in.Count {
		if part := startFanPart(ctx, kind, n); part != nil {
			parts = append(parts, part)
		}
		if !waits || n%500 > 0 {
			continue
		}
		if err := ctx.Sleep(time.Millisecond); err != nil {
			return nil, err
		}
	}

	if len(parts) == 0 {
		return nil, ctx.Sleep(time.Hour)
	}
	return holdfast.All(ctx, parts...)
}

func serveFans(dir string) error {
	hold := func(ctx context.Context, _ string) (int, error) {
		if os.Getenv(fanOpenVariable) == "" {
			<-ctx.Done()
		}
		return 1, ctx.Err()
	}
	app := holdfast.NewApp("fans",
		fanRun.Handle(runFan),
		fanChild.Handle(func(ctx *holdfast.WorkflowContext, n int) (int, error) { return n, ctx.Sleep(time.Hour) }),
		fanHold.Handle(hold, holdfast.Timeout(time.Hour)),
		fanFar.Handle(hold, holdfast.Timeout(time.Hour), holdfast.Pool("far")),
		fanQuick.Handle(func(context.Context, string) (int, error) { return 1, nil }, holdfast.Timeout(time.Minute)),
		fanAdd.Handle(func(ctx *holdfast.UpdateContext[fanTally], by int) (int, error) {
			ctx.State.Count += by
			return ctx.State.Count, nil
		}))
	line := CommandLine{LogFormat: "json", Config: Config{DataDir: dir, Listen: "127.0.0.1:0"}}
	return line.Serve(context.Background(), app, os.Stderr)
}

// fanServer is one child after the other, on the same data.
type fanServer struct {
	limitedServer
	served int // calls of the tally "other" that were acknowledged
}

// beginFanTest serves in a child, and returns only in the test's own process.
func beginFanTest(t *testing.T) {
	if dir := os.Getenv(fanDirVariable); dir != "" {
		os.Exit(exitCode(os.Stderr, "fans", serveFans(dir)))
	}
	fulltest.Slow(t, "fills the memory of real processes")
	if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("the race detector takes several times the memory that Go's runtime counts")
	}
}

func newFanServer(t *testing.T) *fanServer {
	s := &fanServer{limitedServer: limitedServer{t: t, dir: t.TempDir()}}
	t.Cleanup(func() {
		if s.Server != nil {
			s.Kill()
		}
		if s.client.CloseIdleConnections(); t.Failed() {
			t.Logf("log of the server:\n%s", &s.log)
		}
	})
	return s
}

// restartWith kills the child, if there is one, and starts another with a limit.
func (s *fanServer) restartWith(mebibytes int, environment ...string) {
	s.t.Helper()
	if s.Server != nil {
		s.Kill()
	}
	test, _, _ := strings.Cut(s.t.Name(), "/")
	var err error
	s.Server, err = child.Start(child.Config{
		Line: s.noteFatal, Log: &s.log, Environment: append(environment, fanDirVariable+"="+s.dir, "GOMAXPROCS=2", "GOMEMLIMIT=", "GOGC="),
		Command: []string{"sh", "-c", fmt.Sprintf(`ulimit -d %d && exec "$0" "$1"`, mebibytes<<10), os.Args[0], "-test.run=^" + test + "$"},
	})
	if err == nil {
		err = s.Wait(s.t.Context())
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

// until repeats a request until its answer is accepted. The process has to live meanwhile, and to make progress:
// on a busy machine, the children of a wide run take many minutes to end.
func (s *fanServer) until(want, method, path, body string, accept func(status int, text string) bool) {
	s.t.Helper()
	for changed, last := time.Now(), ""; ; time.Sleep(time.Second) {
		status, text := s.ask(method, path, body)
		if status == http.StatusOK && text != last {
			changed, last = time.Now(), text
		}
		switch {
		case accept(status, text):
			return
		case !s.Running():
			s.t.Fatalf("want %s, but the process has ended: %v", want, s.Err())
		case time.Since(changed) > 5*time.Minute:
			s.t.Fatalf("%s %s: got %d %.500s, want %s", method, path, status, text, want)
		}
	}
}

// post repeats a request until it succeeds, and returns the body of the response.
func (s *fanServer) post(path, body string) (answer string) {
	s.t.Helper()
	s.until("success", http.MethodPost, path, body, func(status int, text string) bool {
		answer = text
		return status/100 == 2
	})
	return answer
}

func (s *fanServer) start(id, part string, count int) {
	s.t.Helper()
	s.post("/v1/workflows/fan/"+id, fmt.Sprintf(`{"Part":%q,"Count":%d}`, part, count))
}

// await waits until a run is parked or has ended, and fails unless it is as wanted.
func (s *fanServer) await(id, want string) (w answer.Workflow) {
	s.t.Helper()
	s.until(want, http.MethodGet, "/v1/workflows/fan/"+id, "", func(status int, text string) bool {
		w = answer.Workflow{}
		return status == http.StatusOK && json.Unmarshal([]byte(text), &w) == nil && (!w.EndedAt.IsZero() || want == "parked" && w.Parked != nil)
	})
	if w.Parked == nil && w.Status != want {
		s.t.Fatalf("run %s: got %s with error %+v, want %s", id, w.Status, w.Error, want)
	}
	s.note(id + " is " + want)
	return w
}

// awaitParked waits until the run "wide" is parked for its width, and checks that the server goes on with other work.
func (s *fanServer) awaitParked() {
	s.t.Helper()
	reason := s.await("wide", "parked").Parked.Reason
	s.t.Log(reason)
	if !strings.Contains(reason, " open steps and ") || !strings.Contains(reason, "scopes.md#wait-for-a-condition") {
		s.t.Fatalf("got the reason %q, want the numbers of steps and strands, and the recipe", reason)
	}

	s.served++
	if got := s.post("/v1/entities/tally/other/add", "1"); got != fmt.Sprint(s.served) {
		s.t.Errorf("another entity: got %s, want %d", got, s.served)
	}
	narrow := fmt.Sprint("narrow-", s.served)
	s.start(narrow, "quick activities", 100)
	s.await(narrow, "completed")
}

// awaitNoChildren waits until all children have ended. Each would sleep for an hour without its cancellation.
func (s *fanServer) awaitNoChildren() {
	s.t.Helper()
	s.until("no open child", http.MethodGet, "/v1/workflows?name=leaf&is=active&limit=1", "", func(status int, text string) bool {
		return status == http.StatusOK && strings.Contains(text, `"workflows":[]`) && strings.Contains(text, `"cancelled"`)
	})
	s.note("the children have ended")
}

func TestWideRunIsParkedSurvivesAKillAndCanBeCancelled(t *testing.T) {
	beginFanTest(t)
	for _, c := range fulltest.Sample(t, 1, []struct {
		part      string
		mebibytes int
	}{
		{"activities", 512}, {"activities", 1024}, {"quick activities", 512}, {"large activities", 512}, {"activities of workers", 512},
		{"activities in many turns", 512}, {"strands", 512}, {"strands in many turns", 512}, {"strands in many turns", 1024},
		{"timers", 512}, {"calls", 512}, {"children", 512},
	}) {
		t.Run(fmt.Sprint(c.part, " in ", c.mebibytes), func(t *testing.T) {
			s := newFanServer(t)
			s.restartWith(c.mebibytes)
			count := 1_000_000
			if c.part == "large activities" { // twice the limit; the cancelled loop still makes and encodes each input
				count = 20_000
			}
			s.start("wide", c.part, count)
			s.awaitParked()
			s.restartWith(c.mebibytes)
			s.awaitParked()

			s.post("/v1/workflows/fan/wide/cancel", "")
			s.await("wide", "cancelled")
			for _, tally := range []string{"told", "undone"} {
				if got := s.post("/v1/entities/tally/"+tally+"/add", "0"); got != "1" {
					t.Errorf("tally %s: got %s, want 1", tally, got)
				}
			}
			if c.part == "children" {
				s.awaitNoChildren()
			}
		})
	}
}

// No cancellation refuses Send, so only a termination ends that loop.
func TestWideRunCanBeTerminated(t *testing.T) {
	beginFanTest(t)
	for _, part := range fulltest.Sample(t, 1, []string{"sent activities", "children"}) {
		t.Run(part, func(t *testing.T) {
			s := newFanServer(t)
			s.restartWith(512)
			s.start("wide", part, 1_000_000)
			s.awaitParked()
			s.post("/v1/workflows/fan/wide/terminate", "")
			s.await("wide", "terminated")
			s.restartWith(512)
			s.await("wide", "terminated")
			if part == "children" {
				s.awaitNoChildren()
			}
		})
	}
}

func TestWideRunContinuesWithMoreMemory(t *testing.T) {
	beginFanTest(t)
	const count = 120_000
	s := newFanServer(t)
	s.restartWith(512)
	s.start("wide", "activities", count)
	s.awaitParked()
	s.restartWith(2048, fanOpenVariable+"=1")
	if got := string(s.await("wide", "completed").Result); got != fmt.Sprint(count) {
		t.Errorf("got %s results, want %d", got, count)
	}
}
