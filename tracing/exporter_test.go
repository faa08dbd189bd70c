package tracing

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel/sdk/trace/tracetest"
)

// Goal: settings that deliver spans keep doing so. Version 1.48.0 of otlptracehttp changes each behaviour below,
// so go.mod keeps both exporters at 1.47.0.

func exportOne(ctx context.Context, t *testing.T, endpoint string) error {
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", endpoint)
	exporter, err := newExporter()
	if err != nil {
		t.Fatal(err)
	}
	return errors.Join(exporter.ExportSpans(ctx, tracetest.SpanStubs{{Name: "a"}}.Snapshots()), exporter.Shutdown(t.Context()))
}

func TestExporterToleratesUntidySettings(t *testing.T) {
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/traces" || r.Header.Get("Key") != "a" {
			w.WriteHeader(http.StatusBadRequest)
		}
	}))
	defer web.Close()
	for _, c := range []struct{ endpoint, insecure, headers string }{
		{strings.Replace(web.URL, "http:", "https:", 1), "true", "key=a"},
		{web.URL, "", "key=a%0A"},
		{web.URL + "//", "", "key=a"},
	} {
		t.Setenv("OTEL_EXPORTER_OTLP_INSECURE", c.insecure)
		t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", c.headers)
		if err := exportOne(t.Context(), t, c.endpoint); err != nil {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestTimeoutOfTheExporterDoesNotEndItsRetries(t *testing.T) {
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "12")
		w.WriteHeader(http.StatusTooManyRequests)
	}))
	defer web.Close()
	t.Setenv("OTEL_EXPORTER_OTLP_TIMEOUT", "20")
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if err := exportOne(ctx, t, web.URL); ctx.Err() == nil {
		t.Errorf("got %v, want an export that waits for its retry", err)
	}
}

func TestExporterDoesNotWaitForACollectorThatIsDown(t *testing.T) {
	web := httptest.NewServer(http.NotFoundHandler())
	web.Close()
	if err := exportOne(t.Context(), t, web.URL); err == nil || errors.Is(err, context.DeadlineExceeded) || strings.Contains(err.Error(), "retry") {
		t.Errorf("got %v, want a failure without retries, which would delay a shutdown", err)
	}
}
