//go:build integration

package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a server works, and says so, after its wall clock was wrong. Method: durations are measured in virtual time.
// In real time the clock is wrong by hours, and tests only wait for an end.

const (
	wrongHours = 2 * time.Hour
	wrongYear  = 365 * 24 * time.Hour
)

// waitOrder asks a run to spend a duration in one of waysToWait.
type waitOrder struct {
	Way    string
	Length time.Duration
}

var (
	waitingRun  = holdfast.NewWorkflow[waitOrder, time.Time]("waiting")
	payingRun   = holdfast.NewWorkflow[int, int]("paying")
	paySignal   = holdfast.NewSignal[int](payingRun, "go")
	payOnlyOnce = holdfast.NewActivity[int, int]("pay")
	failsFirst  = holdfast.NewActivity[int, int]("fails-first")
	neverEnds   = holdfast.NewActivity[int, int]("never-ends")
	ratedStep   = holdfast.NewActivity[int, int]("rated")
)

func untilCancelled(ctx context.Context) (int, error) {
	<-ctx.Done()
	return 0, ctx.Err()
}

var waysToWait = map[string]func(*holdfast.WorkflowContext, time.Duration) error{
	"sleep": (*holdfast.WorkflowContext).Sleep,
	"retry": func(ctx *holdfast.WorkflowContext, d time.Duration) error {
		_, err := failsFirst.Call(ctx, 0, holdfast.Retry{First: d})
		return err
	},
	"within": func(ctx *holdfast.WorkflowContext, d time.Duration) error {
		if _, err := neverEnds.Call(ctx, 0, holdfast.Within(d)); !errors.Is(err, holdfast.ErrDeadline) {
			return fmt.Errorf("want a timeout, got %w", err)
		}
		return nil
	},
	"step": func(ctx *holdfast.WorkflowContext, d time.Duration) error {
		end := ctx.Now().Add(d)
		scope, stop := ctx.WithTimeout(d)
		defer stop()
		if _, err := holdfast.Step(scope, "hang", untilCancelled); !errors.Is(err, holdfast.ErrDeadline) || ctx.Now().Before(end) {
			return fmt.Errorf("want a timeout at %v, got %w at %v", end, err, ctx.Now())
		}
		return nil
	},
	"rate": func(ctx *holdfast.WorkflowContext, _ time.Duration) error {
		_, first := ratedStep.Call(ctx, 0)
		_, second := ratedStep.Call(ctx, 0)
		return errors.Join(first, second)
	},
}

// clockRig is an application on a machine whose wall clock a test sets.
type clockRig struct {
	offset atomic.Int64
	paid   atomic.Int32
	log    livetest.Buffer
}

func (r *clockRig) shift(d time.Duration) { r.offset.Store(int64(d)) }

func (r *clockRig) configure(c Config) Config {
	c.wall = func() time.Time { return time.Now().Add(time.Duration(r.offset.Load())) }
	c.Logger = slog.New(slog.NewTextHandler(&r.log, nil))
	queue := holdfast.NewQueue("rated")
	c.App = holdfast.NewApp("clocks",
		add.Handle(func(ctx *holdfast.UpdateContext[tally], n int64) (int64, error) {
			ctx.State.N += n
			return ctx.State.N, nil
		}),
		get.Handle(holdfast.NoInput(func(ctx *holdfast.ReadContext[tally]) (int64, error) { return ctx.State.N, nil })),
		waitingRun.Handle(func(ctx *holdfast.WorkflowContext, in waitOrder) (time.Time, error) {
			err := waysToWait[in.Way](ctx, in.Length)
			return ctx.Now(), err
		}),
		payingRun.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) {
			if _, err := paySignal.Receive(ctx).Await(ctx); err != nil {
				return 0, err
			}
			return payOnlyOnce.Call(ctx, 0)
		}),
		payOnlyOnce.Handle(func(context.Context, int) (int, error) { return int(r.paid.Add(1)), nil }, holdfast.AtMostOnce()),
		failsFirst.Handle(func(ctx context.Context, _ int) (int, error) {
			if holdfast.AttemptFrom(ctx).Number == 1 {
				return 0, errors.New("not yet")
			}
			return 0, nil
		}),
		neverEnds.Handle(func(ctx context.Context, _ int) (int, error) { return untilCancelled(ctx) }),
		ratedStep.Handle(func(context.Context, int) (int, error) { return 0, nil }),
		ratedStep.InQueue(queue, func(int) holdfast.Ticket { return holdfast.Ticket{} }),
		queue.Options(holdfast.QueueOptions{Total: holdfast.Limits{Rate: 1, Per: time.Second}}))
	return c
}

