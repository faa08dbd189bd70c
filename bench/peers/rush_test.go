//go:build linux

// These tests send rushes to model servers in virtual time, so their figures follow from arithmetic.

package main

import (
	"context"
	"errors"
	"math"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const modelCapacity = 100

// queue returns a server that works in order, even for callers that have left, and refuses a longer wait than the limit.
func queue(limit time.Duration) func(context.Context, int) error {
	var mu sync.Mutex
	var free time.Time
	return func(context.Context, int) error {
		mu.Lock()
		wait := max(0, time.Until(free)) + time.Second/modelCapacity
		if wait > limit {
			mu.Unlock()
			return errors.New("refused")
		}
		free = time.Now().Add(wait)
		mu.Unlock()
		time.Sleep(wait)
		return nil
	}
}

func silent(ctx context.Context, _ int) error {
	<-ctx.Done()
	return ctx.Err()
}

// relapsing serves the first two seconds after the rush, and all from the fourth.
func relapsing(ctx context.Context, number int) error {
	if number < 2000 || 2100 <= number && number < 2150 {
		return silent(ctx, number)
	}
	return nil
}

func TestRushAccountsForEachKindOfServer(t *testing.T) {
	for name, c := range map[string]struct {
		call    func(context.Context, int) error
		want    rushResult
		longest time.Duration
	}{
		// The wait grows by a second each second, to ten. It then falls half as fast, to two after 16 s.
		"a plain queue":   {queue(time.Hour), rushResult{Timely: 0.2, Recovered: true, Recovery: 16}, 31 * time.Second},
		"a short queue":   {queue(time.Second), rushResult{Timely: 0.55, Failed: 0.45, Kept: 1, Recovered: true}, 14 * time.Second},
		"a relapse":       {relapsing, rushResult{Recovered: true, Recovery: 3}, 16 * time.Second},
		"a silent server": {silent, rushResult{Recovery: recoverySeconds + 1}, 40 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := rush{capacity: modelCapacity, call: c.call}
				s, err := r.run(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				got := *s.Rush
				for _, share := range []*float64{&got.Timely, &got.Failed, &got.Kept} {
					*share = math.Round(*share*100) / 100
				}
				c.want.Capacity = modelCapacity
				c.want.Offered = 2 * modelCapacity
				if took := time.Since(r.start); got != c.want || took > c.longest {
					t.Errorf("got %+v after %v, want %+v within %v", got, took, c.want, c.longest)
				}
			})
		})
	}
}

func TestLateCallerIsNeitherOfferedNorTimely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rush{capacity: modelCapacity, call: queue(time.Hour), start: time.Now()}
		punctual, _ := r.send(t.Context(), 1)
		time.Sleep(3*time.Second - time.Since(r.start))
		late, _ := r.send(t.Context(), 0)
		r.seconds[0] = []arrival{late, punctual}
		if got := *r.judge().Rush; got.Offered != 0.1 || got.Timely != 0.5 || got.LagP99 != 3000 {
			t.Errorf("got %+v, want one of two requests offered and timely, and a lag of 3 s", got)
		}
	})
}

func TestRushChecksItsReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for times, want := range map[int64]error{1: nil, 2: errWrong} {
			if _, err := rushOrders(t.Context(), inMemory(times, 0), modelCapacity, 0); !errors.Is(err, want) {
				t.Errorf("with each activity applied %d times: got %v, want %v", times, err, want)
			}
		}
	})
}

func TestInterruptedRushGetsNoFigure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		r := rush{capacity: modelCapacity, call: silent}
		if _, err := r.run(ctx); err == nil || time.Since(r.start) > 2*time.Second {
			t.Errorf("got %v after %v, want an error after a second", err, time.Since(r.start))
		}
	})
}

func TestReportNamesLostWeakAndEndlessRushes(t *testing.T) {
	o := options{systems: []string{"holdfast", "restate", "dbos"}}
	r := newReport(o)
	for _, recovery := range []float64{1, 5} {
		r.add("holdfast", "rush", 64, sample{Rush: &rushResult{Capacity: 100, Offered: 150, Timely: 0.3, Recovered: true, Recovery: 3}})
		r.add("restate", "rush", 64, sample{Rush: &rushResult{Capacity: 100, Offered: 200, Timely: 0.4, Recovered: true, Recovery: recovery}})
		r.add("dbos", "rush", 64, sample{Rush: &rushResult{Capacity: 100, Offered: 200, Recovery: recoverySeconds + 1}})
	}
	wantPrinted(t, r, o,
		"holdfast 100 150 TOO FEW: 1.50 times 0 30.0 0 0 3, 3 -",
		"restate 100 200 0 40.0 0 0 1, 5 timely LOSS, recovery even",
		"dbos 100 200 0 0 0 0 >25, >25 NOT RECOVERED timely win, recovery win")
}
