package proxy_test

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/valuemodel"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: the guarantees of docs/cloudstate/guarantees.md. Method: a real server, proxies and the
// model in one process. Hooks change the messages of the model, and relays break connections.

type (
	sourcedIn  = *wire.EventSourcedStreamIn
	sourcedOut = *wire.EventSourcedStreamOut
)

const key = proxy.HeaderIdempotencyKey

func emits(n int) []string { return slices.Repeat([]string{"emit x"}, n) }

func TestEntityStartsFromSnapshotAndLaterEvents(t *testing.T) {
	r := newRig(t)
	p := r.join(proxy.Config{})
	p.want("xxxxxx", sourced("a", emits(6)...))
	once(p.f, func(m sourcedOut) { m.GetReply().Snapshot = nil })
	const later = 1500 // two pages
	state := strings.Repeat("x", 6+later)
	p.want(state, sourced("a", emits(later)...))

	next := r.join(proxy.Config{})
	next.want(state, sourced("a"))
	if in := seen[sourcedIn](next.f); in[0].GetInit().Snapshot.GetSnapshotSequence() != 6 || len(in) != later+2 {
		t.Errorf("got %v and %d messages, want the snapshot at 6, %d events and the command", in[0], len(in), later)
	}
	if !p.hasMetric("eventsourced_persisted_events_total", 6+later) || !next.hasMetric("eventsourced_loaded_snapshots_total", 1) {
		t.Error("the metrics lack the events or the snapshot")
	}
}

func TestIdleEntityIsPassivatedAndKeepsItsValue(t *testing.T) {
	r := newRig(t)
	p := r.join(proxy.Config{PassivateAfter: time.Millisecond})
	remove := &valuemodel.Request{Actions: []*valuemodel.RequestAction{{Action: &valuemodel.RequestAction_Delete{Delete: &valuemodel.Delete{}}}}}
	for n, state := range []string{"x", "xx"} {
		p.want(state, model.Append(model.Value, "", "x"))
		livetest.Eventually(t, "the stream has ended", func() bool { return len(seen[string](p.f)) == n+1 })
	}
	p.want("", remove)
	wantIn(t, r.http(http.MethodGet, "/v1/entities/cloudstate-value"), "[]")
	p.want("y", model.Append(model.Value, "", "y"))
}

func TestFailureOpensAnotherStreamOnlyWithRestart(t *testing.T) {
	r := newRig(t)
	for id, want := range map[string][]int64{"default": {1, 2, 3, 1}, "always": {1, 2, 1, 1}} {
		p := r.join(proxy.Config{RestartOnFailure: id == "always"})
		p.want("x", sourced(id, "emit x"))
		p.wantError(codes.Unknown, "plain", sourced(id, "fail plain"))
		p.wantError(codes.Unknown, "dirty", sourced(id, "emit y", "fail dirty"))
		p.want("x", sourced(id))
		if got := p.f.commands(id); !slices.EqualFunc(got, want, func(c *wire.Command, id int64) bool { return c.Id == id }) {
			t.Errorf("%s: got %v, want the ids %v", id, got, want)
		}
	}
}

func TestCommandWithoutReplyIsSentAgain(t *testing.T) {
	p := newRig(t).join(proxy.Config{})
	p.want("x", sourced("a", "emit x"))
	once(p.f, func(sourcedOut) { p.f.switchTo(p.f.direct) })
	p.want("xy", sourced("a", "emit y"))

	on(p.f, func(context.Context, sourcedOut) error { return fmt.Errorf("out of memory") })
	p.wantError(codes.Unknown, "given up after 5 attempts: the stream has ended without a reply: out of memory", sourced("b"))
	if a, b := len(p.f.commands("a")), len(p.f.commands("b")); a != 3 || b != 5 {
		t.Errorf("got %d and %d commands, want 3 and 5", a, b)
	}
}

