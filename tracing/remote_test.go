package tracing

import (
	"context"
	"errors"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	sdk "go.opentelemetry.io/otel/sdk/trace"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: one trace has the spans of both applications, and no span of another trace. Method: two servers with recorders
// of the SDK, and two runs whose requests wait behind each other.

// acrossServers runs a caller and a callee, and returns the spans of each.
func acrossServers(t *testing.T, callee, caller holdfast.Part, use func(*server.Server, *holdfast.ClientContext) error) (ofCallee, ofCaller []sdk.ReadOnlySpan) {
	t.Helper()
	listening := func(c *server.Config) { c.Listen = "127.0.0.1:0" }
	ofCallee = serve(t, t.TempDir(), func(s *server.Server, _ *holdfast.ClientContext) error {
		ofCaller = serve(t, t.TempDir(), use, with(caller, holdfast.Remote("partner", holdfast.Dial("http://"+s.Addr()), tills, nested)))
		return nil
	}, with(callee), listening)
	return ofCallee, ofCaller
}

// ancestry returns the names of a span and its parents among some spans, the root last.
func ancestry(spans []sdk.ReadOnlySpan, s sdk.ReadOnlySpan) []string {
	n := slices.IndexFunc(spans, func(parent sdk.ReadOnlySpan) bool { return parent.SpanContext().SpanID() == s.Parent().SpanID() })
	if n < 0 {
		return []string{s.Name()}
	}
	return append([]string{s.Name()}, ancestry(spans, spans[n])...)
}

func TestOneTraceSpansACallAndAChildInAnotherApplication(t *testing.T) {
	callee := holdfast.Parts{
		pay.Handle(func(*holdfast.UpdateContext[int], int) (int, error) { return 0, nil }),
		nested.Handle(func(*holdfast.WorkflowContext, int) (int, error) { return 0, nil }),
	}
	caller := orders.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) {
		if _, err := pay.Call(ctx, "front", 0); err != nil {
			return 0, err
		}
		return nested.Call(ctx, ctx.ID(), 0)
	})
	const state = "vendor=7"
	ofCallee, ofCaller := acrossServers(t, callee, caller, func(s *server.Server, c *holdfast.ClientContext) error {
		traced := client.WithTracestate(client.WithTraceparent(c, "00-000000000000000000000000000000aa-00000000000000ff-01"), state)
		_, err := orders.Call(s.Client().With(traced), "o-1", 0)
		return err
	})

	all := slices.Concat(ofCallee, ofCaller)
	for name, want := range map[string][]string{
		"till pay":   {"till pay", "turn order", "workflow order"},
		"run nested": {"run nested", "workflow nested", "turn remote.partner.nested", "workflow remote.partner.nested", "turn order", "workflow order"},
	} {
		if got := ancestry(all, named(t, ofCallee, name)[0]); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	for _, s := range all {
		if c := s.SpanContext(); c.TraceID() != all[0].SpanContext().TraceID() || c.TraceState().String() != state {
			t.Errorf("%s has the trace %v with %q, want that of the request", s.Name(), c.TraceID(), c.TraceState())
		}
	}
}

func TestEachMessageToAnotherApplicationKeepsItsTraceWhenItIsRedelivered(t *testing.T) {
	refusal := holdfast.NewError("closed", holdfast.Conflict)
	held := make(chan struct{})
	callee := holdfast.Parts{
		pay.Handle(func(*holdfast.UpdateContext[int], int) (int, error) {
			<-held
			return 0, refusal
		}),
		nested.Handle(func(*holdfast.WorkflowContext, int) (int, error) { return 0, nil }),
	}
	bill := holdfast.NewUpdate[int, int](holdfast.NewEntity[int]("clerk"), "bill")
	caller := bill.Handle(func(ctx *holdfast.UpdateContext[int], _ int) (int, error) {
		pay.Send(ctx, "front", 0)
		return 0, nil
	})

	ofCallee, ofCaller := acrossServers(t, callee, caller, func(s *server.Server, c *holdfast.ClientContext) error {
		_, first := bill.Call(c, "a", 0)
		_, second := bill.Call(c, "a", 0)
		close(held)
		hasLetters := func() bool { return answers(s, "GET", "/v1/dead-letters?kind=remote.partner", `"total":2`) }
		livetest.Eventually(t, "both messages have failed", hasLetters)
		if !answers(s, "POST", "/v1/bulk/dead-letters/redeliver?until=0s", `"done":2`) {
			t.Error("the dead letters were not redelivered")
		}
		livetest.Eventually(t, "both have failed again", hasLetters)
		return errors.Join(first, second)
	})

	parents := map[string]int{}
	for _, s := range named(t, ofCallee, "till pay") {
		parents[s.Parent().SpanID().String()]++
	}
	for _, s := range named(t, ofCaller, "clerk bill") {
		if parents[idOf(s)] != 2 {
			t.Errorf("got the parents %v, want %s twice", parents, idOf(s))
		}
	}
}

// answers reports whether the answer to a request has a text.
func answers(s *server.Server, method, path, text string) bool {
	w := httptest.NewRecorder()
	livetest.Direct(s.Handler()).ServeHTTP(w, httptest.NewRequestWithContext(context.Background(), method, "http://localhost"+path, nil))
	return strings.Contains(w.Body.String(), text)
}
