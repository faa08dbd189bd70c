package proxy_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/crdtmodel"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

func parsed[T proto.Message](m T, text string) T {
	if err := prototext.Unmarshal([]byte(text), m); err != nil {
		panic(err)
	}
	return m
}

// serveCRDT passes on each state as a count, or as "yes/voters".
func (p *process) serveCRDT(ctx context.Context, method string, request proto.Message, each func(string), headers ...string) error {
	return p.Serve(ctx, &proxy.Call{Method: p.Spec().Method(model.CRDT, method), Headers: metadata.Pairs(headers...), Input: model.Pack(request).Value,
		Send: func(m *cloudstate.Message) error {
			var r crdtmodel.Response
			err := proto.Unmarshal(m.Payload.Value, &r)
			if v := r.State.GetVote(); v != nil {
				each(fmt.Sprintf("%d/%d", v.VotesFor, v.TotalVoters))
			} else {
				each(fmt.Sprint(r.State.GetPncounter().GetValue()))
			}
			return err
		}})
}

// crdt runs an action, and returns the state or the error.
func (p *process) crdt(id, action string, headers ...string) (state string) {
	request := parsed(new(crdtmodel.Request), fmt.Sprintf("id: %q actions {%s}", id, action))
	if err := p.serveCRDT(p.t.Context(), "Process", request, func(s string) { state = s }, headers...); err != nil {
		return status.Convert(err).Message()
	}
	return state
}

func (p *process) wantCRDT(want, id, action string, headers ...string) {
	p.t.Helper()
	if got := p.crdt(id, action, headers...); got != want {
		p.t.Errorf("%s of %s: got %q, want %q", action, id, got, want)
	}
}

// watch starts a streamed command. The function await waits for its latest state or its code.
func (p *process) watch(request string) (await func(string), cancel func()) {
	var latest atomic.Value
	cancel = background(p.t, func(ctx context.Context) error {
		err := p.serveCRDT(ctx, "ProcessStreamed", parsed(new(crdtmodel.StreamedRequest), request), func(s string) { latest.Store(s) })
		latest.Store(status.Code(err).String())
		return nil
	})
	return func(want string) {
		p.t.Helper()
		livetest.Eventually(p.t, "the watcher has "+want, func() bool { return latest.Load() == want })
	}, cancel
}

const addOne = "update {pncounter {change: 1}}"

func crdtPath(id string) string {
	for _, e := range model.Spec().Entities {
		if e.ServiceName == model.CRDT && e.PersistenceId != "" {
			return "/v1/entities/cloudstate-crdt/default%2F" + e.PersistenceId + "%2F" + id
		}
	}
	return "/v1/entities/cloudstate-crdt/default%2F" + model.CRDT + "%2F" + id
}

func TestCRDTKeepsConcurrentChangesAcrossRestarts(t *testing.T) {
	r := newRig(t)
	a, b, late := r.join(proxy.Config{}), r.join(proxy.Config{}), r.join(proxy.Config{})
	late.wantCRDT("1", "c", addOne)
	var callers sync.WaitGroup
	for _, p := range []*process{a, a, b} {
		callers.Go(func() {
			for range 50 {
				p.crdt("c", addOne)
			}
		})
	}
	callers.Wait()
	a.wantCRDT("151", "c", "")
	r.stop()
	r.start()
	late.wantCRDT("151", "c", "")
	if !late.hasMetric("crdt_loaded_snapshots_total", 1) {
		t.Error("no snapshot has replaced the deltas")
	}
	r.join(proxy.Config{}).wantCRDT("151", "c", "")
	wantIn(t, r.http(http.MethodGet, crdtPath("c")), `"crdt":{"type":"PNCounter","value":151}`)
}

func TestEveryProxySeesAnAcknowledgedChange(t *testing.T) {
	r := newRig(t)
	a, b := r.join(proxy.Config{}), r.join(proxy.Config{})
	for n, consistency := range []string{"LOCAL", "MAJORITY", "ALL"} {
		a.wantCRDT(fmt.Sprint(n+1), "c", "update {pncounter {change: 1} write_consistency: "+consistency+"}")
		b.wantCRDT(fmt.Sprint(n+1), "c", "")
	}
	a.wantCRDT("4", "c", addOne, proxy.HeaderIdempotencyKey, "k")
	b.wantCRDT("4", "c", addOne, proxy.HeaderIdempotencyKey, "k")
	once(a.f, func(*wire.CrdtStreamOut) { a.f.switchTo(a.f.direct) })
	a.wantCRDT("5", "c", addOne)
}