func TestCommandsSurviveBrokenSessionsAndRestarts(t *testing.T) {
	t.Parallel()
	r := startRig(t, server.CloudstateConfig{Lease: time.Second})
	p := r.join(proxy.Config{})
	const callers, calls = 4, 12
	var all sync.WaitGroup
	for n := range callers {
		all.Go(func() {
			for i := range calls {
				p.want(strings.Repeat("x", i+1), sourced(fmt.Sprint(n), "emit x", "effect "+to("sink", "x")))
				if n == 0 && i == calls/2 {
					r.switchTo("")
					r.stop()
					r.start()
				} else if n == 0 && i%2 == 0 {
					r.switchTo(r.direct)
				}
			}
		})
	}
	all.Wait()
	p.await("sink", strings.Repeat("x", callers*calls))
	p.want(strings.Repeat("x", callers*calls), sourced("sink"), key, "after all queued commands")
}

func TestClientWaitsForSynchronousEffectsAndForwards(t *testing.T) {
	p := newRig(t).join(proxy.Config{})
	p.want("x", sourced("a", "emit x", "effect "+to("b", "1"), "await "+to("b", "2")))
	p.want("12", sourced("b"))
	p.want("xy34", sourced("a", "emit y", "await "+to("a", "3"), "forward "+to("a", "4")))
	p.want("v", sourced("a", "forward "+model.Route(model.Value, "c", "v")))
}

func TestSideEffectsAndForwardsOutliveTheirProxy(t *testing.T) {
	r := newRig(t)
	p := r.join(proxy.Config{})
	p.f.stall("b")
	var caller sync.WaitGroup
	caller.Go(func() {
		p.wantError(codes.Unavailable, "may have run", sourced("a", "emit x", "effect "+to("b", "1"), "await "+to("b", "2"), "forward "+to("b", "3")))
	})
	livetest.Eventually(t, "the first effect runs", func() bool { return len(p.f.commands("b")) > 0 })
	p.stop()
	caller.Wait()
	next := r.join(proxy.Config{})
	next.await("b", "123")
	next.want("x", sourced("a"))
}

func TestProxyWithoutUserFunctionHandsCommandsBack(t *testing.T) {
	r := newRig(t)
	p := r.join(proxy.Config{})
	p.want("1", sourced("a", "forward "+to("b", "1"))) // places b
	p.f.switchTo("")
	r.join(proxy.Config{}).want("12", sourced("c", "forward "+to("b", "2")))
	wantIn(t, fmt.Sprint(p.Ready()), "no ")
}

func TestSideEffectThatEndsUserFunctionIsGivenUp(t *testing.T) {
	t.Parallel()
	r := startRig(t, server.CloudstateConfig{AttemptsMax: 1})
	p := r.join(proxy.Config{})
	once(p.f, func(*wire.ValueEntityStreamOut) { p.f.switchTo("") })
	p.want("", sourced("a", "effect "+model.Route(model.Value, "b", "1")))
	livetest.Eventually(t, "there is a dead letter", func() bool { return strings.Contains(r.http(http.MethodGet, "/v1/dead-letters"), "given up") })
}

// The pool blames no attempt for the end of a proxy that had several. With --data it also forgets its
// suspects, so these side effects would end each later proxy.
func TestSideEffectsThatEndUserFunctionAndProxyAreGivenUp(t *testing.T) {
	t.Parallel()
	r := startRig(t, server.CloudstateConfig{AttemptsMax: 1})
	p := r.join(proxy.Config{})
	on(p.f, func(ctx context.Context, _ *wire.ValueEntityStreamOut) error { <-ctx.Done(); return ctx.Err() })
	p.want("", sourced("a", "effect "+model.Route(model.Value, "b", "1"), "effect "+model.Route(model.Value, "c", "1")))
	livetest.Eventually(t, "both side effects run", func() bool { return len(seen[*wire.ValueEntityStreamOut](p.f)) == 2 })
	p.f.switchTo("")
	p.FunctionEnded()
	p.stop()
	livetest.Eventually(t, "there are two dead letters", func() bool {
		letters := r.http(http.MethodGet, "/v1/dead-letters")
		return strings.Contains(letters, "tck-model/b") && strings.Contains(letters, "tck-model/c")
	})
}

