//go:build integration

package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: neither a restore nor a jump of the clock deletes data, which still expires once it has had its time.

const (
	wrongMonth = 30 * 24 * time.Hour
	shelfLife  = 6 * time.Hour // of all perishable data

	allFresh   = "cart 1, run true, entries 1, key true, signal true"
	allExpired = "cart 0, run false, entries 0, key false, signal false"
)

var (
	freshCarts  = holdfast.NewEntity[int]("fresh-cart")
	fillCart    = holdfast.NewUpdate[int, int](freshCarts, "fill")
	freshRuns   = holdfast.NewWorkflow[int, int]("fresh-run")
	freshSignal = holdfast.NewSignal[int](freshRuns, "early")
	freshFeed   = holdfast.NewFeed[int]("fresh")
)

// perishable returns a configuration whose data lives for shelfLife, on a clock with an offset.
func perishable(c Config, r *clockRig) Config {
	c = r.configure(c)
	c.Retention, c.SignalRetention = shelfLife, shelfLife
	c.App = holdfast.NewApp("pantry", freshCarts.Options(holdfast.EntityOptions[int]{IdleTTL: shelfLife}),
		fillCart.Handle(func(ctx *holdfast.UpdateContext[int], n int) (int, error) {
			ctx.State += n
			return ctx.State, nil
		}),
		freshRuns.Handle(func(*holdfast.WorkflowContext, int) (int, error) { return 1, nil }).Retain(shelfLife),
		freshFeed.Options(holdfast.FeedOptions{For: shelfLife}))
	return c
}

// stock stores one of each sort of data, and a run that begins in a day.
func stock(t *testing.T, s *Server) {
	t.Helper()
	c := s.Client().With(t.Context())
	_, cart := fillCart.Call(c, "ada", 1)
	_, key := fillCart.Call(c, "keyed", 1, holdfast.IdempotencyKey("once"))
	_, run := freshRuns.Call(c, "ended", 0)
	_, sleeper := freshRuns.Submit(c, "sleeper", 0, holdfast.After(24*time.Hour))
	_, entry := freshFeed.Submit(c, "ada", 1)
	if err := errors.Join(cart, key, run, sleeper, entry, freshSignal.Submit(c, "unstarted", 1)); err != nil {
		t.Fatal(err)
	}
}

func readFrom(t *testing.T, s *Server, path string) string {
	return askWithin(t, s, "30s", http.MethodGet, "/v1/"+path, "").Body.String()
}

// leftInStock describes the data of stock without renewing it.
func leftInStock(t *testing.T, s *Server) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c := s.Client().With(ctx)

	// Timers keep the calendar. A key that has expired is deleted by the next record of its partition.
	_, err := freshRuns.Result(c, "sleeper")
	if err != nil && !errors.Is(err, holdfast.ErrNotFound) {
		t.Fatal(err)
	}
	if _, err := fillCart.Call(c, "keyed", 10); err != nil {
		t.Fatal(err)
	}

	carts := strings.Count(readFrom(t, s, "entities/fresh-cart"), `"ada"`)
	_, runErr := freshRuns.Status(c, "ended")
	entries := strings.Count(readFrom(t, s, "feeds/fresh/ada"), `"value"`)
	repeated, err := fillCart.Call(c, "keyed", 1, holdfast.IdempotencyKey("once"))
	if err != nil {
		t.Fatal(err)
	}
	hasLetter := strings.Contains(readFrom(t, s, "dead-letters"), "unstarted")
	return fmt.Sprintf("cart %d, run %t, entries %d, key %t, signal %t", carts, runErr == nil, entries, repeated == 1, !hasLetter)
}

func wantInStock(t *testing.T, s *Server, when, want string) {
	t.Helper()
	if got := leftInStock(t, s); got != want {
		t.Errorf("%s: got %q, want %q", when, got, want)
	}
}

