//go:build integration

package bench

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/server"
)

const (
	costKeys = 64
	// virtualSync is the time of an append. The committer waits for a fifth of it, which must be long enough
	// for a timer: virtual time stands still while a goroutine spins.
	virtualSync = time.Millisecond
	// lazyTime is enough for the records that no caller waits for.
	lazyTime = 20 * time.Millisecond
)

// calls returns the number of calls of each caller in a round.
func (l *costLine) calls() int {
	switch {
	case l.workload.operations > 1:
		return 1
	case l.callers > 1:
		return 4
	}
	return 64
}

// operations returns the number of operations in a round.
func (l *costLine) operations() int {
	return l.callers * l.calls() * max(1, int(l.workload.operations))
}

// count measures the line on a new server. The median of three rounds leaves out rare work, such as the
// growth of a map.
func (l *costLine) count(t *testing.T) cost {
	runtime.GC() // of the last server
	e, stop := startVirtual(t, l.workload, l.callers)
	defer stop()
	operations := newOperations(l.callers, func(random *rand.Rand) operation { return l.workload.newCaller(t.Context(), e, random) })
	round := func() cost {
		logBefore, before := e.log.written(), usageNow()
		var working sync.WaitGroup
		for _, do := range operations {
			working.Go(func() {
				for range l.calls() {
					if err := do(); err != nil {
						t.Errorf("%s: %v", l.workload.name, err)
						return
					}
				}
			})
		}
		working.Wait()
		time.Sleep(lazyTime)
		synctest.Wait()
		allocations, log, n := usageNow().allocations-before.allocations, e.log.written().minus(logBefore), float64(l.operations())
		return cost{float64(allocations) / n, float64(log.records) / n, float64(log.frames) / n, float64(log.bytes) / n}
	}
	round() // fills pools and opens connections
	figures := medianCost(round(), round(), round())
	t.Logf("%-10s %2d callers: %8.3f", l.workload.name, l.callers, figures)
	return figures
}

func medianCost(a, b, c cost) (median cost) {
	for i := range median {
		median[i] = medianOf([]float64{a[i], b[i], c[i]})
	}
	return median
}

// startVirtual starts a server without sockets, which would stop virtual time, and fills it.
func startVirtual(t *testing.T, w *workload, callers int) (e *environment, stop func()) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", w.name, err)
		}
	}
	entities, chains := w.sizes(costKeys)
	e = newEnvironment(newApplication(chains, partitions), entities, callers)
	data, err := embedded.Open(embedded.Config{Dir: t.TempDir(), Identity: host.Identity{Partitions: partitions}})
	must(err)
	e.host, err = watch(data)
	must(err)
	e.log, e.host.log.Log = e.host.log, steadyLog{data.Log()}
	e.option = func(c *server.Config) { c.Listen = server.ListenOff }
	must(e.start(t.Context(), server.Config{Host: e.host, Memory: 256 << 20, MemoryBytesMax: server.MemoryOff, Logger: slog.New(slog.DiscardHandler)}))
	port, web := make(pipes), &http.Server{Handler: e.server.Handler()}
	go func() { _ = web.Serve(port) }() // until Close
	e.base, e.web.Transport.(*http.Transport).DialContext = "http://localhost", port.dial
	must(w.fill(t.Context(), e))
	return e, func() {
		must(e.close())
		must(web.Close())
	}
}

// steadyLog is a log whose appends take virtualSync.
type steadyLog struct{ host.Log }

func (l steadyLog) Append(f *host.Frame) error {
	time.Sleep(virtualSync)
	return l.Log.Append(f)
}

// pipes is a listener in memory.
type pipes chan net.Conn

func (p pipes) dial(context.Context, string, string) (net.Conn, error) {
	near, far := net.Pipe()
	p <- far
	return near, nil
}

func (p pipes) Accept() (net.Conn, error) {
	if conn, open := <-p; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (p pipes) Close() error {
	close(p)
	return nil
}

func (p pipes) Addr() net.Addr { return new(net.TCPAddr) }