// A side effect ends two user functions. Between them, it waits at a third proxy behind another command.
func TestAttemptThatIsNotSentDoesNotChangeTheCount(t *testing.T) {
	t.Parallel()
	r := startRig(t, server.CloudstateConfig{AttemptsMax: 2})
	join := func() *process {
		f := newFunction(t)
		f.stall("b")
		return startProxy(t, r.address, f, proxy.Config{})
	}
	awaitCommand := func(p *process) {
		livetest.Eventually(t, "a command of b runs", func() bool { return len(p.f.commands("b")) > 0 })
	}
	crash := func(p *process) {
		awaitCommand(p)
		p.f.switchTo("")
		livetest.Eventually(t, "the user function is away", func() bool { return p.Ready() != nil })
		p.FunctionEnded()
		p.stop()
	}
	first := join()
	first.want("", sourced("a", "effect "+to("b", "1")))
	awaitCommand(first)
	busy := join()
	var caller sync.WaitGroup
	caller.Go(func() { busy.wantError(codes.Unavailable, "no user function", sourced("b")) })
	awaitCommand(busy)
	crash(first)
	livetest.Eventually(t, "the side effect waits", func() bool { return busy.hasMetric("eventsourced_stashed_commands_total", 1) })
	crash(busy)
	caller.Wait()
	crash(join())
	livetest.Eventually(t, "there is a dead letter", func() bool { return strings.Contains(r.http(http.MethodGet, "/v1/dead-letters"), "after 2 attempts") })
}

func TestProxySurvivesItsLease(t *testing.T) {
	t.Parallel()
	r := startRig(t, server.CloudstateConfig{Lease: time.Second})
	p := r.join(proxy.Config{})
	resume := p.f.stall("b")
	p.want("", sourced("a", "effect "+to("b", "1")))
	livetest.Eventually(t, "the effect runs", func() bool { return len(p.f.commands("b")) > 0 })
	r.switchTo("")
	other := startProxy(t, r.direct, newFunction(t), proxy.Config{})
	other.await("b", "1")
	other.stop()
	resume()
	r.switchTo(r.direct)
	p.want("12", sourced("a", "forward "+to("b", "2")))
}

func TestIdempotencyKeyRunsCommandOnce(t *testing.T) {
	r := newRig(t)
	proxies := []*process{r.join(proxy.Config{}), r.join(proxy.Config{})}
	for n, p := range proxies {
		p.want("1", sourced("a", "emit x", "forward "+to("b", "1")), key, "k")
		p.want("12", action(forward(to("b", "2"))), key, "k", "traceparent", fmt.Sprint(n))
		p.wantError(codes.InvalidArgument, "another body", sourced("a", "emit y"), key, "k")
	}
	proxies[0].want("x", sourced("a"))
	proxies[0].want("123", sourced("b", "emit 3"), key, "k")
}

func TestInvalidReplyHarmsOneCommand(t *testing.T) {
	r := newRig(t)
	p := r.join(proxy.Config{})
	large := func(bytes int) *anypb.Any { return &anypb.Any{Value: make([]byte, bytes)} }
	poisons := map[string]func(sourcedOut){
		"command id 7, want 2":      func(m sourcedOut) { m.GetReply().CommandId = 7 },
		"a snapshot without events": func(m sourcedOut) { m.GetReply().Snapshot, m.GetReply().Events = large(1), nil },
		"neither a reply nor":       func(m sourcedOut) { m.Message = nil },
		"is too large":              func(m sourcedOut) { m.GetReply().Snapshot = large(13_000_000) },
		"bytes to store":            func(m sourcedOut) { m.GetReply().Snapshot = large(5 << 20) },
		"both a failure and": func(m sourcedOut) {
			m.GetReply().ClientAction.Action = &wire.ClientAction_Failure{Failure: &wire.Failure{}}
		},
		"forward to the unknown method no.Such/Thing": func(m sourcedOut) {
			m.GetReply().ClientAction.Action = &wire.ClientAction_Forward{Forward: &wire.Forward{ServiceName: "no.Such", CommandName: "Thing"}}
		},
	}
	n := 0
	for text, poison := range poisons {
		n++
		id := fmt.Sprint("poisoned", n)
		p.want("x", sourced(id, "emit x"))
		once(p.f, poison)
		p.wantError(codes.Unknown, text, sourced(id, "emit y", "effect "+to("other", "y")))
		wantIn(t, seen[*wire.UserFunctionError](p.f)[n-1].Message, text, id, model.Sourced)
		wantIn(t, r.http(http.MethodGet, sourcedPath(id)), `"problem"`, text)
		p.want("x", sourced(id))
		p.want("", sourced("other"))
	}
	if last := p.f.commands("other")[n-1]; last.Id != int64(n) || !p.hasMetric("eventsourced_failed_entities_total", n) {
		t.Errorf("got command %v of another entity, want id %d on its first stream, and as many failures in the metrics", last, n)
	}
}

