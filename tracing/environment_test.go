package tracing

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
)

func TestUnknownValuesAreIgnoredWithAWarning(t *testing.T) {
	var exported atomic.Bool
	web := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { exported.Store(true) }))
	defer web.Close()
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", web.URL)
	t.Setenv("OTEL_TRACES_EXPORTER", "OTLP, console")
	t.Setenv("OTEL_EXPORTER_OTLP_PROTOCOL", "thrift")
	t.Setenv("OTEL_PROPAGATORS", "b3")
	log := serveWithLog(t, begin)
	for _, value := range []string{"console", "thrift", "b3"} {
		if !strings.Contains(log, `"value":"`+value+`"`) {
			t.Errorf("got the log %s, want a warning about %s", log, value)
		}
	}
	if !exported.Load() {
		t.Error("the collector has got no spans")
	}
}

func TestVariableChoosesThePropagators(t *testing.T) {
	const both = "baggage traceparent tracestate"
	for value, want := range map[string]string{"": both, "b3": both, "b3,Baggage": "baggage", "tracecontext": "traceparent tracestate", "none": ""} {
		t.Setenv("OTEL_PROPAGATORS", value)
		if got := strings.Join(slices.Sorted(slices.Values(newPropagator().Fields())), " "); got != want {
			t.Errorf("%q: got the headers %q, want %q", value, got, want)
		}
	}
}
