package tracing

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	sdk "go.opentelemetry.io/otel/sdk/trace"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a trace begins in the right place if no turn of a run, no request or no valid header begins it.

func serveDepot(t *testing.T, d *depot, app *holdfast.App, use func(*holdfast.ClientContext) error) []sdk.ReadOnlySpan {
	return serve(t, t.TempDir(), func(s *server.Server, c *holdfast.ClientContext) error {
		d.server = s
		return use(c)
	}, func(c *server.Config) { c.App = app })
}

func (d *depot) awaitText(path, text string) {
	d.t.Helper()
	livetest.Eventually(d.t, path+" has "+text, func() bool {
		body, _ := d.request(http.MethodGet, path, "", nil)
		return strings.Contains(body, text)
	})
}

func TestRunThatEndsInItsQueueHasASpanInItsTrace(t *testing.T) {
	line, d := holdfast.NewQueue("line"), &depot{t: t}
	app := holdfast.NewApp("shop", line.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}), orders.InQueue(line, nil),
		orders.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) { return goOn.Receive(ctx).Await(ctx) }))
	spans := serveDepot(t, d, app, func(c *holdfast.ClientContext) error {
		_, first := orders.Submit(c, "first", 0)
		_, second := orders.Submit(d.server.Client().With(client.WithTraceparent(c, cause(2).parent())), "second", 0)
		_, cancelled := d.request(http.MethodPost, "/v1/workflows/order/second/cancel", "", nil)
		d.awaitText("/v1/workflows/order/second", `"status":"cancelled"`)
		return errors.Join(first, second, cancelled)
	})
	var got []string
	for _, s := range spans {
		if s.SpanContext().TraceID().String() == cause(2).trace() {
			got = append(got, s.Name()+" below "+s.Parent().SpanID().String())
		}
	}
	if want := "enqueue order below 00000000000000ff"; len(got) != 1 || got[0] != want {
		t.Errorf("got %q, want only %q", got, want)
	}
}

func TestRunWithAnInvalidTraceparentIsOneTrace(t *testing.T) {
	for _, id := range []string{strings.Repeat("0", 32), strings.Repeat("A", 32), strings.Repeat("x", 32)} {
		d := &depot{t: t}
		spans := serveDepot(t, d, app(), func(*holdfast.ClientContext) error {
			_, err := d.request(http.MethodPost, "/v1/workflows/nested/a", "1", http.Header{"Traceparent": {"00-" + id + "-00000000000000ff-01"}})
			d.awaitText("/v1/workflows/nested/a", `"status":"completed"`)
			return err
		})
		for _, s := range append(named(t, spans, "turn nested"), named(t, spans, "run nested")...) {
			if want := spans[0].SpanContext().TraceID(); s.SpanContext().TraceID() != want {
				t.Errorf("with the id %s, %s is in trace %s, want %s", id, s.Name(), s.SpanContext().TraceID(), want)
			}
		}
	}
}

func TestEachRunOfAScheduleBeginsATrace(t *testing.T) {
	d := &depot{t: t}
	ran := make(chan struct{}, 2)
	app := holdfast.NewApp("shop", ship.Handle(func(context.Context, int) (int, error) {
		select {
		case ran <- struct{}{}:
		default:
		}
		return 0, nil
	}), nested.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) { return ship.Call(ctx, 0) }))
	spans := serveDepot(t, d, app, func(*holdfast.ClientContext) error {
		_, err := d.request(http.MethodPut, "/v1/schedules/nested/often", `{"every":"1s","input":0}`, http.Header{"Traceparent": {cause(1).parent()}})
		livetest.Eventually(t, "two runs have begun", func() bool { return err != nil || len(ran) == 2 })
		return err
	})
	roots := map[string]bool{}
	for _, s := range named(t, spans, "schedule nested") {
		roots[idOf(s)] = !s.Parent().IsValid()
	}
	for _, s := range named(t, spans, "workflow nested") {
		parent := s.Parent().SpanID().String()
		if !roots[parent] {
			t.Errorf("a run has the parent %s, want an unused root among %v", parent, roots)
		}
		roots[parent] = false
	}
}

func TestViewSinkWritesInATraceOfItsOwn(t *testing.T) {
	d, amounts := &depot{t: t}, holdfast.NewView[int, int]("amounts")
	app := holdfast.NewApp("shop", pay.Handle(func(ctx *holdfast.UpdateContext[int], n int) (int, error) {
		ctx.State = n
		return n, nil
	}), holdfast.Index(tills, amounts, 1, func(key string, n int, rows *holdfast.Rows[int, int]) { rows.Add(key, n, n) }))
	spans := serveDepot(t, d, app, func(*holdfast.ClientContext) error {
		traced := http.Header{"Traceparent": {cause(1).parent()}}
		_, paid := d.request(http.MethodPost, "/v1/entities/till/a/pay", "4711", traced)
		_, set := d.request(http.MethodPut, "/v1/sinks/out", `{"from":"view/amounts","to":"topic/rows"}`, traced)
		d.awaitText("/v1/topics/rows/events", "4711")
		return errors.Join(paid, set)
	})
	for _, s := range named(t, spans, "write out") {
		if s.Parent().IsValid() || s.SpanContext().TraceID().String() == cause(1).trace() {
			t.Errorf("got the parent %v, want a new trace", s.Parent())
		}
	}
}