func TestMessageThatUserFunctionRefusesIsNoInvalidReply(t *testing.T) {
	r := newRig(t)
	p := startProxy(t, r.address, newFunction(t, grpc.MaxRecvMsgSize(1000)), proxy.Config{})
	p.wantError(codes.Unknown, "the user function has refused a message", sourced("a", "emit "+strings.Repeat("x", 1000)))
	p.want("x", sourced("a", "emit x"))
}

func TestFailureOfEntityIsHiddenFromClient(t *testing.T) {
	r := newRig(t)
	p := r.join(proxy.Config{})
	once(p.f, func(m sourcedOut) {
		m.Message = &wire.EventSourcedStreamOut_Failure{Failure: &wire.Failure{Description: "secret"}}
	})
	p.wantError(codes.Unknown, "desc = Unexpected entity failure", sourced("a"))
	wantIn(t, r.http(http.MethodGet, sourcedPath("a")), "secret")
}

func TestCircleOfForwardsEnds(t *testing.T) {
	p := newRig(t).join(proxy.Config{})
	on(p.f, func(_ context.Context, m sourcedOut) error {
		m.GetReply().ClientAction.GetForward().Payload = model.Pack(sourced("a", "forward a"))
		return nil
	})
	p.wantError(codes.Unknown, "break the circle", sourced("a", "forward a"))
}

func TestSideEffectThatIsGivenUpCanBeDeliveredAgain(t *testing.T) {
	r := newRig(t)
	p := r.join(proxy.Config{})
	once(p.f, func(m *wire.ValueEntityStreamOut) { m.GetReply().CommandId = 7 })
	p.want("x", sourced("a", "emit x", "await "+model.Route(model.Value, "b", "1")))
	var letters string
	livetest.Eventually(t, "there is a dead letter", func() bool {
		letters = r.http(http.MethodGet, "/v1/dead-letters")
		return strings.Contains(letters, "a side effect of "+model.Sourced)
	})
	r.http(http.MethodPost, "/v1/dead-letters/"+regexp.MustCompile(`[0-9a-f]{32}`).FindString(letters)+"/redeliver")
	p.want("12", model.Append(model.Value, "b", "2"), key, "behind the letter")
}

func TestUserFunctionIsDiscoveredOncePerConnection(t *testing.T) {
	r, f := newRig(t), newFunction(t)
	once(f, func(s *wire.EntitySpec) { s.Entities = s.Entities[:1] })
	p := startProxy(t, r.address, f, proxy.Config{})
	request := sourced("a", "emit x", "forward "+model.Route(model.Value, "b", "v"))
	p.wantError(codes.Unknown, "unknown method", request)

	once(f, func(s *wire.EntitySpec) { s.Entities[0].ServiceName = "no.Such" })
	f.switchTo(f.direct)
	livetest.Eventually(t, "the proxy names the mistake", func() bool { return strings.Contains(fmt.Sprint(p.Ready()), "no.Such") })
	f.switchTo(f.direct)
	p.want("v", request)
	if got := len(seen[*wire.ProxyInfo](f)); got != 3 {
		t.Errorf("got %d discoveries, want 3", got)
	}
}

