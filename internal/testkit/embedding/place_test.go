//go:build integration

package embedding

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: an activity runs where its call says, or not at all. Method: real servers and workers, and an activity that
// returns the place in which it runs.

var (
	whereabouts = holdfast.NewActivity[string, string]("whereabouts")
	visit       = holdfast.NewWorkflow[string, string]("visit")   // runs the activity in the place of its input
	rollout     = holdfast.NewWorkflow[string, string]("rollout") // runs it anywhere, waits, and runs it there again
	approval    = holdfast.NewSignal[string](rollout, "approval")
	firstPlace  = holdfast.NewProgress[string](rollout)

	inBuilders = holdfast.Pool("builders")
)

func tellPool(ctx context.Context, _ string) (string, error) {
	return holdfast.AttemptFrom(ctx).Pool, nil
}

func placing(options ...holdfast.ActivityOption) holdfast.Parts {
	return holdfast.Parts{
		whereabouts.Handle(tellPool, options...),
		visit.Handle(func(ctx flow, place string) (string, error) { return whereabouts.Call(ctx, "", holdfast.Pool(place)) }),
		rollout.Handle(func(ctx flow, _ string) (string, error) {
			first, err := whereabouts.Call(ctx, "")
			if err != nil {
				return "", err
			}
			firstPlace.Set(ctx, first)
			must(approval.Receive(ctx).Await(ctx))
			second, err := whereabouts.Start(ctx, "", holdfast.Pool(first)).Await(ctx)
			return first + " " + second, err
		}),
	}
}

func placesApp() *holdfast.App { return appOf(placing(inBuilders)) }

func servingPools(names ...string) server.Option {
	return func(c *server.Config) { c.Pools = names }
}

// withShortLease shortens the wait of a new owner for the workers of the last one.
func withShortLease(c *server.Config) { c.WorkerLease = 5 * time.Second }

// workIn starts a worker of a place for some servers.
func workIn(t *testing.T, app *holdfast.App, place string, servers ...*rig) (stop func()) {
	var addresses []string
	for _, r := range servers {
		addresses = append(addresses, r.Addr())
	}
	config := server.WorkConfig{App: app, Pool: place, Server: strings.Join(addresses, ","), Logger: slog.New(slog.DiscardHandler)}

	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- server.Work(ctx, config) }()
	stop = sync.OnceFunc(func() {
		cancel()
		is(t, <-ended, nil)
	})
	t.Cleanup(stop)
	return stop
}

// awaitNoWorker waits until the step of a visit waits for a place.
func awaitNoWorker(t *testing.T, c *holdfast.ClientContext, id, place string) {
	t.Helper()
	livetest.Eventually(t, id+" waits for "+place, func() bool {
		s, err := visit.Status(c, id)
		return err == nil && len(s.Pending) == 1 && s.Pending[0].State == "no_worker" && s.Pending[0].Reason == place
	})
}

// checkRollouts lets 30 runs plan on three workers. It replaces those and a server before the approvals, and one
// worker comes back late. Replace returns the servers that remain.
func checkRollouts(t *testing.T, servers []*rig, replace func() []*rig) {
	const runs = 30
	names := []string{"builders/a", "builders/b", "builders/c"}
	var stops []func()
	for _, name := range names {
		stops = append(stops, workIn(t, placesApp(), name, servers...))
	}
	for _, r := range servers {
		r.awaitPools(`(?m)^builders +3 +48 `)
	}

	r, planned := servers[0], map[string]string{}
	for n := range runs {
		id := fmt.Sprint(n)
		must(rollout.Submit(r.c, id, ""))
		livetest.Eventually(t, "the plan of "+id, func() bool {
			progress, _ := firstPlace.Get(r.c, id) // the run may not have begun
			planned[id] = progress.Value
			return planned[id] != ""
		})
	}
	for _, stop := range stops {
		stop()
	}

	// The attempts of builders/a wait from before the change of servers until after it.
	late := 0
	for id, place := range planned {
		if place == "builders/a" {
			late++
			is(t, approval.Submit(r.c, id, ""), nil)
		}
	}
	r.awaitPools(fmt.Sprintf(`(?m)^builders/a +0 +0 +0 +%d$`, late))
	servers = replace()
	r = servers[0]

	wantSamePlace := func(places ...string) {
		for id, place := range planned {
			if slices.Contains(places, place) {
				equal(t, codeOf(rollout.Result(r.c, id)), place+" "+place)
			}
		}
	}
	workIn(t, placesApp(), "builders/c", servers...)
	workIn(t, placesApp(), "builders/b", servers...)
	r.awaitPools(`(?m)^builders +2 +32 `)
	for id, place := range planned {
		if place != "builders/a" {
			is(t, approval.Submit(r.c, id, ""), nil)
		}
	}
	wantSamePlace("builders/b", "builders/c")

	for _, r := range servers {
		r.awaitPools(fmt.Sprintf(`(?m)^builders/a +0 +0 +0 +%d$`, late))
	}
	workIn(t, placesApp(), "builders/a", servers...)
	wantSamePlace("builders/a")
}

