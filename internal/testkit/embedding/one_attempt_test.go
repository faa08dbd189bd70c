//go:build integration

package embedding

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: an activity with one attempt does not run twice, and local code with one attempt does not do so in silence.
// Method: the first execution waits until its server or worker ends, and the next one returns.

var oneAttempt = holdfast.Retry{Attempts: 1}

const oneAttemptWarning = "with one attempt may be running again"

// stalling is an activity whose first executions wait for the end of their contexts.
type stalling struct {
	stalls int32
	begun  atomic.Int32
}

func (s *stalling) run(ctx context.Context, in string) (string, error) {
	if s.begun.Add(1) <= s.stalls {
		<-ctx.Done()
		return "", ctx.Err()
	}
	return in, nil
}

func (s *stalling) awaitBegun(t *testing.T, n int32) {
	t.Helper()
	livetest.Eventually(t, "the executions", func() bool { return s.begun.Load() >= n })
}

func impatiently(c *server.Config) { c.ShutdownTimeout = time.Second }

func TestStopOfAWorkerRepeatsNoActivityWithOneAttempt(t *testing.T) {
	for attempts, want := range map[int]string{1: "outcome_unknown", 2: "done"} {
		s := stalling{stalls: 1}
		app := appOf(callsWork, work.Handle(s.run, holdfast.Pool("p"), holdfast.Retry{Attempts: attempts}))
		r := newRig(t).start(app, onLoopback)
		ctx, stopWorker := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() {
			ended <- server.Work(ctx, server.WorkConfig{App: app, Pool: "p", Server: r.Addr(), ShutdownTimeout: time.Millisecond})
		}()
		must(job.Submit(r.c, "a", "done"))
		s.awaitBegun(t, 1)

		stopWorker()
		is(t, <-ended, nil)
		stopNext := r.startWorker(app)
		equal(t, codeOf(job.Result(r.c, "a")), want)
		stopNext()

		equal(t, int(s.begun.Load()), attempts)
	}
}

func TestNextNodeRepeatsNoActivityWithOneAttempt(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	s := stalling{stalls: 1}
	app := func() *holdfast.App { return appOf(callsWork, work.Handle(s.run, oneAttempt)) }
	inCluster := inNewCluster(t)
	first := newRig(t).prepare(app(), inCluster, impatiently)
	stop := livetest.Serve(t, first.Server)
	must(job.Submit(first.c, "a", ""))
	s.awaitBegun(t, 1)
	second := newRig(t).start(app(), inCluster)

	// The stop waits for such an attempt until its timeout, and may then report it as unfinished.
	t.Log("the stop:", stop())

	is(t, errorOf(job.Result(second.c, "a")), holdfast.ErrOutcomeUnknown)
	equal(t, s.begun.Load(), 1)
}

// mortalVariable makes a process a server or worker of mortalApp. If it is "stall", the work of that app does not end.
const mortalVariable = "EMBEDDING_TEST_MORTAL"

// mortalApp has a workflow whose input says how it does its work.
func mortalApp() *holdfast.App {
	effect := func(context.Context) (string, error) {
		fmt.Println("the work has begun")
		if os.Getenv(mortalVariable) == "stall" {
			time.Sleep(time.Hour)
		}
		return "done", nil
	}

	return appOf(reserving(), placing(inBuilders)[:2], work.Handle(func(ctx context.Context, _ string) (string, error) { return effect(ctx) }, oneAttempt),
		job.Handle(func(ctx flow, way string) (string, error) {
			must(next.Receive(ctx).Await(ctx))
			switch way {
			case "local":
				return work.Call(ctx, "", holdfast.Local())
			case "step":
				return holdfast.Step(ctx, "work", effect, oneAttempt)
			case "plain step":
				return holdfast.Step(ctx, "work", effect)
			}
			return work.Call(ctx, "")
		}))
}

// mortal is a process of mortalApp.
type mortal struct {
	process *os.Process
	running context.Context
	kill    func()
	output  livetest.Buffer
}

func startMortal(t *testing.T, variable string, arguments ...string) *mortal {
	m := new(mortal)
	command := exec.CommandContext(t.Context(), must(os.Executable()), arguments...)
	command.Env = append(os.Environ(), mortalVariable+"="+variable)
	command.Stdout = &m.output
	command.Stderr = &m.output

	running, kill, err := livetest.Spawn(command)
	m.kill = must(kill, err)
	m.running = running
	m.process = command.Process
	t.Cleanup(kill)
	return m
}

func (m *mortal) await(t *testing.T, text string) {
	t.Helper()
	if !livetest.Wait(func() bool { return strings.Contains(m.output.String(), text) }) {
		t.Fatalf("got %s\nwant %s", m.output.String(), text)
	}
}

func TestKillRepeatsOnlyLocalWorkWithOneAttempt(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	for way, warnings := range map[string]int{"activity": 0, "local": 1, "step": 1, "plain step": 0} {
		t.Run(way, func(t *testing.T) {
			address := livetest.FreeAddress(t)
			serve := []string{"serve", "--listen", address, "--data", t.TempDir()}
			c := holdfast.Dial("http://" + address).With(t.Context())
			first := startMortal(t, "stall", serve...)
			first.await(t, "serving")
			must(job.Submit(c, "a", way))
			is(t, next.Submit(c, "a", ""), nil)
			first.await(t, "the work has begun")

			first.kill()
			second := startMortal(t, "return", serve...)
			if way == "activity" {
				is(t, errorOf(job.Result(c, "a")), holdfast.ErrOutcomeUnknown)
				lacks(t, second.output.String(), "the work has begun")
				return
			}
			second.await(t, "the work has begun") // The warning precedes this line.

			equal(t, codeOf(job.Result(c, "a")), "done")
			lacks(t, first.output.String(), oneAttemptWarning)
			equal(t, strings.Count(second.output.String(), oneAttemptWarning), warnings)
		})
	}
}