func TestInvalidFirstDiscoveryEndsProxy(t *testing.T) {
	f := newFunction(t)
	once(f, func(s *wire.EntitySpec) { s.Entities[0].ServiceName = "no.Such" })
	err := proxy.New(proxy.Config{Server: newRelay(t, "").address, UserFunction: f.address, Logger: quiet}).Run(t.Context())
	wantIn(t, fmt.Sprint(err), "no.Such")
	wantIn(t, fmt.Sprint(seen[*wire.UserFunctionError](f)), "no.Such")
}

func TestEntityThatStopsReadingSlowsOnlyItsCallers(t *testing.T) {
	p := newRig(t).join(proxy.Config{QueueMax: 3})
	resume := p.f.stall("slow")
	var callers sync.WaitGroup
	for range 3 {
		callers.Go(func() { p.want("", sourced("slow")) })
	}
	livetest.Eventually(t, "the queue is full", func() bool { return p.hasMetric("commands_in_progress", 3) })
	p.wantError(codes.ResourceExhausted, "3 commands", sourced("slow", "emit x"))
	p.wantError(codes.ResourceExhausted, "3 commands", sourced("slow", "emit x"), key, "k")
	p.want("x", sourced("other", "emit x"))
	resume()
	callers.Wait()
	p.want("x", sourced("slow", "emit x"), key, "k")
}

func TestCommandWithoutReplyTimesOut(t *testing.T) {
	p := newRig(t).join(proxy.Config{CommandTimeout: 100 * time.Millisecond})
	p.f.stall("slow")
	p.wantError(codes.DeadlineExceeded, "has not replied within 100ms", sourced("slow"))
	p.f.switchTo("")
	livetest.Eventually(t, "the user function is away", func() bool { return strings.Contains(fmt.Sprint(p.Ready()), "no user function") })
	p.wantError(codes.Unavailable, "no user function at "+p.f.address, sourced("a"))
}

func TestOperatorsSeeEntitiesAndCannotChangeThem(t *testing.T) {
	r := newRig(t)
	r.join(proxy.Config{}).want("teamilk", sourced("a/b", "emit tea", "emit milk"))
	wantIn(t, r.http(http.MethodGet, "/v1/entities/cloudstate-eventsourced"), `["default/event-sourced-tck-model/a/b"]`)
	wantIn(t, r.http(http.MethodDelete, sourcedPath("a/b")), "only be listed and inspected")
	wantIn(t, r.http(http.MethodPost, sourcedPath("a/b")+"/commit"), "only be listed and inspected")
	wantIn(t, r.http(http.MethodGet, sourcedPath("a/b")),
		`{"sequence":2,"type":"type.googleapis.com/cloudstate.tck.model.Persisted","bytes":"CgRtaWxr","fields":{"1":["milk"]}}`)
	wantIn(t, r.http(http.MethodGet, sourcedPath("missing")), "not_found")
	wantIn(t, r.http(http.MethodGet, "/v1/entities/cart"), "cloudstate-eventsourced")
}

func TestEntitiesGetOnlyNamedHeaders(t *testing.T) {
	p := newRig(t).join(proxy.Config{ForwardHeaders: []string{"X-User"}})
	p.want("", sourced("a"), "cookie", "secret")
	p.want("", sourced("a"), "cookie", "secret", "x-user", "ann")
	p.want("", sourced("a"), "cookie", "secret", "x-user", "ann", key, "k")
	for n, c := range p.f.commands("a") {
		if e := c.Metadata.GetEntries(); n == 0 && c.Metadata != nil || n > 0 && (len(e) != 1 || e[0].GetStringValue() != "ann") {
			t.Errorf("command %d: got %v, want only x-user", n, c.Metadata)
		}
	}
	p.want("x", action(reply("x")), "cookie", "secret")
	wantIn(t, seen[*wire.ActionCommand](p.f)[0].String(), "secret")
}

func TestCommandIsOneRecordAndReadIsNone(t *testing.T) {
	r := newRig(t)
	p := r.join(proxy.Config{})
	p.want("x", sourced("a", "emit x"))
	livetest.Eventually(t, "a read and a command make one record", func() bool { // a checkpoint may come between
		before := r.changedAt("a")
		p.want("x", sourced("a"))
		p.want("x", sourced("a", "emit "))
		return r.changedAt("a") == before+1
	})
}