// serveInMemory starts a server that can run in virtual time.
func (r *clockRig) serveInMemory(t *testing.T) *Server {
	s, err := New(r.configure(Config{Host: openMemory(t), Listen: ListenOff, MemoryBytesMax: MemoryOff}))
	if err != nil {
		t.Fatal(err)
	}
	livetest.Serve(t, s)
	return s
}

func askWithin(t *testing.T, s *Server, timeout, method, path, body string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	request := httptest.NewRequestWithContext(t.Context(), method, "http://localhost"+path, strings.NewReader(body))
	request.Header.Set("Request-Timeout", timeout)
	livetest.Direct(s.Handler()).ServeHTTP(w, request)
	return w
}

// wantTimeToPass checks a delay, the timeouts of both kinds of clients, and a sleep.
func wantTimeToPass(t *testing.T, s *Server, key string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c := s.Client().With(ctx)
	if _, err := add.Call(c, key, 1, holdfast.Deadline(time.Now().Add(time.Minute))); err != nil {
		t.Errorf("a call with a deadline: %v", err)
	}
	if _, err := add.Submit(c, key, 100, holdfast.After(time.Hour)); err != nil {
		t.Error(err)
	}
	if _, err := waitingRun.Call(c, key, waitOrder{"sleep", 20 * time.Millisecond}); err != nil {
		t.Errorf("a sleep: %v", err)
	}
	if got := askWithin(t, s, "30s", http.MethodPost, "/v1/entities/tally/"+key+"/add", "1").Body.String(); strings.TrimSpace(got) != "2" {
		t.Errorf("a call with a timeout: got %s, want 2, without the delayed message", got)
	}
}

func TestDurationsTakeOnceToTwiceTheirLengthAfterAStepBack(t *testing.T) {
	const margin = 100 * time.Millisecond // for commits
	for _, step := range []time.Duration{0, wrongHours, wrongYear} {
		synctest.Test(t, func(t *testing.T) {
			r := new(clockRig)
			r.shift(step)
			s := r.serveInMemory(t)
			r.shift(0)
			wantTimeToPass(t, s, "key")
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			most := time.Second + min(step, time.Second) + margin
			var last time.Time
			for way := range waysToWait {
				began := time.Now()
				now, err := waitingRun.Call(s.Client().With(ctx), way, waitOrder{way, time.Second})
				if took := time.Since(began); err != nil || took < time.Second || took > most || !now.After(last) {
					t.Errorf("%s after a step of %v: took %v from %v to %v, want 1s to %v: %v", way, step, took, last, now, most, err)
				}
				last = now
			}
			overview := askWithin(t, s, "30s", http.MethodGet, "/v1/overview", "").Body.String()
			for _, text := range []string{overview, r.log.String()} {
				if strings.Contains(text, "ahead of the wall clock") != (step > 0) {
					t.Errorf("after a step of %v: got %s, want a warning only after a step", step, text)
				}
			}
		})
	}
}