func TestRunsReturnToTheirPlacesAfterADeployment(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	options := []server.Option{inDirectory(t.TempDir()), onLoopback, withShortLease}
	r := newRig(t).start(placesApp(), options...)
	checkRollouts(t, []*rig{r}, func() []*rig {
		r.stop()
		return []*rig{r.start(placesApp(), options...)}
	})
}

func TestRunsReturnToTheirPlacesInACluster(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	options := []server.Option{inNewCluster(t), onLoopback, withShortLease}
	nodes := []*rig{newRig(t).start(placesApp(), options...), newRig(t).start(placesApp(), options...)}
	checkRollouts(t, nodes, func() []*rig {
		nodes[0].stop()
		return []*rig{nodes[1], newRig(t).start(placesApp(), options...)}
	})
}

func TestRunsReturnToTheirPlacesOnReplicas(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	replicas := startReplicas(t, func(*rig) *holdfast.App { return placesApp() }, onLoopback, withShortLease)
	checkRollouts(t, replicas, func() []*rig {
		leader := slices.IndexFunc(replicas, func(r *rig) bool {
			ownID := slices.Index(replicas, r) + 1
			return strings.Contains(r.send("GET /metrics", ""), fmt.Sprintf("\nholdfast_replica_leader %d\n", ownID))
		})
		if leader < 0 {
			t.Fatal("no replica leads")
		}
		replicas[leader].stop()
		return slices.Delete(slices.Clone(replicas), leader, leader+1)
	})
}

func TestPlaceOutlastsAKillOfTheServer(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	address := livetest.FreeAddress(t)
	serve := []string{"serve", "--listen", address, "--data", t.TempDir(), "--worker-lease", "2s"}
	c := holdfast.Dial("http://" + address).With(t.Context())
	first := startMortal(t, "return", serve...)
	first.await(t, "serving")
	startMortal(t, "return", "work", "--server", address, "--pool", "builders/b")
	must(visit.Submit(c, "a", "builders/a"))
	awaitNoWorker(t, c, "a", "builders/a")
	equal(t, codeOf(visit.Call(c, "b", "builders/b")), "builders/b")

	first.kill()
	second := startMortal(t, "return", serve...)
	second.await(t, "serving")
	equal(t, codeOf(visit.Call(c, "again", "builders/b")), "builders/b")
	livetest.Eventually(t, "the end of the wait for reports", func() bool {
		output, _ := command(t, "pools --server "+address)
		return strings.Contains(output, "has an attempt that waits since")
	})
	awaitNoWorker(t, c, "a", "builders/a")

	startMortal(t, "return", "work", "--server", address, "--pool", "builders/a")
	equal(t, codeOf(visit.Result(c, "a")), "builders/a")
}

func TestPlaceOutlastsARepartitionAnImportAndAnExport(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	url := database.ForTest(t).URL()
	dir, repartitioned, exported := t.TempDir(), t.TempDir(), t.TempDir()
	r := newRig(t).start(placesApp(), inDirectory(dir))
	must(visit.Submit(r.c, "a", "builders/a"))
	awaitNoWorker(t, r.c, "a", "builders/a")
	r.stop()

	output, problems := command(t, fmt.Sprint("repartition --partitions 4 --data ", dir, " --to ", repartitioned))
	matches(t, output+problems, "placed anew")
	is(t, (&server.Transfer{Cluster: url, DataDir: repartitioned}).Run(t.Context(), nil, io.Discard, io.Discard), nil)
	is(t, (&server.Transfer{Export: true, Cluster: url, DataDir: exported}).Run(t.Context(), nil, io.Discard, io.Discard), nil)

	r.start(placesApp(), func(c *server.Config) { c.DataDir = exported })
	awaitNoWorker(t, r.c, "a", "builders/a")
}

