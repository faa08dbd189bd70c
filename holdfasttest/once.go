package holdfasttest

import (
	"context"
	"math"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/workflow/attempt"
)

// Once runs a unit test: [Run] with one world, one client and no faults, in the same virtual time. The test executes
// once, even if it fails, so the mock of an activity may count its calls. It may use the methods of t, and may leave runs open.
//
// Once replays each run as a restarted server would: when the run or its pass ends, or else at the end of the test. The test
// fails if the workflow's function then asks for other steps or inputs, as it does after reading the clock. The replay calls
// no activity, Step or UnlessReplaying, and leaves out the workflows of [Fakes] and [Remotes].
//
// The logs of the app go to t.Log, and a failure prints the steps of the runs with their results. Once refuses the
// options for faults, seeds and upgrades. See docs/guide/manual/testing.md.
func Once(t testing.TB, app *holdfast.App, test func(w *World, c *holdfast.ClientContext), opts ...Option) {
	t.Helper()
	if needsManyWorlds(opts) {
		t.Fatal("Once has one world without faults: use Run for faults, Seeds, Upgrades, CrashEverywhere and golden traces")
	}

	notes := newDiary(t)
	r := newRunner(t, app, func(w *World) {
		w.Do(func(c *holdfast.ClientContext) {
			c.Context = program.WithLogger(c.Context, notes.logger)
			test(w, c)
		})
	}, opts)
	r.diary = notes
	t.Cleanup(func() { // so that it also follows the checks after Once
		if steps := notes.String(); t.Failed() && steps != "" {
			t.Log("the steps of the runs:\n" + steps)
		}
	})

	r.replays = newReplays(t)
	defer r.replays.report() // also after t.Fatal in the test

	config := r.config(1)
	config.Ending = r.replays.replayOpen
	config.CacheBytes = math.MaxInt
	config.EndsWithClients = true
	if result := r.run(config); result.Violation != "" {
		t.Fatal(result.Violation)
	}
}

// needsManyWorlds reports whether options ask for more than one execution, or for faults.
func needsManyWorlds(opts []Option) bool {
	var o options
	for _, set := range opts {
		set(&o)
	}
	return o.seeds != 0 || o.everywhere || o.golden != "" || slices.Max(o.rates[:]) > 0
}

// ActivityContext returns a context with which a test calls the function of an activity directly. holdfast.AttemptFrom,
// Heartbeat and LogFrom work with it. So does ClientFrom, if the parent is a client of [Once] or [Run].
//
// If the parent is itself a result of ActivityContext, the context is that of the next attempt, with the same ID and the
// last heartbeat.
func ActivityContext(parent context.Context) context.Context {
	if own, ok := parent.Value(clientKey{}).(simulatedClient); ok {
		parent = client.NewContext(parent, own.Conn())
	}
	return attempt.Direct(parent)
}
