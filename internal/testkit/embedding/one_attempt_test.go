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

// Goal: an activity with one attempt does not run twice in silence, and no other activity gets that warning. Method: the
// first execution waits until its server or worker ends, and the next one returns.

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

func TestRestartWarnsOnceOfAnActivityWithOneAttempt(t *testing.T) {
	line := holdfast.NewQueue("line")
	sendsWork := job.Handle(func(ctx flow, in string) (string, error) {
		work.Send(ctx, in)
		return in, nil
	})
	type options = []holdfast.ActivityOption

	for name, c := range map[string]struct {
		bound      options
		parts      []holdfast.Part
		executions int32
		warnings   int
	}{
		"at the binding": {options{oneAttempt}, []holdfast.Part{callsWork}, 4, 1},
		"at the call":    {nil, []holdfast.Part{callsWorkWith(oneAttempt)}, 4, 1},
		"sent":           {options{oneAttempt}, []holdfast.Part{sendsWork}, 4, 1},
		"in a queue": {options{oneAttempt}, []holdfast.Part{callsWork, line.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 2}}),
			work.InQueue(line, func(string) holdfast.Ticket { return holdfast.Ticket{} })}, 4, 1},

		"the default":      {nil, []holdfast.Part{callsWork}, 4, 0},
		"more at the call": {options{oneAttempt}, []holdfast.Part{callsWorkWith(holdfast.Retry{Attempts: 2})}, 4, 0},
		"at most once":     {options{holdfast.AtMostOnce()}, []holdfast.Part{callsWork}, 2, 0},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				s := stalling{stalls: 2}
				app := func() *holdfast.App { return appOf(holdfast.Parts(c.parts), work.Handle(s.run, c.bound...)) }
				r.start(app(), impatiently).submitEach("a", "b")
				s.awaitBegun(t, 2)
				r.stop()
				lacks(t, r.log.String(), oneAttemptWarning)

				r.start(app())
				time.Sleep(time.Minute)

				equal(t, s.begun.Load(), c.executions)
				equal(t, strings.Count(r.log.String(), oneAttemptWarning), c.warnings)
				if c.warnings > 0 {
					matches(t, r.log.String(), oneAttemptWarning+".*replace its Retry by AtMostOnce.* activity=work ")
				}
			})
		})
	}
}

func TestOneAttemptThatHasEndedGetsNoWarning(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		app := func() *holdfast.App { return appOf(callsWork, work.Handle(new(stalling).run, oneAttempt)) }
		must(job.Call(r.start(app()).c, "before", ""))
		r.stop()
		must(job.Call(r.start(app()).c, "after", ""))

		lacks(t, r.log.String(), oneAttemptWarning)
	})
}

func TestStopOfAWorkerWarnsOfAnActivityWithOneAttempt(t *testing.T) {
	for attempts, warnings := range map[int]int{1: 1, 2: 0} {
		s := stalling{stalls: 1}
		app := appOf(callsWork, work.Handle(s.run, holdfast.Pool("p"), holdfast.Retry{Attempts: attempts}))
		r := newRig(t).start(app, onLoopback)
		ctx, stopWorker := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() {
			ended <- server.Work(ctx, server.WorkConfig{App: app, Pool: "p", Server: r.Addr(), ShutdownTimeout: time.Millisecond})
		}()
		must(job.Submit(r.c, "a", ""))
		s.awaitBegun(t, 1)

		stopWorker()
		is(t, <-ended, nil)
		stopNext := r.startWorker(app)
		must(job.Result(r.c, "a"))
		stopNext()

		equal(t, s.begun.Load(), 2)
		equal(t, strings.Count(r.log.String(), oneAttemptWarning), warnings)
	}
}

func TestNextReplicaWarnsOfAnActivityWithOneAttempt(t *testing.T) {
	fulltest.Drill(t)
	s := stalling{stalls: 1}
	ranOn := make(chan *rig, 16)
	replicas := startReplicas(t, func(r *rig) *holdfast.App {
		return appOf(callsWork, work.Handle(func(ctx context.Context, in string) (string, error) {
			ranOn <- r
			return s.run(ctx, in)
		}, oneAttempt))
	})
	must(job.Submit(replicas[0].c, "a", ""))

	(<-ranOn).stop()

	matches(t, (<-ranOn).log.String(), oneAttemptWarning+".* activity=work ")
}

func TestNextNodeWarnsOfAnActivityWithOneAttempt(t *testing.T) {
	fulltest.Drill(t)
	s := stalling{stalls: 1}
	app := func() *holdfast.App { return appOf(callsWork, work.Handle(s.run, oneAttempt)) }
	inCluster := inNewCluster(t)
	first := newRig(t).start(app(), inCluster)
	must(job.Submit(first.c, "a", ""))
	s.awaitBegun(t, 1)
	second := newRig(t).start(app(), inCluster)

	first.stop()
	must(job.Result(second.c, "a"))

	equal(t, strings.Count(second.log.String(), oneAttemptWarning), 1)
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

	return appOf(reserving(), work.Handle(func(ctx context.Context, _ string) (string, error) { return effect(ctx) }, oneAttempt),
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

func TestKillWarnsOfWorkWithOneAttempt(t *testing.T) {
	fulltest.Drill(t)
	for way, warnings := range map[string]int{"activity": 1, "local": 1, "step": 1, "plain step": 0} {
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
			second.await(t, "the work has begun") // The warning precedes this line.

			equal(t, codeOf(job.Result(c, "a")), "done")
			lacks(t, first.output.String(), oneAttemptWarning)
			equal(t, strings.Count(second.output.String(), oneAttemptWarning), warnings)
		})
	}
}