func TestRetriesAndRestartsStayInTheirPlace(t *testing.T) {
	var mu sync.Mutex
	var seen []string
	failing := whereabouts.Handle(func(ctx context.Context, _ string) (string, error) {
		mu.Lock()
		defer mu.Unlock()
		seen = append(seen, holdfast.AttemptFrom(ctx).Pool)
		if len(seen) < 8 {
			return "", errors.New("not yet")
		}
		return strings.Join(seen, " "), nil
	}, inBuilders, holdfast.Retry{First: time.Millisecond, Attempts: 3})
	app := appOf(failing, placing()[1])
	r := newRig(t).start(app, onLoopback)
	workIn(t, app, "builders/a", r)
	workIn(t, app, "builders/b", r)
	workIn(t, app, "builders", r)
	r.awaitPools(`(?m)^builders +3 +48 `)

	is(t, errorOf(visit.Call(r.c, "a", "builders/b")), holdfast.ErrFailed)
	r.command("workflow restart visit a --from failed")
	is(t, errorOf(visit.Result(r.c, "a")), holdfast.ErrFailed)
	r.command("workflow restart visit a --force")

	equal(t, codeOf(visit.Result(r.c, "a")), strings.TrimSpace(strings.Repeat("builders/b ", 8)))
}

func TestOperatorsSeeAMisspeltPlace(t *testing.T) {
	r := newRig(t).start(placesApp(), onLoopback)
	workIn(t, placesApp(), "builders/a", r)
	equal(t, codeOf(visit.Call(r.c, "right", "builders/a")), "builders/a")
	must(visit.Submit(r.c, "wrong", "builders/typo"))
	awaitNoWorker(t, r.c, "wrong", "builders/typo")

	matches(t, r.command("pools"), `(?m)^builders +1 +16 +0 +1$`, `(?m)^builders/a +1 +16 +0 +0$`, `(?m)^builders/typo +0 +0 +0 +1$`,
		`(?m)^\S+ +builders/a +serving +16 `, "builders/typo has no worker for whereabouts: start one with APP work --pool builders/typo")
	matches(t, r.send("GET /v1/pools", ""), `"place":"builders/a"`, `"waiting_for_places":1`, `\{"name":"builders/typo","workers":0,.*"unserved":\["whereabouts"\]`)
	matches(t, r.command("overview"), `(?m)^builders/typo +1 +whereabouts$`)
	matches(t, r.command("workflow describe visit wrong"), "waits for a worker of pool builders/typo")
	matches(t, r.command("demand"), `(?m)^pool/builders +0 `)

	metrics := r.send("GET /metrics", "")
	matches(t, metrics, `holdfast_pool_demand\{pool="builders"\} 0\n`, `holdfast_pool_waiting_attempts\{pool="builders"\} 1\n`)
	lacks(t, metrics, "builders/")
}

func TestWithinEndsTheWaitForAPlace(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(appOf(placing(inBuilders, holdfast.Within(time.Hour))))
		err := errorOf(visit.Call(r.c, "a", "builders/a"))
		is(t, err, holdfast.ErrDeadline)
	})
}

func TestServerRunsAllPlacesOfItsOwnPool(t *testing.T) {
	r := newRig(t).start(placesApp(), servingPools("builders"), onLoopback)
	for n, name := range []string{"builders/a", "builders", "", "builders/" + strings.Repeat("x", 119)} {
		equal(t, codeOf(visit.Call(r.c, fmt.Sprint(n), name)), "builders")
	}

	err := server.Work(t.Context(), server.WorkConfig{App: placesApp(), Pool: "builders/a", Server: r.Addr(), Logger: slog.New(slog.DiscardHandler)})
	matches(t, fmt.Sprint(err), "start it without --pool builders$")
}

func TestEmptyPoolChoosesNothing(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(appOf(placing(), job.Handle(func(ctx flow, _ string) (string, error) {
			must(holdfast.Step(ctx, "inline", func(context.Context) (bool, error) { return true, nil }, holdfast.Pool("")))
			return whereabouts.Call(ctx, "", holdfast.Local(), holdfast.Pool(""))
		})))
		equal(t, codeOf(visit.Call(r.c, "a", "")), "")
		equal(t, codeOf(job.Call(r.c, "a", "")), "")
	})
}

