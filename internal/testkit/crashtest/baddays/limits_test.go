//go:build integration

package baddays_test

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ballasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

var killFor = flag.Duration("kill-for", 0, "least `time` for which the drills of limits and of power cuts go on")

const (
	witnessVariable = "HOLDFAST_TEST_WITNESS" // names the witness's file, and makes the process a node or a worker
	jobTimeout      = time.Hour               // tells a function when its attempt began
	workerLease     = 2 * time.Second

	shortJob = 100 * time.Millisecond
	runJob   = 200 * time.Millisecond
	longJob  = 4 * time.Second // outlasts 1.5 leases, so a new owner has to adopt it

	// The key a has a higher priority, and so reaches its own limits. With the others it reaches the total ones.
	keys                    = "abc"
	clientsOfKey            = 4
	runningMax, runningKey  = 5, 2
	startsMax, startsKeyMax = 20, 8
	window                  = 2 * time.Second // outlasts a restart
)

// job is the input of a run, and of its one activity.
type job struct {
	Queue, Key, Run string
	OnWorker        bool
	Hold            time.Duration
	Until           time.Time // it also holds its permit until then; an attempt that is lost often would be given up
}

var (
	jobs   = holdfast.NewWorkflow[job, string]("job")
	queued = holdfast.NewWorkflow[job, string]("queued") // in the queue few; its activities are in none
	few    = holdfast.NewQueue(queueOfRuns)
	narrow = holdfast.NewQueue("narrow")
	slow   = holdfast.NewQueue("slow")
	queues = map[string]holdfast.Queue{"narrow": narrow, "slow": slow, queueOfRuns: few}
)

func limitedApp(file string) *holdfast.App {
	concurrency := holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: runningMax}, PerKey: holdfast.Limits{Concurrency: runningKey}}
	ticket := func(j job) holdfast.Ticket { return holdfast.Ticket{Key: j.Key, Priority: strings.Count(j.Key, "a")} }
	parts := holdfast.Parts{
		narrow.Options(concurrency), few.Options(concurrency), queued.InQueue(few, ticket),
		slow.Options(holdfast.QueueOptions{Total: holdfast.Limits{Rate: startsMax, Per: window}, PerKey: holdfast.Limits{Rate: startsKeyMax, Per: window}}),
	}
	activities := map[job]holdfast.Activity[job, string]{}
	for _, kind := range []job{
		{Queue: "narrow"}, {Queue: "narrow", OnWorker: true}, {Queue: "slow"}, {Queue: "slow", OnWorker: true},
		{Queue: queueOfRuns}, {Queue: queueOfRuns, OnWorker: true},
	} {
		a, options := holdfast.NewActivity[job, string](fmt.Sprint(kind.Queue, "-", kind.OnWorker)), []holdfast.ActivityOption{holdfast.Timeout(jobTimeout)}
		if activities[kind] = a; kind.OnWorker {
			options = append(options, holdfast.Pool("drill"))
		}
		parts = append(parts, a.Handle(func(ctx context.Context, j job) (string, error) { return j.Run, j.perform(ctx, file) }, options...))
		if kind.Queue != queueOfRuns {
			parts = append(parts, a.InQueue(queues[kind.Queue], ticket))
		}
	}
	run := func(ctx *holdfast.WorkflowContext, j job) (string, error) {
		return activities[job{Queue: j.Queue, OnWorker: j.OnWorker}].Call(ctx, j)
	}
	return holdfast.NewApp("limits", parts, ballasttest.Part(), jobs.Handle(run), queued.Handle(run))
}

