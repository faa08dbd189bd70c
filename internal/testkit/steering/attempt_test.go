//go:build integration

package steering

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: an attempt knows its activity and its run, and whether its step was given up. Method: an activity waits for the end
// of its context, and tells a witness what CancelRequested says then.

func checkAttempts(t *testing.T, c *holdfast.ClientContext) {
	t.Helper()
	want := []string{
		"tell of introduce/a on a worker: false", "tell of introduce/a on a worker: false",
		"tell-pooled of introduce/a on a worker: true", "label of introduce/a on a worker: false",
	}
	if got, err := introduce.Call(c, "a", holdfast.None); !slices.Equal(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

// ending is a way in which the context of an attempt ends.
type ending struct {
	id   string
	how  holding
	act  func(c *holdfast.ClientContext, id string) error // nil: time ends it
	want string
}

// endings returns each way, in the server and on a worker.
func endings() (all []ending) {
	sendLeave := func(c *holdfast.ClientContext, id string) error { return leave.Submit(c, id, holdfast.None) }
	for _, e := range []ending{
		{"cancelled", holding{}, hold.Cancel, "true"},
		{"terminated", holding{}, hold.Terminate, "true"},
		{"ended", holding{Leaves: true}, sendLeave, "true"},
		{"scope", holding{Scope: true}, nil, "true"},
		{"silent", holding{Heartbeat: time.Second}, nil, "false"},
		{"late", holding{Timeout: time.Second}, nil, "false"},
	} {
		pooled := e
		pooled.id += "-pooled"
		pooled.how.Pooled = true
		all = append(all, e, pooled)
	}
	return all
}

// endAttempts ends an attempt in each way, and compares what it has seen. Await waits for a condition.
func endAttempts(t *testing.T, c *holdfast.ClientContext, w *witness, await func(what string, holds func() bool)) {
	t.Helper()
	for _, e := range endings() {
		_, err := hold.Submit(c, e.id, e.how)
		must(t, err)
		await(e.id+" has begun", func() bool { return w.of(e.id) != "" })
		if e.act != nil {
			must(t, e.act(c, e.id))
		}
	}

	for _, e := range endings() {
		await(e.id+" has returned", func() bool { return w.of(e.id) != "running" })
		if got := w.of(e.id); got != e.want {
			t.Errorf("%s: CancelRequested is %s, want %s", e.id, got, e.want)
		}
	}
}

func checkCancellations(t *testing.T, c *holdfast.ClientContext, w *witness) {
	t.Helper()
	endAttempts(t, c, w, func(what string, holds func() bool) { livetest.Eventually(t, what, holds) })
}

func TestSimulatorTellsACancellationFromATimeout(t *testing.T) {
	t.Parallel()
	w := newWitness()
	w.wait = func(ctx context.Context) {
		_, _ = syncJob.Call(holdfast.ClientFrom(ctx), "endless", job{}) // only a request can wait in virtual time
	}
	holdfasttest.Once(t, w.app(), func(simulated *holdfasttest.World, c *holdfast.ClientContext) {
		endAttempts(t, c, w, func(what string, holds func() bool) {
			for end := simulated.Now().Add(time.Minute); !holds(); simulated.Sleep(c, 100*time.Millisecond) {
				if simulated.Now().After(end) {
					t.Fatalf("timeout: want that %s", what)
				}
			}
		})
	})
}

func TestShutdownIsNoCancellation(t *testing.T) {
	t.Parallel()
	w := newWitness()
	n := serve(t, w.app(), server.Config{ShutdownTimeout: 2 * time.Second})
	stopWorker := work(t, w.app(), n.Addr())
	c := n.Client().With(bounded(t))
	for id, pooled := range map[string]bool{"server": false, "worker": true} {
		_, err := hold.Submit(c, id, holding{Pooled: pooled})
		must(t, err)
		livetest.Eventually(t, id+" has begun", func() bool { return w.of(id) != "" })
	}

	stopWorker()
	_ = n.running.Stop() // it reports the unfinished attempt

	for _, id := range []string{"server", "worker"} {
		livetest.Eventually(t, id+" has returned", func() bool { return w.of(id) != "running" })
		if got := w.of(id); got != "false" {
			t.Errorf("after the shutdown of the %s: CancelRequested is %s, want false", id, got)
		}
	}
}

func TestCancellationKeepsTheErrorAndTheCauseOfTheContext(t *testing.T) {
	t.Parallel()
	w := newWitness()
	ended := make(chan [2]error, 1)
	w.wait = func(ctx context.Context) {
		<-ctx.Done()
		ended <- [2]error{ctx.Err(), context.Cause(ctx)}
	}
	c := serve(t, w.app(), server.Config{}).Client().With(bounded(t))
	_, err := hold.Submit(c, "a", holding{})
	must(t, err)
	livetest.Eventually(t, "the attempt has begun", func() bool { return w.of("a") != "" })

	must(t, hold.Cancel(c, "a"))

	if got := <-ended; got != [2]error{context.Canceled, context.Canceled} {
		t.Errorf("got the error and the cause %v, want context.Canceled itself", got)
	}
}

func TestCancelRequestedIsFalseInAStepAndOutsideOfAnAttempt(t *testing.T) {
	t.Parallel()
	timed := holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("timed")
	requested := make(chan bool, 1)
	app := holdfast.NewApp("steps", timed.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (holdfast.Void, error) {
		scope, stop := ctx.WithTimeout(3 * time.Second)
		defer stop()
		return holdfast.Step(scope, "wait", func(ctx context.Context) (holdfast.Void, error) {
			<-ctx.Done()
			requested <- holdfast.CancelRequested(ctx)
			return holdfast.None, ctx.Err()
		})
	}))
	_, err := timed.Submit(serve(t, app, server.Config{}).Client().With(bounded(t)), "a", holdfast.None)
	must(t, err)
	plain, cancel := context.WithCancel(t.Context())
	cancel()

	if inStep, outside := <-requested, holdfast.CancelRequested(plain); inStep || outside {
		t.Errorf("got %v in a step and %v outside, want false", inStep, outside)
	}
}

func TestActivityOfAnEntityIsStartedByThatEntity(t *testing.T) {
	t.Parallel()
	boxes := holdfast.NewEntity[int]("box")
	poke := holdfast.NewUpdate[holdfast.Void, holdfast.Void](boxes, "poke")
	seen := make(chan string, 1)
	app := holdfast.NewApp("boxes",
		poke.Handle(func(ctx *holdfast.UpdateContext[int], _ holdfast.Void) (holdfast.Void, error) {
			tell.Send(ctx, holdfast.None)
			return holdfast.None, nil
		}),
		tell.Handle(func(ctx context.Context, _ holdfast.Void) (string, error) {
			text, err := describeAttempt(ctx, holdfast.None)
			seen <- text
			return text, err
		}))

	_, err := poke.Call(serve(t, app, server.Config{}).Client().With(bounded(t)), "a", holdfast.None)
	must(t, err)

	if got, want := <-seen, "tell of box/a on a worker: false"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A run may record an Attempt as a result, and pass it to a later step, whose hash must be the same in every release.
func TestAttemptKeepsTheJSONOfEarlierReleases(t *testing.T) {
	const want = `{"ID":"a","Number":1,"Execution":"e","Worker":""}`
	a := holdfast.Attempt{ID: "a", Number: 1, Execution: "e", Activity: "tell", StartedBy: holdfast.Ref{Kind: "box", Key: "b"}}

	got, err := shape.Encode(nil, &a)

	if string(got) != want {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}

func TestResultMayEmbedAnAttemptBesideFieldsOfTheSameNames(t *testing.T) {
	type audit struct {
		holdfast.Attempt
		Activity, StartedBy string
	}
	note := holdfast.NewActivity[holdfast.Void, audit]("note")
	audited := holdfast.NewWorkflow[holdfast.Void, audit]("audited")
	app := holdfast.NewApp("audits",
		note.Handle(func(ctx context.Context, _ holdfast.Void) (audit, error) {
			return audit{Attempt: holdfast.AttemptFrom(ctx), Activity: "login", StartedBy: "ada"}, nil
		}),
		audited.Handle(func(ctx *holdfast.WorkflowContext, none holdfast.Void) (audit, error) { return note.Call(ctx, none) }))

	holdfasttest.Once(t, app, func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		got, err := audited.Call(c, "a", holdfast.None)
		if err != nil || got.Number != 1 || got.Activity != "login" || got.StartedBy != "ada" {
			t.Errorf("got %+v, %v, want the first attempt with login and ada", got, err)
		}
	})
}