func TestWrongPoolAtACallParksTheRunBeforeItsStep(t *testing.T) {
	queue := holdfast.NewQueue("tellers")
	inQueue := holdfast.Parts{queue.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}), work.InQueue(queue, nil)}
	began := false
	note := func(context.Context, string) (string, error) {
		began = true
		return "", nil
	}
	pooled, plain, inA := work.Handle(note, inBuilders), work.Handle(note), holdfast.Pool("builders/a")
	calls := func(options ...holdfast.ActivityOption) holdfast.Part {
		return job.Handle(func(ctx flow, in string) (string, error) { return work.Call(ctx, in, options...) })
	}
	inStep := job.Handle(func(ctx flow, in string) (string, error) {
		return holdfast.Step(ctx, "inline", func(ctx context.Context) (string, error) { return note(ctx, in) }, inA)
	})

	for want, parts := range map[string]holdfast.Parts{
		"called with Pool gpu, but runs in pool builders":   {pooled, calls(holdfast.Pool("gpu"))},
		"called with Pool gpu/a, but runs in pool builders": {pooled, calls(holdfast.Pool("gpu/a"), holdfast.Pool(""))},
		"called with Pool builders/a, but has no pool":      {plain, calls(inA)},
		"called with Pool builders, but has no pool":        {plain, calls(inBuilders, holdfast.Local())},
		"called with Local, but runs in pool builders":      {pooled, calls(inA, holdfast.Local())},
		"a Step runs in the turn, not in pool builders/a":   {inStep},
		"the place builders/a and a WorkerKey":              {pooled, calls(inA, holdfast.WorkerKey("k"))},
		"the place builders/a and InQueue":                  {pooled, inQueue, calls(inA)},
		`its Pool is "builders/"; write POOL or POOL/PLACE`: {pooled, calls(holdfast.Pool("builders/"))},
		`its Pool is "builders/a/b"`:                        {pooled, calls(holdfast.Pool("builders/a/b"))},
		"at most 128 bytes":                                 {pooled, calls(holdfast.Pool("builders/" + strings.Repeat("x", 120)))},
	} {
		inBubble(t, func(t *testing.T, r *rig) {
			r.start(appOf(parts, whereabouts.Handle(tellPool, inBuilders)), servingPools("builders")).submitEach("a")
			status := must(job.Status(r.c, "a"))
			matches(t, status.Parked, want)
			equal(t, len(status.Pending), 0)
		})
	}
	equal(t, began, false)
}

func TestOnCreateNamesAPlaceAsAWorkflowDoes(t *testing.T) {
	homes := holdfast.NewEntity[string]("home")
	enter := holdfast.NewUpdate[string, string](homes, "enter")
	app := appOf(whereabouts.Handle(tellPool, inBuilders),
		homes.Options(holdfast.EntityOptions[string]{OnCreate: func(ctx *holdfast.InitContext) (string, error) {
			return whereabouts.Call(ctx, "", holdfast.Pool("builders/"+ctx.Key()))
		}}),
		enter.Handle(func(ctx *holdfast.UpdateContext[string], _ string) (string, error) { return ctx.State, nil }))
	r := newRig(t).start(app, onLoopback)
	workIn(t, app, "builders/a", r)
	workIn(t, app, "builders/b", r)
	r.awaitPools(`(?m)^builders +2 +32 `)

	equal(t, codeOf(enter.Call(r.c, "b", "")), "builders/b")
	equal(t, codeOf(enter.Call(r.c, "a", "")), "builders/a")
}

func TestBadPlacesAreRefusedAtTheStart(t *testing.T) {
	matches(t, fmt.Sprint(appOf(placing(holdfast.Pool("builders/a"))).Validate()), "only a call can name; give Handle the pool builders")
	matches(t, fmt.Sprint(appOf(placing(holdfast.Pool(""))).Validate()), `Pool is ""`)
	matches(t, fmt.Sprint(errorOf(server.New(server.Config{App: placesApp(), Pools: []string{"builders/a"}}))), "a server runs a whole pool")
	for name, want := range map[string]string{
		"builders/": "a place consists of", "builders/a/b": "a place consists of", "builders/" + strings.Repeat("x", 120): "at most 128 bytes",
		"builder/a": "the application has the pools builders",
	} {
		matches(t, fmt.Sprint((&server.WorkConfig{App: placesApp(), Pool: name}).Validate()), want)
	}
}

