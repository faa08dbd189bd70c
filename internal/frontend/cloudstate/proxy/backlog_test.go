//go:build integration

package proxy_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: neither a wait behind other commands nor an orderly stop counts against a command.

// fanOut stores a side effect for each of a number of entities, whose ids begin with "target".
func (p *process) fanOut(count int) {
	var effects []string
	for i := range count {
		effects = append(effects, "effect "+to(fmt.Sprint("target", i), "x"))
	}
	p.want("", sourced("source", effects...))
}

// onTargets runs a handler for each command of those entities.
func (f *function) onTargets(handle func(context.Context)) {
	on(f, func(ctx context.Context, m *wire.EventSourcedStreamIn) error {
		if strings.HasPrefix(m.GetCommand().GetEntityId(), "target") {
			handle(ctx)
		}
		return nil
	})
}

// wantApplied waits until each of those entities has its event. It sends the user function nothing.
func (r *rig) wantApplied(count int) {
	for i := range count {
		var entity string
		livetest.Eventually(r.t, "the side effect ends", func() bool {
			entity = r.http(http.MethodGet, sourcedPath(fmt.Sprint("target", i)))
			return strings.Contains(entity, `["x"]`) || strings.Contains(entity, `"problem"`)
		})
		if strings.Count(entity, `["x"]`) != 1 {
			r.t.Fatalf("got %s, want one event", entity)
		}
	}
}

func TestBacklogThatOutlastsTheTimeoutRunsOnce(t *testing.T) {
	const effects = 60
	r := newRig(t)
	p := r.join(proxy.Config{CommandTimeout: 3 * time.Second})
	var processor sync.Mutex
	var runs atomic.Int64
	p.f.onTargets(func(context.Context) {
		processor.Lock()
		defer processor.Unlock()
		runs.Add(1)
		time.Sleep(100 * time.Millisecond)
	})
	p.fanOut(effects)
	r.wantApplied(effects)
	if runs.Load() != effects {
		t.Errorf("got %d runs, want %d", runs.Load(), effects)
	}
}

func TestBlockedFunctionGetsFewOfABacklog(t *testing.T) {
	const effects = 50
	r := newRig(t)
	blocked, unblock := context.WithCancel(t.Context())
	defer unblock()
	var sent, questions atomic.Int64
	var blocks atomic.Bool
	f := newFunction(t, grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error {
		if blocks.Load() {
			questions.Add(1)
			<-blocked.Done()
		}
		return nil
	}))
	p := startProxy(t, r.address, f, proxy.Config{})
	blocks.Store(true)
	f.onTargets(func(context.Context) {
		sent.Add(1)
		<-blocked.Done()
	})
	p.fanOut(effects)
	livetest.Eventually(t, "the backlog waits", func() bool { return questions.Load() > 0 && p.hasMetric("commands_in_progress", effects) })
	p.want("y", sourced("client", "emit y"), key, "k")
	if sent.Load() > 4 {
		t.Errorf("got %d side effects, want at most 4", sent.Load())
	}
	f.switchTo(f.direct) // those that wait go to the next connection
	unblock()
	r.wantApplied(effects)
}

func TestBlockedFunctionGetsAWholeBacklogWithoutOverloadControl(t *testing.T) {
	const effects = 50
	r := newRig(t)
	blocked, unblock := context.WithCancel(t.Context())
	defer unblock()
	var sent atomic.Int64
	var blocks atomic.Bool
	f := newFunction(t, grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error {
		if blocks.Load() {
			<-blocked.Done()
		}
		return nil
	}))
	p := startProxy(t, r.address, f, proxy.Config{NoOverloadControl: true, CommandTimeout: time.Hour})
	blocks.Store(true)
	f.onTargets(func(context.Context) {
		sent.Add(1)
		<-blocked.Done()
	})
	p.fanOut(effects)
	livetest.Eventually(t, "all side effects are sent", func() bool { return sent.Load() == effects })
	unblock()
	r.wantApplied(effects)
}

func TestSideEffectThatHangsByItselfIsGivenUp(t *testing.T) {
	r := newRig(t)
	p := r.join(proxy.Config{CommandTimeout: 3 * time.Second})
	p.f.stall("target0")
	p.fanOut(1)
	livetest.Eventually(t, "the side effect is given up", func() bool {
		return strings.Contains(r.http(http.MethodGet, sourcedPath("target0")), "has not replied within 3s")
	})
}

func TestFunctionThatStopsGracefullyFinishesItsCommandsAndEnds(t *testing.T) {
	r := newRig(t)
	for _, idle := range []time.Duration{0, time.Hour} {
		f := newFunction(t)
		listener := livetest.Listen(t)
		graceful := model.NewServer(grpc.UnaryInterceptor(f.unary), grpc.StreamInterceptor(f.stream))
		go func() { _ = graceful.Serve(listener) }()
		f.switchTo(listener.Addr().String())
		p := startProxy(t, r.address, f, proxy.Config{Idle: idle, CommandTimeout: time.Hour})
		p.want("", sourced("idle")) // its stream must not keep the function alive
		var ended atomic.Bool
		once(f, func(*wire.ActionResponse) {
			f.mu.Lock()
			f.to = f.direct
			f.mu.Unlock()
			go func() {
				graceful.GracefulStop()
				ended.Store(true)
			}()
			livetest.Eventually(t, "the next function is discovered", func() bool { return len(seen[*wire.EntitySpec](f)) == 2 })
		})
		got, err := p.invoke(t.Context(), model.Action, "ProcessStreamedOut", nil, action(reply("x")))
		if runs := len(seen[*wire.ActionCommand](f)); got != "x" || err != nil || runs != 1 {
			t.Errorf("idle %v: got %q and error %v after %d runs, want x after 1", idle, got, err, runs)
		}
		livetest.Eventually(t, "the function ends", ended.Load)
	}
}

func TestStoppingProxyFinishesItsSideEffectAndPassesOthersOn(t *testing.T) {
	r := newRig(t)
	first := r.join(proxy.Config{})
	resume := first.f.stall("target0")
	first.fanOut(1)
	livetest.Eventually(t, "the side effect runs", func() bool { return len(first.f.commands("target0")) == 1 })
	var stopping sync.WaitGroup
	stopping.Go(func() {
		first.Drain(t.Context())
		first.stop()
	})
	second := r.join(proxy.Config{})
	for i := range 10 {
		second.want("y", sourced(fmt.Sprint(i), "emit y"), key, "k")
	}
	resume()
	stopping.Wait()
	r.wantApplied(1)
	if got := len(second.f.commands("target0")); got != 0 {
		t.Errorf("the next proxy got the side effect %d times, want 0", got)
	}
}

func TestStopsOfProxiesDoNotCountAgainstASideEffect(t *testing.T) {
	t.Parallel()
	r := startRig(t, server.CloudstateConfig{AttemptsMax: 1})
	over, cancel := context.WithCancel(t.Context())
	cancel()
	for round := range 4 {
		f := newFunction(t)
		f.stall("target0")
		p := startProxy(t, r.address, f, proxy.Config{})
		if round == 0 {
			p.fanOut(1)
		}
		livetest.Eventually(t, "the side effect runs", func() bool { return len(f.commands("target0")) > 0 })
		if round%2 == 1 { // the user function gets the signal, too
			p.Dismiss()
			f.switchTo("")
			p.Drain(t.Context())
		} else {
			p.Drain(over)
		}
		p.stop()
	}
	r.join(proxy.Config{})
	r.wantApplied(1)
}