func TestIdleServerWritesNothingAndWakesAfterASuspension(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := new(clockRig)
		s := r.serveInMemory(t)
		c := s.Client().With(t.Context())
		if _, err := waitingRun.Submit(c, "run", waitOrder{"sleep", time.Hour}); err != nil {
			t.Fatal(err)
		}
		recordsAfter := func(d time.Duration) uint64 {
			time.Sleep(d)
			return s.metrics.node.node.Load().Stats(t.Context()).Log.Records
		}
		if before, after := recordsAfter(time.Minute), recordsAfter(20*time.Minute); after != before {
			t.Errorf("got %d records of an idle server, want none", after-before)
		}
		synctest.Wait()
		r.shift(8 * time.Hour)
		resumed := time.Now().Add(8 * time.Hour)
		time.Sleep(time.Minute)
		if woke, err := waitingRun.Result(c, "run"); err != nil || woke.Sub(resumed) > 10*time.Second {
			t.Errorf("the run woke %v after the machine, want at most 10s: %v", woke.Sub(resumed), err)
		}
		if !strings.Contains(r.log.String(), "jumped forward") {
			t.Errorf("got the log %s, want the jump", r.log.String())
		}
	})
}

func TestTimePassesOnDataFromTheFuture(t *testing.T) {
	onEachStorage(t, func(t *testing.T, _ *database.Schema, configs []Config) {
		for i := range configs {
			configs[i] = new(clockRig).configure(configs[i])
		}
		servers := startAll(t, configs)
		wantTimeToPass(t, servers[0].Server, "right")
		for _, s := range servers {
			s.clock.Raise(s.clock.Time().Add(wrongYear))
		}
		wantTimeToPass(t, servers[0].Server, "ahead")
		endAll(t, servers...)

		servers = startAll(t, configs)
		var ahead float64
		for i, s := range servers {
			wantTimeToPass(t, s.Server, fmt.Sprint("restarted", i))
			ahead = max(ahead, s.metric("holdfast_clock_ahead_seconds"))
		}
		if got := time.Duration(ahead) * time.Second; got.Round(time.Hour) != wrongYear {
			t.Errorf("got a lead of %v, want a year", got)
		}
		endAll(t, servers...)
	})
}

func TestTimePassesAtTheSuccessorOfALeaderThatWasAhead(t *testing.T) {
	fulltest.Slow(t, "waits for elections in real time")
	var rigs [3]clockRig
	configs := replicaConfigs(t)
	for i := range configs {
		configs[i] = rigs[i].configure(configs[i])
	}
	servers := startAll(t, configs[:])
	var leader int
	livetest.Eventually(t, "a leader", func() bool {
		leader = slices.IndexFunc(servers, func(s *runningServer) bool { return s.replica().term.Load() != nil })
		return leader >= 0
	})
	rigs[leader].shift(wrongHours)
	wantTimeToPass(t, servers[leader].Server, "ahead")
	endAll(t, servers[leader])
	for i, s := range slices.Delete(servers, leader, leader+1) {
		wantTimeToPass(t, s.Server, fmt.Sprint("successor", i))
	}
}

func startPaying(t *testing.T, s *Server, id string) {
	t.Helper()
	if _, err := payingRun.Submit(s.Client().With(t.Context()), id, 0); err != nil {
		t.Fatal(err)
	}
}

// isParkedAtPayment lets a run of startPaying go on.
func isParkedAtPayment(t *testing.T, s *Server, id string) bool {
	t.Helper()
	c := s.Client().With(t.Context())
	if err := paySignal.Submit(c, id, 0); err != nil {
		t.Fatal(err)
	}
	var status holdfast.WorkflowStatus
	livetest.Eventually(t, "the run ends or is parked", func() bool {
		status, _ = payingRun.Status(c, id)
		return status.Parked != "" || !status.EndedAt.IsZero()
	})
	return status.Parked != ""
}

// wantOnlyOldRunParked compares the restored run "old" with a new one.
func (r *clockRig) wantOnlyOldRunParked(t *testing.T, s *Server) {
	t.Helper()
	r.paid.Store(0)
	startPaying(t, s, "new")
	if old, fresh := isParkedAtPayment(t, s, "old"), isParkedAtPayment(t, s, "new"); !old || fresh || r.paid.Load() != 1 {
		t.Errorf("parked: the restored run %t, the new one %t, after %d payments; want only the first, after 1", old, fresh, r.paid.Load())
	}
}

