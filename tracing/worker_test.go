package tracing

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

func TestTraceLeadsThroughAQueueToAWorkerAndBack(t *testing.T) {
	worker := tracetest.NewSpanRecorder()
	shop := holdfast.NewApp("shop", ship.InQueue(holdfast.NewQueue("lorries"), nil),
		orders.Handle(func(ctx *holdfast.WorkflowContext, n int) (int, error) { return ship.Call(ctx, n) }),
		ship.Handle(func(ctx context.Context, n int) (int, error) { return pay.Call(holdfast.ClientFrom(ctx), "front", n) }, holdfast.Pool("drivers")),
		pay.Handle(func(*holdfast.UpdateContext[int], int) (int, error) { return 0, nil }))
	spans := serve(t, t.TempDir(), func(s *server.Server, c *holdfast.ClientContext) error {
		if _, err := orders.Submit(c, "o-1", 0); err != nil {
			return err
		}
		ctx, stop := context.WithCancel(c)
		ended, config := make(chan error), server.WorkConfig{App: shop, Pool: "drivers", Server: s.Addr(), Logger: slog.New(slog.DiscardHandler)}
		go func() { ended <- server.Work(ctx, config, OpenTelemetry(sdk.WithSpanProcessor(worker))) }()
		_, err := orders.Result(c, "o-1")
		stop()
		return errors.Join(err, <-ended)
	}, func(c *server.Config) { c.App, c.Listen = shop, "127.0.0.1:0" })

	expect(t, worker.Ended(), "activity ship 1")
	expect(t, append(spans, worker.Ended()...), "activity ship 1", "run order 0", "till pay 1", "workflow order 0")
	turns, attempt := named(t, spans, "turn order"), worker.Ended()[0]
	if got, want := attempt.Parent().SpanID().String(), idOf(turns[0]); got != want {
		t.Errorf("the attempt has the parent %s, want the turn %s that asked for it", got, want)
	}
	if got, want := named(t, spans, "till pay")[0].Parent().SpanID().String(), idOf(attempt); got != want {
		t.Errorf("the call of the worker has the parent %s, want the attempt %s", got, want)
	}
}
