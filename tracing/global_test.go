package tracing

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/propagation"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// libraryTracer is made before any server, as instrumented libraries do it.
var libraryTracer = otel.Tracer("library")

// serveInstrumented runs an activity with a span of its own, and returns the server's spans and the injected headers.
func serveInstrumented(t *testing.T) ([]sdk.ReadOnlySpan, propagation.MapCarrier) {
	t.Helper()
	headers := propagation.MapCarrier{}
	spans := serve(t, t.TempDir(), func(_ *server.Server, c *holdfast.ClientContext) error {
		_, err := orders.Call(c, "o-1", 0)
		return err
	}, with(orders.Handle(func(ctx *holdfast.WorkflowContext, n int) (int, error) { return ship.Call(ctx, n) }),
		pay.Handle(func(*holdfast.UpdateContext[int], int) (int, error) { return 0, nil }),
		ship.Handle(func(ctx context.Context, n int) (int, error) {
			ctx, span := libraryTracer.Start(ctx, "own")
			defer span.End()
			otel.GetTextMapPropagator().Inject(ctx, headers)
			return pay.Call(holdfast.ClientFrom(Continue(ctx)), "front", n)
		})))
	return spans, headers
}

func TestSpansOfAnActivityJoinItsTraceInEachServerOfAProcess(t *testing.T) {
	for range 2 {
		spans, headers := serveInstrumented(t)
		own := named(t, spans, "own")[0]
		if got, want := own.Parent().SpanID().String(), idOf(named(t, spans, "activity ship")[0]); got != want {
			t.Errorf("the activity's span has the parent %s, want the attempt %s", got, want)
		}
		if got, want := headers.Get("traceparent"), traceparent(own.SpanContext()); got != want {
			t.Errorf("got the header %q, want %q", got, want)
		}
		if got := named(t, spans, "till pay")[0].Parent().SpanID().String(); got != idOf(own) {
			t.Errorf("the call has the parent %s, want the activity's span %s", got, idOf(own))
		}
	}
}

// Globals cannot be unset, so the test runs in a process of its own.
func TestProgramKeepsItsOwnProviderAndPropagator(t *testing.T) {
	const inChild = "HOLDFAST_TEST_OWN_GLOBALS"
	if os.Getenv(inChild) == "" {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run", t.Name())
		child.Env = append(os.Environ(), inChild+"=1")
		if out, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return
	}
	recorder := tracetest.NewSpanRecorder()
	provider := sdk.NewTracerProvider(sdk.WithSpanProcessor(recorder))
	otel.SetTracerProvider(provider)
	otel.SetTextMapPropagator(propagation.Baggage{})
	spans, headers := serveInstrumented(t)
	if got, want := named(t, recorder.Ended(), "own")[0].Parent().SpanID().String(), idOf(named(t, spans, "activity ship")[0]); got != want {
		t.Errorf("the activity's span has the parent %s, want the attempt %s", got, want)
	}
	if otel.GetTracerProvider() != provider || len(headers) > 0 {
		t.Errorf("got the provider %T and the headers %v, want the program's own", otel.GetTracerProvider(), headers)
	}
}

// serveWithLog runs a server whose log has only warnings, in JSON, and returns that log.
func serveWithLog(t *testing.T, use func(*server.Server, *holdfast.ClientContext) error) string {
	t.Helper()
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	logger := slog.New(slog.NewJSONHandler(file, &slog.HandlerOptions{Level: slog.LevelWarn}))
	serve(t, t.TempDir(), use, func(c *server.Config) { c.Logger = logger })
	log, err := os.ReadFile(file.Name())
	if err != nil {
		t.Fatal(err)
	}
	return string(log)
}

func TestLostSpansAndComplaintsOfTheSDKAreRareWarningsOfTheServer(t *testing.T) {
	var exports atomic.Int64
	refusing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		exports.Add(1)
		w.WriteHeader(http.StatusBadRequest)
	}))
	defer refusing.Close()
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", refusing.URL)
	t.Setenv("OTEL_EXPORTER_OTLP_TIMEOUT", "soon")
	t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "1")
	log := serveWithLog(t, func(_ *server.Server, c *holdfast.ClientContext) error {
		livetest.Eventually(t, "ten exports", func() bool {
			_, err := pay.Call(c, "front", 0)
			return err == nil && exports.Load() >= 10
		})
		return nil
	})

	// From 1.48 on, the exporter names the variable in place of its value.
	ofTimeout := strings.Contains(log, "soon") || strings.Contains(log, "OTEL_EXPORTER_OTLP_TIMEOUT")
	if lost := strings.Count(log, `"level":"WARN","msg":"spans were lost`); lost == 0 || lost > 3 || !ofTimeout {
		t.Errorf("got the log %s, want few warnings of lost spans, and one of the timeout", log)
	}
}

func TestFlawedResourceAttributesDoNotStopAServer(t *testing.T) {
	t.Setenv("OTEL_RESOURCE_ATTRIBUTES", "team=shop,")
	var off server.Config
	OpenTelemetry()(&off)
	if _, _, err := off.Trace(app().Program().Describe()); err != nil {
		t.Errorf("without tracing: got %v, want no error", err)
	}
	if log := serveWithLog(t, begin); !strings.Contains(log, "check OTEL_RESOURCE_ATTRIBUTES") {
		t.Errorf("with tracing: got the log %q, want a warning", log)
	}
	if resource := serve(t, t.TempDir(), begin)[0].Resource().String(); !strings.Contains(resource, "team=shop") {
		t.Errorf("got the resource %s, want the sound attribute", resource)
	}
}
