package executor_test

import (
	"context"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/executor"
)

// TestCloseWaitsForHandlers: handlers that return in time have outcomes when Close
// returns, also if they call Goexit.
func TestCloseWaitsForHandlers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(executor.Config{Executors: 2}, map[string]func(context.Context, *msg.Turn){
			"sleep": func(context.Context, *msg.Turn) { time.Sleep(writeOffAfter / 2) },
			"last":  func(context.Context, *msg.Turn) { time.Sleep(writeOffAfter / 2); runtime.Goexit() },
		})
		r.submit("sleep", 1)
		r.submit("last", 2)
		synctest.Wait()
		if err := r.Close(t.Context()); err != nil {
			t.Errorf("close: %v", err)
		}
		if got := r.answered(1, 2); !slices.Equal(got, []int{1, 1}) {
			t.Errorf("outcomes when Close has returned: %v, want one each", got)
		}
		r.checkStats(t, executor.Stats{})
	})
}

func TestCloseWaitsForAWrittenOffHandlerWithinItsContext(t *testing.T) {
	const delay = 900 * time.Millisecond
	for _, limit := range []time.Duration{delay / 2, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(executor.Config{Executors: 1}, nil)
			r.submit("hold", 1)
			time.Sleep(writeOffMax + time.Millisecond)
			r.checkStats(t, executor.Stats{Executors: 1, WrittenOff: 1, Replaced: 1})
			time.AfterFunc(delay, func() { r.release(1) })
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			began := time.Now()
			err := r.Close(ctx)
			if took := time.Since(began); took != min(delay, limit) {
				t.Errorf("limit %v: Close took %v, want %v", limit, took, min(delay, limit))
			}
			if inTime := delay < limit; inTime != (err == nil) || inTime != (r.answered(1)[0] == 1) {
				t.Errorf("limit %v: got %v and %v outcomes", limit, err, r.answered(1))
			}
			time.Sleep(delay)
		})
	}
}

func TestCloseLeavesWrittenOffExecutorsAfterASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(executor.Config{Executors: 2}, nil)
		r.submit("hold", 1)
		time.Sleep(writeOffMax + time.Millisecond)
		r.submit("hold", 2)
		synctest.Wait()
		r.checkStats(t, executor.Stats{Executors: 2, WrittenOff: 1, Replaced: 1})
		began := time.Now()
		err := r.Close(t.Context())
		if took := time.Since(began); took < time.Second || took > time.Second+writeOffMax+time.Millisecond {
			t.Errorf("Close took %v, want a second and at most %v", took, writeOffMax)
		}
		if err == nil || !strings.Contains(err.Error(), "2 unfinished handlers") {
			t.Errorf("close: got %v, want an error with 2 unfinished handlers", err)
		}
		for _, run := range []uint64{1, 2} {
			if r.context(run).Err() == nil {
				t.Errorf("the context of run %d has not ended after Close", run)
			}
		}
		r.checkStats(t, executor.Stats{WrittenOff: 2, Replaced: 1})
		r.release(1, 2)
		synctest.Wait()
		if got := r.answered(1, 2); !slices.Equal(got, []int{1, 1}) {
			t.Errorf("late outcomes: %v, want one each", got)
		}
		r.checkStats(t, executor.Stats{Replaced: 1})
	})
}

// TestCloseEndsWithItsContext: when WrittenOffMax is reached, only the context ends
// the wait of Close.
func TestCloseEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(executor.Config{Executors: 1, WrittenOffMax: 1}, nil)
		r.submit("hold", 1, 2)
		time.Sleep(2 * writeOffMax)
		ctx, cancel := context.WithTimeout(t.Context(), abandonAfter/2)
		defer cancel()
		began := time.Now()
		err := r.Close(ctx)
		if took := time.Since(began); took != abandonAfter/2 {
			t.Errorf("Close took %v, want %v", took, abandonAfter/2)
		}
		if err == nil || !strings.Contains(err.Error(), "2 unfinished handlers") {
			t.Errorf("close: got %v, want an error with 2 unfinished handlers", err)
		}
		for _, run := range []uint64{1, 2} {
			if r.context(run).Err() == nil {
				t.Errorf("the context of run %d has not ended after Close", run)
			}
		}
		r.release(1, 2)
		synctest.Wait()
		r.checkStats(t, executor.Stats{Replaced: 1})
	})
}

// TestCloseWaitsUntilOutcomesArePassedOn: a written-off handler that has returned is
// not unfinished, however long Done takes.
func TestCloseWaitsUntilOutcomesArePassedOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(executor.Config{Executors: 1}, nil)
		calling := make(chan struct{})
		r.onDone = func() { close(calling); time.Sleep(time.Hour) }
		r.submit("hold", 1)
		time.Sleep(writeOffMax + time.Millisecond)
		r.checkStats(t, executor.Stats{Executors: 1, WrittenOff: 1, Replaced: 1})
		r.release(1)
		<-calling
		if err := r.Close(t.Context()); err != nil {
			t.Errorf("close: got %v, want nil: every handler has returned", err)
		}
		if got := r.answered(1); !slices.Equal(got, []int{1}) {
			t.Errorf("outcomes when Close has returned: %v, want one", got)
		}
	})
}

// TestCloseWaitsForAbandon: Close returns after a call of Abandon that is in progress.
func TestCloseWaitsForAbandon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		abandoned := false
		r := newRig(executor.Config{Executors: 1, Abandon: func(*msg.Turn) { time.Sleep(time.Hour); abandoned = true }}, nil)
		r.submit("hold", 1)
		time.Sleep(abandonAfter + writeOffMax)
		if err := r.Close(t.Context()); err == nil || !abandoned {
			t.Errorf("close: got %v and abandoned=%v, want an error after the end of Abandon", err, abandoned)
		}
		r.release(1)
	})
}

// TestCloseDropsQueuedTurns submits turns before and after Close. Their messages are
// in the log, or their callers get an error.
func TestCloseDropsQueuedTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(executor.Config{Executors: 1}, map[string]func(context.Context, *msg.Turn){
			"sleep": func(context.Context, *msg.Turn) { time.Sleep(writeOffAfter / 2) },
		})
		r.submit("sleep", 1)
		r.submit("quick", 2)
		synctest.Wait()
		if err := r.Close(t.Context()); err != nil {
			t.Errorf("close: %v", err)
		}
		r.submit("quick", 3)
		r.Submit([]*msg.Turn{turn(4, "quick")})
		synctest.Wait()
		if !slices.Equal(r.began(), []uint64{1}) {
			t.Errorf("runs that began: %v, want [1]", r.began())
		}
		r.checkStats(t, executor.Stats{})
	})
}

func TestIdlePoolClosesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(executor.Config{Executors: 4}, nil)
		ctx, cancel := context.WithCancel(t.Context())
		cancel() // Close waits for the pool's own goroutines at most
		began := time.Now()
		_ = r.Close(ctx)
		if took := time.Since(began); took != 0 {
			t.Errorf("Close took %v", took)
		}
		synctest.Wait()
		r.checkStats(t, executor.Stats{})
	})
}