func TestJumpOfTheClockDeletesNothingButAnOutageCounts(t *testing.T) {
	for name, isOutage := range map[string]bool{"jump": false, "outage": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, store := new(clockRig), memory.New(memory.Config{Identity: host.Identity{Partitions: 8}})
				start := func() (*Server, func() error) {
					data, err := store.Open()
					if err != nil {
						t.Fatal(err)
					}
					s, err := New(perishable(Config{Host: data, Listen: ListenOff, MemoryBytesMax: MemoryOff}, r))
					if err != nil {
						t.Fatal(err)
					}
					return s, livetest.Serve(t, s)
				}
				s, stop := start()
				stock(t, s)
				time.Sleep(shelfLife / 2)

				if !isOutage {
					r.shift(wrongMonth)
					wantInStock(t, s, "at once", allFresh)
				}
				store.Crash()
				_ = stop() // the store has crashed
				r.shift(wrongMonth)
				s, _ = start()

				if !isOutage {
					time.Sleep(shelfLife/2 - time.Minute)
					wantInStock(t, s, "after a crash, and a minute before the end", allFresh)
					time.Sleep(time.Hour)
				}
				time.Sleep(time.Minute)
				wantInStock(t, s, "after the end", allExpired)
			})
		})
	}
}

func TestJumpDeletesNothingOnAnyStorage(t *testing.T) {
	onEachStorage(t, func(t *testing.T, _ *database.Schema, configs []Config) {
		for i := range configs {
			configs[i] = perishable(configs[i], new(clockRig))
			configs[i].Logger = slog.New(slog.DiscardHandler)
		}
		servers := startAll(t, configs)
		stock(t, servers[0].Server)

		later := servers[0].clock.Time().Add(wrongMonth)
		for _, s := range servers {
			s.clock.Raise(later)
		}
		wantInStock(t, servers[0].Server, "after the jump", allFresh)

		endAll(t, servers...)
		servers = startAll(t, configs)
		wantInStock(t, servers[0].Server, "after a restart", allFresh)
		endAll(t, servers...)
	})
}

func TestOldBackupsKeepTheirDataThroughTwoRestores(t *testing.T) {
	r := new(clockRig)
	start := func(dir string) *runningServer {
		return startServer(t, perishable(Config{DataDir: dir, Partitions: 4}, r))
	}
	r.shift(-3 * wrongMonth)
	s := &sinkRig{t: t, runningServer: start(t.TempDir()).waitReady()}
	stock(t, s.Server)

	// The first restore is held for a month before its activation. The second one is of a backup of the first.
	for n, isActivated := range []bool{false, true} {
		archive, dir := s.backUp(false), t.TempDir()
		s.must(s.end())
		_, err := (&backup.Restore{From: backup.Location{Name: archive}, Dir: dir, Activate: isActivated}).Run(t.Context())
		s.must(err)

		r.shift(time.Duration(2*n) * wrongMonth)
		if !isActivated {
			held := start(dir)
			livetest.Eventually(t, "the held server shows the entry", func() bool {
				return strings.Contains(readFrom(t, held.Server, "feeds/fresh/ada"), `"value"`)
			})
			s.must(held.end())
			r.shift(wrongMonth)
		}
		s.runningServer = start(dir)
		_, err = s.Activate(t.Context())
		s.must(err)
		s.waitReady()
		wantInStock(t, s.Server, fmt.Sprint("after restore ", n+1), allFresh)
	}
	dir := s.config.DataDir

	// Outages count, so two of them bring the data near its end, and beyond.
	s.must(s.end())
	r.shift(2*wrongMonth + shelfLife - time.Hour)
	s.runningServer = start(dir).waitReady()
	wantInStock(t, s.Server, "an hour before the end", allFresh)
	s.must(s.end())
	r.shift(2*wrongMonth + shelfLife + time.Hour)
	s.runningServer = start(dir).waitReady()
	livetest.Eventually(t, "the data expires", func() bool {
		return strings.HasPrefix(leftInStock(t, s.Server), "cart 0, run false, entries 0") && strings.Contains(readFrom(t, s.Server, "dead-letters"), "unstarted")
	})
}
