package proxy_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/holdfast-io/holdfast/internal/base/idle"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/actionmodel"
	"github.com/holdfast-io/holdfast/internal/node/demand"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: the stop of an idle user function loses, refuses and repeats nothing. Method: the relay before the
// user function stands for its process, or for its Service. One blamed attempt would make a dead letter.

// briefly is an idle time that is over between most commands.
const briefly = time.Millisecond

func newStrictRig(t *testing.T) *rig {
	t.Parallel()
	return startRig(t, server.CloudstateConfig{AttemptsMax: 1})
}

// awaitRelease waits until the proxy has no user function.
func (p *process) awaitRelease() {
	p.t.Helper()
	livetest.Eventually(p.t, "the user function is released", func() bool { return p.hasMetric("function_connected", 0) })
}

// scaleDown ends the user function once it is released.
func (p *process) scaleDown() {
	p.t.Helper()
	p.awaitRelease()
	p.f.switchTo("")
}

// awaitDemand waits until the server knows of work for the application, or of none.
func (r *rig) awaitDemand(some bool) {
	r.t.Helper()
	livetest.Eventually(r.t, fmt.Sprint("there is demand: ", some), func() bool {
		var a demand.Answer
		_ = json.Unmarshal([]byte(r.http(http.MethodGet, "/v1/demand")), &a)
		return len(a.Demand) == 1 && a.Demand[0].String() == "cloudstate/default" && (a.Demand[0].Count > 0) == some
	})
}

func (r *rig) wantNoDeadLetter() {
	r.t.Helper()
	if got := r.http(http.MethodGet, "/v1/dead-letters"); strings.Contains(got, "cloudstate") {
		r.t.Errorf("got the dead letters %s, want none", got)
	}
}

// supervise stops and starts the user function as package runner does, with random pauses between the steps.
func (p *process) supervise(gate *idle.Gate, random *rand.Rand) {
	background(p.t, func(ctx context.Context) error {
		pause := func() { retry.Sleep(ctx, time.Duration(random.Int64N(int64(2*briefly)))) }
		for gate.CloseWhenIdle(ctx, briefly) && ctx.Err() == nil {
			pause()
			p.Release(ctx)
			p.f.switchTo("")
			pause()
			select {
			case <-gate.Demanded():
			case <-ctx.Done():
			}
			gate.Open()
			pause()
			p.f.switchTo(p.f.direct)
		}
		return nil
	})
}

// sendOne adds an x to an entity of model.Sourced, in one of several ways. It reports whether an action did that.
func (p *process) sendOne(random *rand.Rand, key string) (byAction bool) {
	var err error
	switch random.IntN(6) {
	case 0:
		_, err = p.call(sourced("sum", "emit x"))
	case 1:
		_, err = p.call(sourced("sum", "emit x"), proxy.HeaderIdempotencyKey, key)
	case 2:
		_, err = p.call(sourced(key, "effect "+to("sum", "x")))
	case 3:
		_, err = p.call(sourced(key, "forward "+to("sum", "x")))
	case 4:
		p.emit("sum", "x")
	default:
		_, err = p.call(action(await(to("sum", "x")), reply("")))
		byAction = true
	}
	if err != nil {
		p.t.Errorf("%s: %v", key, err)
	}
	return byAction
}

func TestCommandsThatRaceWithIdleStopsRunExactlyOnce(t *testing.T) {
	for seed := range uint64(fulltest.Count(2, 6)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r, c := newStrictRig(t), proxy.Config{Idle: briefly}
			if seed%2 == 0 {
				c.Gate = idle.NewGate()
			}
			p, random := r.join(c), rand.New(rand.NewPCG(seed, 0))
			var actions atomic.Int64
			if c.Gate != nil {
				p.supervise(c.Gate, rand.New(rand.NewPCG(seed, 1)))
			}
			const rounds, callers = 12, 3
			for round := range rounds {
				var calling sync.WaitGroup
				for caller := range callers {
					random := rand.New(rand.NewPCG(random.Uint64(), 0))
					calling.Go(func() {
						time.Sleep(time.Duration(random.Int64N(int64(5 * briefly))))
						if p.sendOne(random, fmt.Sprint(round, "-", caller)) {
							actions.Add(1)
						}
					})
				}
				if calling.Wait(); round%3 == 0 { // so many stops are certain, also on a busy machine
					p.awaitRelease()
				}
			}
			want := strings.Repeat("x", rounds*callers)
			p.await("sum", want)
			p.awaitRelease()
			p.want(want, sourced("sum"))
			r.wantNoDeadLetter()
			p.wantRuns(rounds*callers, int(actions.Load()))
		})
	}
}

// wantRuns counts the handlers that have run for sendOne. The state alone would not show a repeat.
func (p *process) wantRuns(changes, actions int) {
	p.t.Helper()
	for _, out := range seen[*wire.EventSourcedStreamOut](p.f) {
		if reply := out.GetReply(); len(reply.GetEvents()) > 0 && strings.HasSuffix(reply.Events[0].TypeUrl, ".Persisted") {
			changes--
		}
	}
	for _, in := range seen[*wire.ActionCommand](p.f) {
		if in.Payload.MessageIs(new(actionmodel.Request)) {
			actions--
		}
	}
	if changes != 0 || actions != 0 {
		p.t.Errorf("got %d changes and %d actions too many", -changes, -actions)
	}
}

