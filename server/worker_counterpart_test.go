//go:build integration

package server

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/faulttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// faultedPress has a server that its workers reach through a faulty proxy.
type faultedPress struct {
	*press
	server *runningServer
	proxy  *faulttest.Proxy
}

func newFaultedPress(t *testing.T, lease time.Duration) faultedPress {
	p, config := newPress(t), memoryConfig(t)
	config.WorkerLease = lease
	s := p.serve(config)
	return faultedPress{p, s, faulttest.New(t, faulttest.Config{Target: s.Addr()})}
}

func (p faultedPress) join(name string) (stop func() error) {
	return p.work(name, WorkConfig{Server: p.proxy.AddressFor(p.t, name), ShutdownTimeout: time.Millisecond})
}

// beginSlow returns when the worker w1 runs an attempt.
func (p faultedPress) beginSlow() {
	p.join("w1")
	p.submit(p.server, "slow")
	p.await("begin slow", 1)
}

// expectAttempts checks the result, and the beginnings and cancellations in their order.
func (p faultedPress) expectAttempts(result string, events ...string) {
	p.t.Helper()
	p.await("begin slow", strings.Count(strings.Join(events, ""), "begin"))
	close(p.release)
	p.expect(p.server, "slow", result)
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.Equal(p.events, events) {
		p.t.Errorf("got %q, want %q", p.events, events)
	}
}

// loseWorker applies a rule to one of two workers for longer than its lease.
func loseWorker(rule faulttest.Rule) func(*testing.T) {
	return func(t *testing.T) {
		fulltest.Slow(t, "waits for leases")
		p := newFaultedPress(t, 3*time.Second)
		p.beginSlow()
		injection := p.proxy.Inject(rule)
		stop := p.join("w2")
		p.expectAttempts("w2 1, attempt 2.*", "begin slow", "cancelled slow", "begin slow")
		injection.End()
		if err := stop(); err != nil {
			t.Fatal(err)
		}
		p.expect(p.server, "later", "w1 1, attempt 1")
	}
}

func TestWorkerThatHalfFails(t *testing.T) {
	t.Parallel()
	faulttest.RunRow(t, "workers", faulttest.Scenarios{
		faulttest.WhenClosed: func(t *testing.T) {
			p := newFaultedPress(t, time.Minute)
			p.beginSlow()
			p.proxy.Break(faulttest.CutAfter, "")
			p.expectAttempts("w1 1, attempt 1", "begin slow")
		},
		faulttest.WhenSilent: func(t *testing.T) {
			fulltest.Slow(t, "waits for leases")
			p := newFaultedPress(t, 9*time.Second)
			p.beginSlow()
			p.proxy.Break(faulttest.Silent, "")
			p.expectAttempts("w1 1, attempt 1", "begin slow")
			loseWorker(faulttest.Rule{Fault: faulttest.Silent, Client: "w1"})(t)
		},
		faulttest.WhenTrickling: loseWorker(faulttest.Rule{Fault: faulttest.Trickle, Client: "w1", Pause: 2 * time.Second}),
		faulttest.WhenForeignPage: func(t *testing.T) {
			p := newFaultedPress(t, time.Minute)
			page := p.proxy.Inject(faulttest.Rule{Fault: faulttest.ForeignPage})
			p.join("w1")
			p.submit(p.server, "slow")
			livetest.Eventually(t, "several pages", func() bool { return page.Hits() > 3 })
			page.End()
			p.expectAttempts("w1 1, attempt 1", "begin slow")
		},
		faulttest.WhenOneClient: loseWorker(faulttest.Rule{Fault: faulttest.CutBefore, Client: "w1"}),
		faulttest.WhenOneObject: func(t *testing.T) {
			p := newFaultedPress(t, time.Minute)
			p.beginSlow()
			cut := p.proxy.Inject(faulttest.Rule{Fault: faulttest.CutBefore, Contains: "w1 1, attempt 1", Times: 2})
			if p.expectAttempts("w1 1, attempt 1", "begin slow"); cut.Hits() != 2 {
				t.Errorf("the outcome was cut %d times, want 2", cut.Hits())
			}
		},
	})
}
