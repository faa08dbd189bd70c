package backlog

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Goal: the invariants hold for applications that compute, wait and hang. Method: models of them run in virtual time.

func TestEventLoopHasAShortQueueAndNoIdleTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const commands, cost = 300, time.Second
		loop := make(chan struct{}, 1)
		compute := func(d time.Duration) {
			loop <- struct{}{}
			time.Sleep(d)
			<-loop
		}
		w := NewWindow(func(context.Context) { compute(0) })
		defer w.Close()
		began := time.Now()
		var all sync.WaitGroup
		for range commands {
			all.Go(func() {
				defer w.Enter().Leave()
				sent := time.Now()
				compute(cost)
				if took := time.Since(sent); took > placesMin*cost {
					t.Errorf("a command took %v, want at most %v", took, placesMin*cost)
				}
			})
		}
		all.Wait()
		const pauses = commands * cost / promptFor
		if took, want := time.Since(began), commands*cost+pauses*askPause; took > want {
			t.Errorf("the backlog took %v, want at most %v", took, want)
		}
	})
}

func TestCommandsThatWaitHoldNoOtherBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWindow(func(context.Context) {})
		defer w.Close()
		began := time.Now()
		var all sync.WaitGroup
		for range 5000 {
			all.Go(func() { w.Enter() })
		}
		all.Wait()
		if took := time.Since(began); took > time.Second {
			t.Errorf("the last command was sent after %v, want at most 1s", took)
		}
	})
}

func TestSilentApplicationGetsNoMoreAndCloseEndsTheWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWindow(func(ctx context.Context) { <-ctx.Done() })
		var sent atomic.Int64
		for range 100 {
			go func() {
				if w.Enter() != nil {
					sent.Add(1)
				}
			}()
		}
		time.Sleep(time.Hour)
		w.Close()
		synctest.Wait()
		if sent.Load() != placesMin || w.Enter() != nil {
			t.Errorf("got %d commands, want %d, and none after Close", sent.Load(), placesMin)
		}
	})
}

func TestCommandThatIsFastEnoughAloneDoesNotExpire(t *testing.T) {
	const cost = 59 * time.Second
	for name, c := range map[string]struct {
		commands int
		ends     func(i int) int // in multiples of the cost
	}{
		"in order":   {300, func(i int) int { return i + 1 }},
		"last first": {300, func(i int) int { return 300 - i }},
		"together":   {sharersMax, func(int) int { return sharersMax }},
	} {
		synctest.Test(t, func(t *testing.T) {
			clock := NewClock(time.Minute)
			var all sync.WaitGroup
			for i := range c.commands {
				timer := clock.Start(func() { t.Errorf("%s: command %d has expired", name, i) })
				all.Go(func() {
					time.Sleep(time.Duration(c.ends(i)) * cost)
					timer.Stop()
				})
			}
			all.Wait()
		})
	}
}

func TestCommandsThatHangExpireAmongFastOnes(t *testing.T) {
	for hanging, want := range map[int]time.Duration{1: time.Minute, 3: 3 * time.Minute, 1000: sharersMax * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			clock := NewClock(time.Minute)
			began := time.Now()
			var expired atomic.Int64
			var last *Timer
			for range hanging {
				last = clock.Start(func() { expired.Add(1) })
			}
			for int(expired.Load()) < hanging && time.Since(began) < time.Hour {
				fast := clock.StartStrict(func() {})
				time.Sleep(700 * time.Millisecond)
				fast.Stop()
			}
			if took := time.Since(began); took < want || took > want+3*clock.period || last.Stop() {
				t.Errorf("%d commands have expired after %v, want %v", hanging, took, want)
			}
		})
	}
}

func TestCallExpiresAtItsLimitInAnyCompany(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := NewClock(time.Minute)
		defer clock.Start(func() {}).Stop()
		var expired atomic.Int64
		call := clock.StartStrict(func() { expired.Add(1) })
		time.Sleep(time.Minute + time.Second)
		early := expired.Load()
		time.Sleep(time.Hour)
		if early != 1 || expired.Load() != 1 || call.Stop() {
			t.Errorf("the call has expired %d times at its limit and %d in all, want once", early, expired.Load())
		}
	})
}

func TestExpiryIsNoReplyThatRestartsLaterCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := NewClock(time.Minute)
		call := clock.StartStrict(func() {})
		stored := clock.Start(func() {})
		time.Sleep(61 * time.Second)
		call.Stop()
		time.Sleep(40 * time.Second)
		if stored.Stop() {
			t.Error("the command has outlasted its limit")
		}
	})
}