func TestProxyReportsDemandAndHoldsCallsWhileItsFunctionIsAbsent(t *testing.T) {
	r, f := newStrictRig(t), newFunction(t)
	f.switchTo("")
	p := &process{Proxy: proxy.New(proxy.Config{Server: r.address, UserFunction: f.address, Logger: quiet, Idle: briefly}), t: t, f: f}
	background(t, p.Run)
	r.awaitDemand(true)
	wantIn(t, fmt.Sprint(p.Ready()), "no user function")
	f.switchTo(f.direct)
	p.awaitReadiness("<nil>")
	p.scaleDown()
	r.awaitDemand(false)
	if err := p.Ready(); err != nil || len(seen[*wire.ProxyInfo](f)) != 1 {
		t.Errorf("got %v and %d discoveries, want a ready proxy that its probes do not wake", err, len(seen[*wire.ProxyInfo](f)))
	}
	var caller sync.WaitGroup
	caller.Go(func() { p.want("1", sourced("a", "emit 1")) })
	r.awaitDemand(true)
	f.switchTo(f.direct)
	caller.Wait()
	if !p.hasMetric("function_start_seconds_count", 2) {
		t.Error("the two starts are not counted")
	}
}

func TestEventWakesTheFunction(t *testing.T) {
	r := newStrictRig(t)
	f := r.consuming(map[string]string{model.Sourced + "/Process": `in {topic: "entities"}`})
	p := startProxy(t, r.address, f, proxy.Config{Idle: briefly})
	p.scaleDown()
	r.publish("entities", sourced("a", "emit 1"))
	livetest.Eventually(t, "the event waits in the proxy", func() bool { return p.hasMetric("commands_in_progress", 1) })
	r.awaitDemand(true)
	f.switchTo(f.direct)
	livetest.Eventually(t, "the entity has its command", func() bool { return len(f.commands("a")) == 1 })
	p.want("1", sourced("a"))
	r.wantNoDeadLetter()
}

func TestNewConsumerGetsOldEventsAcrossIdleStops(t *testing.T) {
	r := newStrictRig(t)
	old := r.joinWith(nil)
	const entities = 10
	for n := range entities {
		old.emit(fmt.Sprint(n), "x")
	}
	old.stop()
	p := r.join(proxy.Config{Idle: briefly / 10})
	for n := range entities {
		livetest.Eventually(t, "each event arrives without a call", func() bool { return len(p.f.commands(fmt.Sprint(n))) == 1 })
	}
}

func TestOpenStreamKeepsTheFunctionAndIdleStreamsEndInOrder(t *testing.T) {
	gate := idle.NewGate()
	p := newStrictRig(t).join(proxy.Config{Idle: briefly, Gate: gate})
	shows, cancel := p.watch(`id: "c"`)
	shows("0")
	p.want("1", sourced("a", "emit 1"))
	soon, stop := context.WithTimeout(t.Context(), 20*briefly)
	defer stop()
	if gate.CloseWhenIdle(soon, briefly) {
		t.Fatal("the gate has closed before an open stream")
	}
	cancel()
	gate.CloseWhenIdle(t.Context(), briefly)
	p.Release(t.Context())
	for _, metric := range []string{"crdt_passivated_entities_total", "eventsourced_passivated_entities_total", "function_idle_stops_total"} {
		if !p.hasMetric(metric, 1) {
			t.Errorf("%s is not 1", metric)
		}
	}
	gate.Open()
	p.wantCRDT("1", "c", addOne)
}

// The scaler has stopped the pod just before the demand came, and the proxy still reaches it.
func TestScaleDownThatCrossesACommandIsNoCrash(t *testing.T) {
	r := newStrictRig(t)
	f := newFunction(t)
	p := startProxy(t, r.address, f, proxy.Config{Idle: briefly})
	p.awaitRelease()
	var ends atomic.Int64
	on(f, func(_ context.Context, in *wire.EventSourcedStreamIn) error {
		if in.GetCommand() != nil && ends.Add(1) <= 5 { // the scale-down, and the four crashes that a command survives
			f.switchTo(f.direct)
		}
		return nil
	})
	p.want("1", sourced("a", "emit 1"))
}

func TestFunctionThatDoesNotComeBackFailsCallsButNoStoredCommand(t *testing.T) {
	var log livetest.Buffer
	r := newStrictRig(t)
	f := r.consuming(map[string]string{model.Sourced + "/Process": `in {topic: "entities"}`})
	p := startProxy(t, r.address, f, proxy.Config{Idle: briefly, CommandTimeout: time.Second, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	p.scaleDown()
	r.publish("entities", sourced("a", "emit 1"))
	p.wantError(codes.Unavailable, "no user function at "+f.address, sourced("b"))
	p.awaitReadiness("no user function")
	livetest.Eventually(t, "the log names the problem", func() bool { return strings.Contains(log.String(), "has not started in time") })
	f.switchTo(f.direct)
	p.await("a", "1")
	p.awaitReadiness("<nil>")
	r.wantNoDeadLetter()
}

func TestFunctionMayComeBackWithOtherServices(t *testing.T) {
	r, f := newStrictRig(t), newFunction(t)
	p := startProxy(t, r.address, f, proxy.Config{Idle: briefly})
	first := p.Spec()
	p.awaitRelease()
	if err := p.Wake(t.Context()); err != nil || p.Spec() != first {
		t.Errorf("got %v, or another spec for the same function", err)
	}
	p.awaitRelease()
	on(f, func(_ context.Context, s *wire.EntitySpec) error { s.Entities = s.Entities[3:4]; return nil })
	p.wantError(codes.Unimplemented, "no longer has this method", sourced("a"))
	p.awaitRelease()
	once(f, func(s *wire.EntitySpec) { s.Entities[0].ServiceName = "no.Such" })
	var caller sync.WaitGroup
	caller.Go(func() { _ = p.Wake(t.Context()) })
	p.awaitReadiness("no.Such")
	f.switchTo(f.direct)
	caller.Wait()
	p.want("1", sourced("a", "emit 1"))
}