// perform shows itself to the witness until its time is over or its context ends.
func (j job) perform(ctx context.Context, file string) error {
	began := time.Now()
	deadline, _ := ctx.Deadline()
	s := sighting{Call: rand.Text(), Queue: j.Queue, Key: j.Key, Run: j.Run, Earliest: time.Duration(deadline.Add(-jobTimeout).UnixNano())}
	witness, err := os.OpenFile(file, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	defer witness.Close()
	for now := began; ; now = time.Now() {
		s.At, s.Done = time.Duration(now.UnixNano()), now.Sub(began) >= j.Hold && now.After(j.Until)
		if _, err := witness.Write(s.line()); err != nil || s.Done {
			return err
		}
		select {
		case <-time.After(sightingEvery):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// TestLimitsHoldWhileNodesAndWorkersAreKilled keeps three queues full: of attempts with limits of concurrency, of
// attempts with rates, and of runs. Half of the attempts run on workers. Each round kills or drains a node and a worker.
func TestLimitsHoldWhileNodesAndWorkersAreKilled(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	t.Run("one server", func(t *testing.T) {
		t.Parallel()
		newDrill(t, 1, "--data", t.TempDir()).run()
	})
	t.Run("cluster", func(t *testing.T) {
		t.Parallel()
		newDrill(t, 3, "--cluster", newDatabase(t).URL(), "--groups", "4").run()
	})
}

// member is a node or a worker, which one process after the other runs.
type member struct {
	*child.Server
	arguments []string
	log       child.Log
}

type drill struct {
	t              *testing.T
	file           string
	nodes, workers []*member
	client         *holdfast.ClientContext
	ended          [3 * len(keys) * clientsOfKey]atomic.Int64 // the runs of each client
	stopped        atomic.Bool
	results        sync.Map // has the id of each completed run
}

func newDrill(t *testing.T, nodes int, storage ...string) *drill {
	t.Helper()
	d := &drill{t: t, file: filepath.Join(t.TempDir(), "witness")}
	if err := os.WriteFile(d.file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	var addresses []string
	for range nodes {
		m := d.add(append([]string{"serve", ballasttest.Flag, "--partitions", "4", "--worker-lease", workerLease.String(), "--listen", livetest.FreeAddress(t)}, storage...)...)
		d.nodes, addresses = append(d.nodes, m), append(addresses, m.Address())
	}
	servers := strings.Join(addresses, ",")
	for range 2 {
		d.workers = append(d.workers, d.add("work", "--pool", "drill", "--server", servers))
	}
	d.client = holdfast.Dial(servers).With(t.Context())
	ballasttest.Start(t, d.client)
	return d
}

func (d *drill) add(arguments ...string) *member {
	m := &member{arguments: append(arguments, "--shutdown-timeout", "1s")} // a drain interrupts the long jobs
	d.t.Cleanup(func() {
		if m.Server != nil {
			m.Kill()
		}
		if d.t.Failed() {
			d.t.Logf("log of %v:\n%s", m.arguments, &m.log)
		}
	})
	d.start(m)
	return m
}

func (d *drill) start(m *member) {
	var err error
	m.Server, err = child.Start(child.Config{Command: launcher.Self(m.arguments...), Environment: []string{witnessVariable + "=" + d.file}, Log: &m.log})
	if err == nil && m.arguments[0] == "serve" {
		err = m.Wait(d.t.Context())
	}
	if err != nil {
		d.t.Fatal(err)
	}
}

// replace kills or drains a process, and starts its successor.
func (d *drill) replace(m *member, drain bool) {
	if !drain {
		m.Kill()
	} else if !m.Stop(patience) {
		d.t.Fatalf("%v has not ended after SIGTERM", m.arguments)
	}
	d.start(m)
}

// await waits for a condition. Meanwhile it replaces workers, which exit if they are too slow for their lease.
func (d *drill) await(what string, holds func() bool) {
	for end := time.Now().Add(patience); !holds(); time.Sleep(50 * time.Millisecond) {
		for _, m := range d.workers {
			if !m.Running() {
				d.t.Logf("a worker has ended: %v", m.log.Last(1))
				d.start(m)
			}
		}
		for _, m := range d.nodes {
			if !m.Running() {
				d.t.Fatalf("a node has ended by itself: %v", m.Err())
			}
		}
		if d.t.Failed() || time.Now().After(end) {
			d.t.Fatalf("gave up waiting until %s\n%s\n%s\n%s", what, d.get("queues"), d.get("queues/narrow/permits"), d.get("queues/few/permits"))
		}
	}
}

func (d *drill) get(path string) string {
	return (&node{Server: d.nodes[0].Server}).ask(patience, http.MethodGet, path, "")
}

// allQueues reports whether the status of each queue meets a condition.
func (d *drill) allQueues(holds func(holdfast.QueueStatus) bool) bool {
	for _, q := range queues {
		if status, err := q.Status(d.client, ""); err != nil || !holds(status) {
			return false
		}
	}
	return true
}

func (d *drill) run() {
	var clients sync.WaitGroup
	var active atomic.Int64
	d.t.Cleanup(clients.Wait) // their context has ended by then
	for n := range d.ended {
		active.Add(1)
		clients.Go(func() {
			defer active.Add(-1)
			d.submit(n)
		})
	}
	rounds := 0
	for end := time.Now().Add(*killFor); rounds < 3 || time.Now().Before(end); rounds++ {
		d.awaitEachClient()
		d.await("all queues are full", func() bool { return d.allQueues(func(s holdfast.QueueStatus) bool { return s.Waiting > 0 }) })
		d.replace(d.nodes[rounds%len(d.nodes)], rounds%4 == 2)
		d.replace(d.workers[rounds%len(d.workers)], rounds%3 == 1)
	}
	d.awaitEachClient()
	var addresses []string
	for _, m := range d.nodes {
		addresses = append(addresses, m.Address())
	}
	ballasttest.Prove(d.t, addresses...)
	d.stopped.Store(true)
	d.await("every run has ended", func() bool { return active.Load() == 0 })
	d.await("no permit remains", func() bool { return d.allQueues(func(s holdfast.QueueStatus) bool { return s.Running+s.Waiting == 0 }) })
	d.judge(rounds)
}

// awaitEachClient waits until the runs that are open have ended, so that no run is lost in many rounds.
func (d *drill) awaitEachClient() {
	var before [len(d.ended)]int64
	for n := range before {
		before[n] = d.ended[n].Load()
	}
	for n := range before {
		d.await(fmt.Sprintf("run %d-%d has ended", n, before[n]), func() bool { return d.ended[n].Load() > before[n] })
	}
}

// submit is a client, which makes one run after the other. A run that was accepted is never started again.
func (d *drill) submit(client int) {
	j, workflow := []job{{Queue: "narrow", Hold: shortJob}, {Queue: "slow"}, {Queue: queueOfRuns, Hold: runJob}}[client%3], jobs
	if j.Queue == queueOfRuns {
		workflow = queued
	}
	j.Key = string(keys[client/3%len(keys)])
	place := client / 3 / len(keys)
	for n := 0; !d.stopped.Load(); n++ {
		j.Run, j.OnWorker = fmt.Sprint(client, "-", n), (place+n)%2 == 0
		if j.Queue == "narrow" && place == 0 && j.Key != "c" { // two long jobs, of which one is always on a worker
			j.Until, j.OnWorker = time.Now().Add(longJob), j.OnWorker || j.Key == "a"
		}
		err := d.repeat(func() error {
			_, err := workflow.Submit(d.client, j.Run, j)
			return err
		})
		var got string
		if err == nil {
			err = d.repeat(func() (err error) {
				got, err = workflow.Result(d.client, j.Run)
				return err
			})
		}
		if err != nil || got != j.Run {
			if d.client.Err() == nil {
				d.t.Errorf("run %s: got %q, %v", j.Run, got, err)
			}
			return
		}
		d.results.Store(j.Run, nil)
		d.ended[client].Add(1)
	}
}

// repeat makes a request until a server answers it.
func (d *drill) repeat(request func() error) error {
	for {
		if err := request(); !errors.Is(err, holdfast.ErrUnavailable) || d.client.Err() != nil {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// judge compares the witness's file with the limits and with the results of the clients.
func (d *drill) judge(rounds int) {
	text, err := os.ReadFile(d.file)
	if err != nil {
		d.t.Fatal(err)
	}
	calls, done, runs := readCalls(text), map[any]bool{}, 0
	for _, c := range calls {
		done[c.Run] = done[c.Run] || c.Done
	}
	for id := range d.results.Range {
		if runs++; !done[id] {
			d.t.Errorf("run %s has a result, but no function has finished it", id)
		}
	}
	limits := []limit{{"narrow", "", runningMax, 0}, {"slow", "", startsMax, window}, {queueOfRuns, "", runningMax, 0}}
	for _, key := range keys {
		limits = append(limits, limit{"narrow", string(key), runningKey, 0}, limit{"slow", string(key), startsKeyMax, window}, limit{queueOfRuns, string(key), runningKey, 0})
	}
	for _, l := range limits {
		if peak := l.peak(calls); len(peak) > l.most {
			d.t.Errorf("%v is exceeded by these %d calls: %+v", l, len(peak), peak)
		} else {
			d.t.Logf("%v; the witness has seen %d", l, len(peak))
		}
	}
	d.t.Logf("%d rounds, %d runs, %d calls", rounds, runs, len(calls))
}
