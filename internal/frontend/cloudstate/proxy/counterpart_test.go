package proxy_test

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/testkit/faulttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// faulted is a proxy that reaches its user function through a faulty one.
type faulted struct {
	*process
	faults *faulttest.Proxy
}

func (r *rig) joinFaulted(timeout time.Duration) faulted {
	f := newFunction(r.t)
	faults := faulttest.New(r.t, faulttest.Config{Target: f.direct, HTTP: true})
	f.switchTo(faults.Address())
	return faulted{startProxy(r.t, r.address, f, proxy.Config{CommandTimeout: timeout}), faults}
}

// breakDuringCommand applies a fault while a handler runs. The handler continues when the command has returned.
func breakDuringCommand(fault faulttest.Fault) func(*testing.T) {
	return func(t *testing.T) {
		p := newRig(t).joinFaulted(0)
		p.want("a", sourced("x", "emit a"))
		returned, done := context.WithCancel(t.Context())
		once(p.f, func(*wire.EventSourcedStreamOut) {
			p.faults.Break(fault, "")
			<-returned.Done()
		})
		p.want("ab", sourced("x", "emit b"))
		done()
		p.want("abc", sourced("x", "emit c"))
	}
}

// nextStream selects the next stream of an event-sourced entity.
func nextStream(fault faulttest.Fault, pause time.Duration) faulttest.Rule {
	return faulttest.Rule{Fault: fault, Contains: "EventSourced", Times: 1, Pause: pause}
}

func TestUserFunctionThatHalfFails(t *testing.T) {
	faulttest.RunRow(t, "cloudstate", faulttest.Scenarios{
		faulttest.WhenClosed: breakDuringCommand(faulttest.CutAfter),
		faulttest.WhenSilent: func(t *testing.T) {
			fulltest.Slow(t, "waits for a silent connection")
			t.Run("with a command", whenSilentDuringCommand)
			t.Run("without commands", whenSilentAndIdle)
		},
		faulttest.WhenTrickling: func(t *testing.T) {
			whenOneStreamStalls(t, nextStream(faulttest.Trickle, time.Hour))
		},
		faulttest.WhenGoingAway: whenGoingAway,
		faulttest.WhenForeignPage: func(t *testing.T) {
			p := newRig(t).joinFaulted(0)
			page := p.faults.Inject(nextStream(faulttest.ForeignPage, 0))
			p.want("a", sourced("x", "emit a"))
			if p.want("a", sourced("x")); page.Hits() != 1 {
				t.Error("no stream has got the page")
			}
		},
		faulttest.WhenOneClient: whenOneProxyIsCutOff,
		faulttest.WhenOneObject: func(t *testing.T) { whenOneStreamStalls(t, nextStream(faulttest.Hang, 0)) },
	})
}

func whenGoingAway(t *testing.T) {
	p := newRig(t).joinFaulted(0)
	once(p.f, func(*wire.EventSourcedStreamOut) {
		p.faults.Break(faulttest.GoAway, "")
		p.await("other", "")
	})
	p.want("a", sourced("x", "emit a"))
	p.want("ab", sourced("x", "emit b"))
	if got := len(p.f.commands("x")); got != 2 {
		t.Errorf("got %d runs of two commands, want 2", got)
	}
}

func whenSilentDuringCommand(t *testing.T) {
	p := newRig(t).joinFaulted(12 * time.Second)
	p.want("a", sourced("x", "emit a"))
	once(p.f, func(*wire.EventSourcedStreamOut) { p.faults.Break(faulttest.Silent, "") })
	p.wantError(codes.DeadlineExceeded, "", sourced("x", "emit b"))
	p.want("ac", sourced("x", "emit c"))
}

func whenSilentAndIdle(t *testing.T) {
	p := newRig(t).joinFaulted(6 * time.Second)
	p.faults.Break(faulttest.Silent, "")
	livetest.Eventually(t, "the proxy is not ready", func() bool { return p.Ready() != nil })
	livetest.Eventually(t, "the proxy is ready again", func() bool { return p.Ready() == nil })
	p.want("a", sourced("x", "emit a"))
}

func whenOneStreamStalls(t *testing.T, rule faulttest.Rule) {
	p := newRig(t).joinFaulted(3 * time.Second)
	stall := p.faults.Inject(rule)
	failed := make(chan struct{})
	go func() {
		defer close(failed)
		p.wantError(codes.DeadlineExceeded, "", sourced("x", "emit a"))
	}()
	livetest.Eventually(t, "the stream stalls", func() bool { return stall.Hits() == 1 })
	p.want("b", sourced("y", "emit b"))
	<-failed
	p.faults.Inject(nextStream(faulttest.Trickle, time.Microsecond))
	p.want("c", sourced("x", "emit c"))
}

func whenOneProxyIsCutOff(t *testing.T) {
	r := newRig(t)
	first, second := r.joinFaulted(0), r.joinFaulted(0)
	first.want("a", sourced("x", "emit a"))
	cut := first.faults.Inject(faulttest.Rule{Fault: faulttest.CutBefore})
	livetest.Eventually(t, "the proxy is not ready", func() bool { return first.Ready() != nil })
	second.want("ab", sourced("x", "emit b"))
	if err := second.Ready(); err != nil {
		t.Error(err)
	}
	cut.End()
	livetest.Eventually(t, "the proxy is ready again", func() bool { return first.Ready() == nil })
	first.want("abc", sourced("x", "emit c"))
}
