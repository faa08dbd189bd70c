//go:build integration

package world_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: each option of an activity gives the same result in a world as on a server. Method: one table of small programs
// runs in both, in virtual time. Concurrency has no row, because it limits nothing in a world.

var (
	parityFlow     = holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("flow")
	parityNap      = holdfast.NewWorkflow[time.Duration, holdfast.Void]("nap")
	parityActivity = holdfast.NewActivity[holdfast.Void, holdfast.Void]("work")
)

// parityCase is an activity that makes calls of half a second, until one fails.
type parityCase struct {
	options []holdfast.ActivityOption
	key     string // its WorkerKey in a pool
	isLocal bool
	calls   int
	beats   int               // the number of calls that follow a heartbeat
	result  func(error) error // nil: it returns the error of its last call
	want    string
}

func parityCases() map[string]parityCase {
	type options = []holdfast.ActivityOption
	twice := holdfast.Retry{First: time.Millisecond, Attempts: 2}
	silence := holdfast.HeartbeatTimeout(3 * time.Second)
	timeout := holdfast.Timeout(4 * time.Second)
	returns := func(err error) func(error) error { return func(error) error { return err } }
	fails := returns(errors.New("jammed"))
	return map[string]parityCase{
		"no option":              {calls: 10, want: "done after 5s in attempt 1"},
		"Retry":                  {options: options{twice}, calls: 2, result: fails, want: "failed after 2s in attempt 2"},
		"Timeout is met":         {options: options{timeout}, calls: 6, want: "done after 3s in attempt 1"},
		"Timeout passes":         {options: options{timeout, twice}, calls: 10, want: "deadline_exceeded after 8s in attempt 2"},
		"late success":           {options: options{timeout, twice}, calls: 10, result: returns(nil), want: "done after 4s in attempt 1"},
		"late failure":           {options: options{timeout, twice}, calls: 10, result: fails, want: "deadline_exceeded after 8s in attempt 2"},
		"late final failure":     {options: options{timeout, twice}, calls: 10, result: returns(holdfast.ErrConflict), want: "conflict after 4s in attempt 1"},
		"Within":                 {options: options{timeout, holdfast.Within(6 * time.Second), twice}, calls: 10, want: "deadline_exceeded after 6s in attempt 2"},
		"heartbeats":             {options: options{silence, twice}, calls: 10, beats: 10, want: "done after 5s in attempt 1"},
		"no heartbeat":           {options: options{silence, twice}, calls: 10, want: "deadline_exceeded after 6s in attempt 2"},
		"heartbeats stop":        {options: options{silence, twice}, calls: 20, beats: 5, want: "deadline_exceeded after 10s in attempt 2"},
		"heartbeats and Timeout": {options: options{silence, timeout, twice}, calls: 10, beats: 10, want: "deadline_exceeded after 8s in attempt 2"},
		"AtMostOnce fails":       {options: options{holdfast.AtMostOnce()}, result: fails, want: "failed after 0s in attempt 1"},
		"AtMostOnce times out":   {options: options{holdfast.AtMostOnce(), timeout}, calls: 10, want: "outcome_unknown after 4s in attempt 1"},
		"AtMostOnce beats":       {options: options{holdfast.AtMostOnce(), silence}, calls: 10, beats: 10, want: "done after 5s in attempt 1"},
		"Local":                  {options: options{holdfast.Local()}, isLocal: true, result: fails, want: "failed after 0s in attempt 1"},
		"WorkerKey":              {key: "k", calls: 2, want: "done after 1s in attempt 1"},
	}
}

func (p parityCase) perform(ctx context.Context) (err error) {
	for n := 0; n < p.calls && err == nil; n++ {
		if n < p.beats {
			_ = holdfast.Heartbeat(ctx, n) // the call fails, too
		}
		_, err = parityNap.Call(holdfast.ClientFrom(ctx), fmt.Sprint(holdfast.AttemptFrom(ctx).Number, "-", n), time.Second/2)
	}
	if p.result != nil {
		return p.result(err)
	}
	return err
}

// program returns the app of a case, and a client that describes the result of one run.
func (p parityCase) program(pools []string) (*holdfast.App, func(*holdfast.ClientContext, func() time.Time) string) {
	var attempts atomic.Int32
	var ofCall []holdfast.ActivityOption
	for _, pool := range pools {
		p.options = append(p.options, holdfast.Pool(pool))
		if p.key != "" {
			ofCall = append(ofCall, holdfast.WorkerKey(p.key))
		}
	}
	app := holdfast.NewApp("parity",
		parityNap.Handle(holdfast.NoResult((*holdfast.WorkflowContext).Sleep)),
		parityFlow.Handle(func(ctx *holdfast.WorkflowContext, in holdfast.Void) (holdfast.Void, error) {
			return parityActivity.Call(ctx, in, ofCall...)
		}),
		parityActivity.Handle(func(ctx context.Context, in holdfast.Void) (holdfast.Void, error) {
			attempts.Add(1)
			return in, p.perform(ctx)
		}, p.options...))
	return app, func(c *holdfast.ClientContext, now func() time.Time) string {
		attempts.Store(0)
		began := now()
		code := "done"
		if _, err := parityFlow.Call(c, "a", holdfast.None); err != nil {
			code, _, _ = strings.Cut(err.Error(), ":")
			if errors.Is(err, holdfast.ErrCancelled) {
				code = "cancelled"
			}
		}
		return fmt.Sprintf("%s after %v in attempt %d", code, now().Sub(began).Round(time.Second), attempts.Load())
	}
}

func (p parityCase) compare(t *testing.T, pools ...string) {
	const warmUp = time.Minute // workers connect, and log groups find their nodes
	app, result := p.program(pools)
	for name, option := range map[string]holdfasttest.Option{"a world": holdfasttest.InMemory(), "a simulated cluster": holdfasttest.Nodes(2)} {
		holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
			w.Sleep(c, warmUp)
			if got := result(c, w.Now); got != p.want {
				t.Errorf("%s: got %s, want %s", name, got, p.want)
			}
		}, option)
	}
	synctest.Test(t, func(t *testing.T) {
		data, err := memory.New(memory.Config{Identity: host.Identity{Partitions: 2}}).Open()
		if err != nil {
			t.Fatal(err)
		}
		s, err := server.New(server.Config{App: app, Host: data, Pools: pools, Listen: server.ListenOff,
			MemoryBytesMax: server.MemoryOff, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		livetest.Serve(t, s)
		time.Sleep(warmUp)
		if got := result(s.Client().With(t.Context()), time.Now); got != p.want {
			t.Errorf("a server: got %s, want %s", got, p.want)
		}
	})
}

func TestActivityHasTheSameResultInAWorldAsOnAServer(t *testing.T) {
	for name, p := range parityCases() {
		t.Run(name, func(t *testing.T) { p.compare(t) })
		if !p.isLocal {
			t.Run(name+" in a pool", func(t *testing.T) { p.compare(t, "pool") })
		}
	}
}
