package libraries

import (
	"context"
	"io"
	"testing"

	"github.com/sirupsen/logrus"
	"github.com/uptrace/opentelemetry-go-extra/otellogrus"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// TestUpgradedOtellogrusWorksWithOurOpenTelemetry uses the version that docs/guide/how-to/install.md recommends.
func TestUpgradedOtellogrusWorksWithOurOpenTelemetry(t *testing.T) {
	spans := tracetest.NewSpanRecorder()
	tracer := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans)).Tracer("shop")
	logger := logrus.New()
	logger.SetOutput(io.Discard)
	logger.AddHook(otellogrus.NewHook())

	order, ship := holdfast.NewWorkflow[void, void]("order"), holdfast.NewActivity[void, void]("ship")
	app := holdfast.NewApp("shop",
		order.Handle(func(ctx *holdfast.WorkflowContext, in void) (void, error) { return ship.Call(ctx, in) }),
		ship.Handle(func(ctx context.Context, _ void) (void, error) {
			ctx, span := tracer.Start(ctx, "ship")
			defer span.End()
			logger.WithContext(ctx).WithField("parcel", 7).Warn("late")
			return holdfast.None, nil
		}))

	holdfasttest.Once(t, app, func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		_, err := order.Call(c, "1", holdfast.None)
		check(t, err)
	})

	if got := spans.Ended(); len(got) != 1 || len(got[0].Events()) != 1 {
		t.Errorf("got the spans %+v, want one with the log entry as its event", got)
	}
}