func TestWatchersFollowAnotherProxyUpToTheDeletion(t *testing.T) {
	r := newRig(t)
	a, b := r.join(proxy.Config{PassivateAfter: time.Millisecond}), r.join(proxy.Config{})
	endless, _ := a.watch(`id: "c"`)
	ending, _ := a.watch(`id: "c" end_state {pncounter {value: 1}} effects {id: "` + to("log", "x") + `"}`)
	endless("0")
	ending("0")
	b.wantCRDT("1", "c", addOne)
	endless("1")
	ending("OK")
	a.await("log", "x")
	b.wantCRDT("1", "c", "delete {}")
	endless("Unknown")
	a.wantCRDT("Entity deleted", "c", addOne)
	b.wantCRDT("Entity deleted", "c", addOne, proxy.HeaderIdempotencyKey, "k")
	wantIn(t, r.http(http.MethodGet, crdtPath("c")), `"deleted":true`)
}

func TestVotesEndWithTheirCommandFunctionOrProxy(t *testing.T) {
	t.Parallel()
	r := startRig(t, server.CloudstateConfig{Lease: time.Second})
	a, b := r.join(proxy.Config{}), r.join(proxy.Config{})
	const present = `id: "Vote" initial_update {vote {self_vote: true}} cancel_update {vote {}}`
	watcher, _ := a.watch(`id: "Vote"`)
	_, cancel := b.watch(present)
	watcher("1/2")
	cancel()
	watcher("0/2")

	voter, _ := b.watch(present)
	watcher("1/2")
	b.f.switchTo(b.f.direct)
	voter("Unavailable")
	watcher("0/2")

	b.crdt("Vote", "update {vote {self_vote: true}}")
	watcher("1/2")
	b.stop()
	watcher("0/1")
}

func TestCancellationFollowsAcknowledgedChanges(t *testing.T) {
	r := newRig(t)
	a, b := r.join(proxy.Config{}), r.join(proxy.Config{})
	watcher, cancel := a.watch(`id: "c"`)
	watcher("0")
	b.wantCRDT("1", "c", addOne)
	cancel()
	got := seen[*wire.CrdtStreamIn](a.f)
	if last := got[len(got)-2:]; last[0].GetDelta() == nil || last[1].GetStreamCancelled() == nil {
		t.Errorf("got %v, want the change and then the cancellation", last)
	}
}

func TestWatcherThatDoesNotReadDelaysNoCommand(t *testing.T) {
	p := newRig(t).join(proxy.Config{})
	on(p.f, func(_ context.Context, m *wire.CrdtStreamOut) error {
		if reply := m.GetStreamedMessage().GetClientAction().GetReply(); reply != nil {
			reply.Payload.TypeUrl = strings.Repeat("x", 6<<20) + reply.Payload.TypeUrl
		}
		return nil
	})
	changes := sync.OnceFunc(func() {
		for n := range 6 {
			p.wantCRDT(fmt.Sprint(n+1), "c", addOne)
		}
	})
	if err := p.serveCRDT(t.Context(), "ProcessStreamed", &crdtmodel.StreamedRequest{Id: "c"}, func(string) { changes() }); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("got error %v, want ResourceExhausted", err)
	}
}

// updating returns a hook that replaces the change of a reply.
func updating(delta string) func(*wire.CrdtStreamOut) {
	return func(m *wire.CrdtStreamOut) {
		m.GetReply().StateAction = parsed(new(wire.CrdtStateAction), "update {"+delta+"}")
	}
}

func TestInvalidReplyOfCRDTChangesNothing(t *testing.T) {
	p := newRig(t).join(proxy.Config{})
	p.wantCRDT("1", "c", addOne)
	for want, poison := range map[string]func(*wire.CrdtStreamOut){
		"command id 99":          func(m *wire.CrdtStreamOut) { m.GetReply().CommandId = 99 },
		"is not streamed":        func(m *wire.CrdtStreamOut) { m.GetReply().Streamed = true },
		"for command 99":         func(m *wire.CrdtStreamOut) { parsed(m, "streamed_message {command_id: 99}") },
		"a Flag for a PNCounter": updating("flag {}"),
		"adds -1 to a GCounter":  updating("gcounter {increment: 18446744073709551615}"),
		"without a type":         updating("ormap {added {}}"),
	} {
		once(p.f, poison)
		wantIn(t, p.crdt("c", addOne), want)
		reports := seen[*wire.UserFunctionError](p.f)
		wantIn(t, reports[len(reports)-1].Message, want)
		p.wantCRDT("1", "c", "")
	}
	once(p.f, func(m *wire.CrdtStreamOut) {
		updating("gset {added {}}")(m)
		m.GetReply().StateAction.GetUpdate().GetGset().Added[0].Value = make([]byte, 4<<20-32) // too large only with the rest of an Init
	})
	wantIn(t, p.crdt("large", ""), "lets the CRDT grow")
}

