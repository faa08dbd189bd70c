//go:build linux

package main

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/bench/internal/order"
)

// inMemory returns a system that applies each update a number of times, and whose chains have a length.
func inMemory(times int64, links int) *connection {
	var mu sync.Mutex
	values := map[string]int64{}
	add := func(_ context.Context, key string, n int64) (int64, error) {
		mu.Lock()
		defer mu.Unlock()
		values[key] += n * times
		return values[key], nil
	}
	return &connection{
		add: add,
		orders: &orderClient{
			place:    func(ctx context.Context, key string, o order.Order) (int64, error) { return add(ctx, key, o.Revision) },
			revision: func(ctx context.Context, key string) (int64, error) { return add(ctx, key, 0) },
			touch:    func(ctx context.Context, key string, _ time.Time) (int64, error) { return add(ctx, key, 1) },
			fulfil: func(_ context.Context, _ string, o order.Order) (order.Order, error) {
				for range order.Stages * times {
					o = o.Advance()
				}
				return o, nil
			},
			buy: func(ctx context.Context, _ string, p purchase) (_ order.Order, err error) {
				p.Order.Revision, err = add(ctx, p.Key, 1)
				return p.Order.Advance(), err
			},
		},
		workflow: func(_ context.Context, _ string, n int64) (int64, error) { return n + activities*times, nil },
		chain: func(ctx context.Context, name string) (value int64, err error) {
			for link := range links {
				value, err = add(ctx, hop{name, link}.key(), 1)
			}
			return value, err
		},
	}
}

func TestWrongWorkGetsNoFigure(t *testing.T) {
	for _, c := range []struct {
		workload string
		times    int64
		links    int
		want     error
	}{
		{"hot", 1, 0, nil}, {"chain", 1, chainLinks, nil},
		{"order-read", 1, 0, nil}, {"order-large", 1, 0, nil}, {"order-workflow5", 1, 0, nil},
		{remoteWorkload, 1, 0, nil}, {remoteWorkload, 0, 0, errWrong}, {remoteWorkload, 2, 0, errWrong},
		{"order-read", 0, 0, errWrong}, {"order-update", 2, 0, errWrong}, {"order-workflow5", 2, 0, errWrong},
		{"update", 0, 0, errWrong}, {"hot", 2, 0, errWrong}, {"workflow5", 0, 0, errWrong}, {"chain", 1, chainLinks - 1, errWrong},
	} {
		if _, err := newLoad(c.workload, 2).measure(t.Context(), inMemory(c.times, c.links), time.Millisecond); !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestReportNamesLossesAndFailures(t *testing.T) {
	o := options{systems: []string{"holdfast", "restate", "redis"}, callers: []int{64}}
	r := newReport(o)
	r.add("holdfast", "update", 64, sample{Rate: 100})
	r.add("holdfast", "kill", 64, sample{Restart: 10})
	r.add("redis", "update", 64, sample{Rate: 400})
	r.add("redis", "kill", 64, sample{Restart: 20})
	r.fail("restate", errWrong)
	var out strings.Builder
	err := r.print(&out, o)
	if want := "  restate                FAILED\n  redis                  update 0.250 LOSS, kill 2.00\n"; err == nil || !strings.HasSuffix(out.String(), want) {
		t.Errorf("got %v and\n%s\nwant an error, and at the end\n%s", err, &out, want)
	}
}

// wantPrinted ignores the widths of columns.
func wantPrinted(t *testing.T, r *report, o options, lines ...string) {
	t.Helper()
	var out strings.Builder
	if err := r.print(&out, o); err != nil {
		t.Fatal(err)
	}
	for _, want := range lines {
		if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
			t.Errorf("got\n%s\nwant %q", &out, want)
		}
	}
}

func TestReportComparesTemporalWithTheCluster(t *testing.T) {
	o := options{systems: []string{"holdfast", "dbos", "holdfast-cluster", "holdfast-cluster-http", "temporal-postgres"}, callers: []int{64}}
	r := newReport(o)
	r.add("holdfast", "update", 64, sample{Rate: 1000})
	r.add("dbos", "update", 64, sample{Rate: 500, WAL: new(0.0)})
	r.add("holdfast-cluster", "update", 64, sample{Rate: 400, WAL: new(10.0)})
	r.add("holdfast-cluster-http", "update", 64, sample{Rate: 200, WAL: new(10.0)})
	r.add("temporal-postgres", "update", 64, sample{Rate: 100, P99: 700, CPU: 800, WAL: new(900.0)})
	wantPrinted(t, r, o,
		"update 64 dbos 500 0 0 0 0.800 LOSS",
		"update 64 temporal-postgres 100 700 800 900 4.00",
		"dbos update 2.00 temporal-postgres update 4.00",
		"over HTTP as a multiple of each peer's, callers = 64: temporal-postgres update 2.00")
}

func TestOnlySlowSystemsAreMeasuredForLonger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for latency, want := range map[time.Duration]time.Duration{
			30 * time.Millisecond: 1020 * time.Millisecond, 2 * time.Second: 8 * time.Second, 20 * time.Second: 40 * time.Second,
		} {
			to := &connection{workflow: func(_ context.Context, _ string, n int64) (int64, error) {
				time.Sleep(latency)
				return n + activities, nil
			}}
			began := time.Now()
			if err := newLoad("workflow5", 8).run(t.Context(), to, time.Second, operationsMin); err != nil || time.Since(began) != want {
				t.Errorf("latency %v: got %v after %v, want %v", latency, err, time.Since(began), want)
			}
		}
	})
}

func TestDeferredWorkCountsUpToABound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, busy := range []time.Duration{0, time.Second, time.Hour} {
			began := time.Now()
			got := settle(func() time.Duration { return min(busy, time.Since(began)) })
			if want := min(busy, settleMax); got != want || time.Since(began) > want+settleStep {
				t.Errorf("busy for %v: got %v after %v, want %v", busy, got, time.Since(began), want)
			}
		}
	})
}