func TestRestoreAfterAStepBackHoldsOnlyRestoredRuns(t *testing.T) {
	for name, follows := range map[string]bool{"archive": false, "follower": true} {
		t.Run(name, func(t *testing.T) {
			r := new(clockRig)
			r.shift(wrongHours)
			first := &sinkRig{t: t, runningServer: startServer(t, r.configure(Config{DataDir: t.TempDir(), Partitions: 2})).waitReady()}
			r.shift(0)
			startPaying(t, first.Server, "old")
			first.clock.Raise(first.clock.Time().Add(time.Minute)) // the backup is later than the last record
			dir := first.backUp(follows)
			isParkedAtPayment(t, first.Server, "old")
			first.must(first.end())
			if !follows {
				archive := dir
				dir = t.TempDir()
				first.restore(archive, dir)
			}

			second := startServer(t, r.configure(Config{DataDir: dir})).waitReady()
			second.activate()
			r.wantOnlyOldRunParked(t, second.Server)
			if !strings.Contains(r.log.String(), "restore is in the future") {
				t.Errorf("got the log %s, want a warning of the mark", r.log.String())
			}
		})
	}
}

func TestMarkFromAWrongClockDoesNotBecomeTheTime(t *testing.T) {
	r := new(clockRig)
	r.shift(wrongHours)
	config := r.configure(Config{DataDir: t.TempDir(), Partitions: 2})
	endAll(t, startServer(t, config).waitReady())
	r.shift(0)
	mark := time.Now().Add(wrongYear).AppendFormat(nil, time.RFC3339)
	if err := os.WriteFile(filepath.Join(config.DataDir, "RESTORED"), mark, 0o600); err != nil {
		t.Fatal(err)
	}
	if got := startServer(t, config).waitReady().clock.Ahead(); got.Round(time.Hour) != wrongHours {
		t.Errorf("got a lead of %v, want the %v of the data", got, wrongHours)
	}
}

func TestPromotionHoldsARunThatTheFollowerGotAfterNew(t *testing.T) {
	r := new(clockRig)
	first := &sinkRig{t: t, runningServer: startServer(t, r.configure(Config{DataDir: t.TempDir(), Partitions: 2})).waitReady()}
	dir := first.backUp(true)
	promoted, err := New(r.configure(Config{DataDir: dir, Listen: ListenOff}))
	first.must(err)
	startPaying(t, first.Server, "old")
	first.must(os.RemoveAll(dir))
	first.must(os.Rename(first.backUp(true), dir))
	livetest.Serve(t, promoted)
	_, err = promoted.Activate(t.Context())
	first.must(err)
	r.wantOnlyOldRunParked(t, promoted)
	if strings.Contains(r.log.String(), "in the future") {
		t.Errorf("got the log %s, want no warning with right clocks", r.log.String())
	}
}

func TestMarkOfAClusterIsLaterThanItsData(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	r := new(clockRig)
	_, config := newSchema(t, database.ForTest(t))
	first := startServer(t, r.configure(config)).waitReady()
	first.clock.Raise(first.clock.Time().Add(wrongHours))
	startPaying(t, first.Server, "old")
	endAll(t, first)
	if _, err := (&RestoreMark{Cluster: config.Cluster, Activate: true}).Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.wantOnlyOldRunParked(t, startServer(t, r.configure(config)).waitReady().Server)
}

func TestBackupFromTheFutureAges(t *testing.T) {
	r := new(clockRig)
	config := r.configure(Config{DataDir: t.TempDir(), Partitions: 2})
	s := &sinkRig{t: t, runningServer: startServer(t, config).waitReady()}
	r.shift(wrongYear)
	s.backUp(false)
	r.shift(0)
	behind := func() float64 { return s.metrics.backups.feed.Load().Targets()[0].BehindSeconds }
	wantAgeing := func() {
		before := behind()
		if before < 0 || before > time.Hour.Seconds() {
			t.Errorf("got a backup that is %v seconds behind, want a new one", before)
		}
		livetest.Eventually(t, "the backup ages", func() bool { return behind() > before })
	}
	wantAgeing()
	s.must(s.end())
	s.runningServer = startServer(t, config).waitReady()
	wantAgeing()
}
