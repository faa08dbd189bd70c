//go:build unix

package census_test

import (
	"context"
	"io"
	"iter"
	"os"
	"runtime"
	"runtime/pprof"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/census"
)

// Goal: the census understands the profile of this version of Go. Method: real goroutines that stay in one state.

func TestGoroutinesAreCountedByWhatTheyDo(t *testing.T) {
	var working sync.WaitGroup
	defer working.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	polled, blocking := pipe(ctx, t), pipe(ctx, t).Fd() // Fd takes the file out of the poller
	compute := func() {
		for ctx.Err() == nil {
			continue
		}
	}
	computes, waits := census.Count{Computing: 1}, census.Count{Waiting: 1}
	cases := map[*census.Label]struct {
		code func()
		want census.Count
	}{
		census.OfActivity("same"):         {compute, computes},
		census.OfKind("same"):             {func() { <-ctx.Done() }, waits},
		census.OfActivity("\"é\":\n\n%d"): {compute, computes},
		census.OfActivity("network"):      {func() { _, _ = io.ReadAll(polled) }, waits},
		census.OfActivity("system call"):  {func() { _, _ = syscall.Read(int(blocking), make([]byte, 1)) }, waits},
		census.OfActivity("child"):        {func() { working.Go(compute) }, census.Count{}},
		census.OfActivity("own labels"):   {func() { pprof.Do(ctx, pprof.Labels("a", "b"), func(context.Context) { compute() }) }, census.Count{}},
		census.OfKind("in its coroutine"): {func() { pull(func() { census.OfKind("in its coroutine").Run(compute) }) }, computes},
	}
	for label, c := range cases {
		working.Go(func() { label.Run(c.code) })
	}
	for wrong := true; wrong; runtime.Gosched() {
		got := census.Take()
		wrong = false
		for label, c := range cases {
			wrong = wrong || got[label] != c.want
		}
		if ctx.Err() != nil {
			t.Fatalf("got %v, want %v", got, cases)
		}
	}
}

func pull(code func()) {
	next, stop := iter.Pull(func(func(int) bool) { code() })
	defer stop()
	next()
}

// pipe returns a file whose reads wait until ctx ends.
func pipe(ctx context.Context, t *testing.T) *os.File {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	context.AfterFunc(ctx, func() { _ = w.Close() })
	t.Cleanup(func() { _ = r.Close() })
	return r
}

func TestWokenGoroutinesWaitUntilTheyHaveHadAProcessor(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const goroutines = 20
	label, wake := census.OfActivity("woken"), make(chan struct{})
	var passed atomic.Int32
	var working sync.WaitGroup
	defer working.Wait()
	for range goroutines {
		working.Go(func() {
			label.Run(func() {
				<-wake
				passed.Add(1)
			})
		})
	}
	for census.Take()[label].Waiting < goroutines {
		runtime.Gosched()
	}
	close(wake)
	// One may have been preempted just after its wait.
	if got := census.Take()[label]; got.Waiting < goroutines-int(passed.Load())-1 {
		t.Errorf("got %+v after %d have run, want all others waiting", got, passed.Load())
	}
}