// The first delta of each case is the init of a second proxy, which then gets one delta for the rest.
func TestAnotherProxyGetsTheDifferenceOfEachType(t *testing.T) {
	r := newRig(t)
	a, b := r.join(proxy.Config{}), r.join(proxy.Config{})
	elements := strings.NewReplacer("#x", `{type_url: "t" value: "x"}`, "#y", `{type_url: "t" value: "y"}`, "#z", `{type_url: "t" value: "z"}`)
	for n, c := range [][2]string{
		{"gcounter {}; gcounter {increment: 2}; gcounter {increment: 3}", "gcounter {increment: 5}"},
		{"pncounter {change: 1}; pncounter {change: -3}", "pncounter {change: -3}"},
		{"flag {}; flag {value: true}; flag {}", "flag {value: true}"},
		{"gset {added #x}; gset {added [#x, #y]}", "gset {added #y}"},
		{"orset {added [#x, #y]}; orset {removed #x added #z}", "orset {removed #x added #z}"},
		{"orset {added [#x, #y]}; orset {cleared: true added #z}", "orset {cleared: true added #z}"},
		{"lwwregister {value #x}; lwwregister {value #y}; lwwregister {value #z clock: REVERSE}", "lwwregister {value #y}"},
		{"lwwregister {value #x}; lwwregister {value #y clock: CUSTOM_AUTO_INCREMENT}; lwwregister {value #z clock: CUSTOM}", "lwwregister {value #y}"},
		{"ormap {added {key #x delta {flag {}}}}; ormap {updated [{key #x delta {flag {value: true}}}, {key #y delta {flag {}}}]}", "ormap {updated {key #x delta {flag {value: true}}}}"},
		{"ormap {added {key #x delta {gcounter {increment: 2}}}}; ormap {cleared: true added {key #x delta {gcounter {}}}}", "ormap {removed #x added {key #x delta {gcounter {}}}}"},
	} {
		id, before, deltas := fmt.Sprint(n), len(seen[*wire.CrdtStreamIn](b.f)), strings.Split(elements.Replace(c[0]), ";")
		for i, delta := range deltas {
			once(a.f, updating(delta))
			if a.crdt(id, ""); i == 0 || i == len(deltas)-1 {
				b.crdt(id, "")
			}
		}
		got := seen[*wire.CrdtStreamIn](b.f)[before:]
		if !proto.Equal(got[0].GetInit().GetDelta(), parsed(new(wire.CrdtDelta), deltas[0])) || !proto.Equal(got[2].GetDelta(), parsed(new(wire.CrdtDelta), elements.Replace(c[1]))) {
			t.Errorf("%s: got %v, want %s", c[0], got, c[1])
		}
	}
	a.crdt("6", "")
	if !slices.ContainsFunc(seen[*wire.CrdtStreamIn](a.f), func(m *wire.CrdtStreamIn) bool { return m.GetDelta().GetLwwregister() != nil }) {
		t.Error("the user function keeps a write that has lost")
	}
}

// The library for JavaScript streams a change before the reply that has it.
func TestWatcherSeesNoChangeBeforeItsCommit(t *testing.T) {
	p := newRig(t).join(proxy.Config{})
	on(p.f, func(_ context.Context, m *wire.CrdtStreamOut) error {
		if reply := m.GetReply(); reply.GetCommandId() == 2 {
			m.Message = &wire.CrdtStreamOut_StreamedMessage{StreamedMessage: &wire.CrdtStreamedMessage{CommandId: 1, ClientAction: reply.ClientAction}}
		} else if reply == nil {
			parsed(m, `failure {description: "boom"}`)
		}
		return nil
	})
	var got []string
	err := p.serveCRDT(t.Context(), "ProcessStreamed", &crdtmodel.StreamedRequest{Id: "c"}, func(state string) {
		if got = append(got, state); len(got) == 1 {
			p.wantCRDT("boom", "c", addOne)
		}
	})
	if len(got) != 1 || status.Code(err) != codes.Unavailable {
		t.Errorf("got %v and error %v, want the first state and Unavailable", got, err)
	}
}
