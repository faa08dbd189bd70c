//go:build integration

package node

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestReadsThatWaitForTheBucketHoldUpNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var waits, ran atomic.Bool
		l, back := &loads{wait: waits.Load, watched: new(atomic.Int32)}, make(chan struct{})
		l.more.L = &l.mu
		for range 3 * loadersMax {
			l.add(func() { <-back })
		}
		l.add(func() { ran.Store(true) })
		time.Sleep(time.Second)
		if ran.Load() {
			t.Errorf("more than %d reads run while none waits for the bucket", loadersMax)
		}
		waits.Store(true)
		time.Sleep(2 * watchEvery)
		if !ran.Load() {
			t.Error("a read is queued behind those that wait for the bucket")
		}
		close(back)
		l.close()
	})
}

func TestReadsThatWaitHaveABoundedNumberOfGoroutines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const reads = watchedMax + 1000
		var began atomic.Int32
		l, back := &loads{wait: func() bool { return true }, watched: new(atomic.Int32)}, make(chan struct{})
		l.more.L = &l.mu
		for range reads {
			l.add(func() {
				began.Add(1)
				<-back
			})
		}
		time.Sleep(time.Second)
		if got := began.Load(); got != loadersMax+watchedMax {
			t.Errorf("got %d running reads, want %d", got, loadersMax+watchedMax)
		}
		close(back)
		if l.close(); began.Load() != reads || l.watched.Load() != 0 {
			t.Errorf("got %d reads and %d goroutines at the end, want %d and 0", began.Load(), l.watched.Load(), reads)
		}
	})
}

func TestRemoteReadsBeginAtOnceUpToABound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var began atomic.Int32
		l, back := &loads{remote: true, watched: new(atomic.Int32)}, make(chan struct{})
		l.more.L = &l.mu
		addWaiting := func(count int) {
			for range count {
				l.add(func() {
					began.Add(1)
					<-back
				})
			}
			synctest.Wait()
		}

		var ran atomic.Bool
		addWaiting(400)
		l.add(func() { ran.Store(true) })
		synctest.Wait()
		if !ran.Load() {
			t.Error("a lookup in the cache is queued behind reads of the database")
		}

		addWaiting(600)
		if got := began.Load(); got != loadersMax+remoteLoadersMax {
			t.Errorf("got %d running reads, want %d", got, loadersMax+remoteLoadersMax)
		}

		close(back)
		synctest.Wait()
		if began.Load() != 1000 || l.watched.Load() != 0 {
			t.Errorf("got %d reads and %d further goroutines at the end, want 1000 and 0", began.Load(), l.watched.Load())
		}
		l.close()
	})
}