// twoCalls calls the activity with a Pool before a signal, and with another one after it.
func twoCalls(first, second string) *holdfast.App {
	return appOf(whereabouts.Handle(tellPool, inBuilders), job.Handle(func(ctx flow, _ string) (string, error) {
		must(whereabouts.Call(ctx, "", holdfast.Pool(first)))
		must(next.Receive(ctx).Await(ctx))
		return whereabouts.Call(ctx, "", holdfast.Pool(second))
	}))
}

func TestReplayIgnoresThePoolOfARecordedStep(t *testing.T) {
	for _, changed := range []string{"gpu", "builders/b", "builders/", ""} {
		inBubble(t, func(t *testing.T, r *rig) {
			r.start(twoCalls("builders/a", ""), servingPools("builders")).submitEach("a")
			r.stop()

			r.start(twoCalls(changed, "builders"), servingPools("builders"))
			is(t, next.Submit(r.c, "a", ""), nil)
			equal(t, codeOf(job.Result(r.c, "a")), "builders")
		})
	}
}

func TestCheckWarnsOfARecordedCallWithAnotherPool(t *testing.T) {
	dir := t.TempDir()
	r := newRig(t).start(twoCalls("builders", ""), inDirectory(dir), servingPools("builders"))
	must(job.Submit(r.c, "a", ""))
	livetest.Eventually(t, "the run waits for its signal", func() bool {
		pending := must(job.Status(r.c, "a")).Pending
		return len(pending) == 1 && pending[0].Kind == "signal"
	})
	r.stop()

	var output strings.Builder
	code := server.CheckWorkflows(t.Context(), twoCalls("gpu", ""), []string{"--data", dir}, &output, &output)

	equal(t, code, 0)
	matches(t, output.String(), "warning: job/a.*called with Pool gpu, but runs in pool builders")
}

func TestActivityThatRunsAtMostOnceKeepsItsPlace(t *testing.T) {
	for name, option := range map[string]holdfast.ActivityOption{"AtMostOnce": holdfast.AtMostOnce(), "one attempt": oneAttempt} {
		t.Run(name, func(t *testing.T) {
			app := appOf(placing(inBuilders, option))
			r := newRig(t).start(app, onLoopback)
			workIn(t, app, "builders/b", r)
			r.awaitPools(`(?m)^builders +1 +16 `)
			must(visit.Submit(r.c, "a", "builders/a"))
			awaitNoWorker(t, r.c, "a", "builders/a")

			workIn(t, app, "builders/a", r)

			equal(t, codeOf(visit.Result(r.c, "a")), "builders/a")
		})
	}
}

func TestRecordedStepKeepsItsPlace(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(twoCalls("builders/a", "")).submitEach("a")
		r.stop()

		r.start(twoCalls("builders/b", ""))
		is(t, next.Submit(r.c, "a", ""), nil)
		time.Sleep(time.Minute)
		equal(t, must(job.Status(r.c, "a")).Pending[0].Reason, "builders/a")
	})
}

func TestActivityThatLeavesThePoolOfItsPlaceParksTheRun(t *testing.T) {
	for name, c := range map[string]struct {
		options []holdfast.ActivityOption
		served  []string
	}{
		"no pool":                    {},
		"another pool":               {options: []holdfast.ActivityOption{holdfast.Pool("gpu")}},
		"another pool in the server": {[]holdfast.ActivityOption{holdfast.Pool("gpu")}, []string{"gpu"}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				r.start(placesApp())
				must(visit.Submit(r.c, "a", "builders/a"))
				synctest.Wait()
				r.stop()

				r.start(appOf(placing(c.options...)), servingPools(c.served...))
				time.Sleep(time.Minute)
				matches(t, must(visit.Status(r.c, "a")).Parked, "has to run in the place builders/a, but has left that pool")
				r.stop()

				r.start(placesApp(), servingPools("builders"))
				equal(t, codeOf(visit.Result(r.c, "a")), "builders")
			})
		})
	}
}
