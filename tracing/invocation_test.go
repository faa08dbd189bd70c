package tracing

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	sdk "go.opentelemetry.io/otel/sdk/trace"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/servicetest"
	"github.com/holdfast-io/holdfast/server"
)

func TestInvocationContinuesTheTraceOfItsCaller(t *testing.T) {
	var header atomic.Value
	service := livetest.NewUnstartedServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		header.Store(r.Header.Get("Traceparent"))
		servicetest.Deployment{}.ServeHTTP(w, r)
	}))
	service.Start()
	defer service.Close()
	spans := serve(t, t.TempDir(), func(s *server.Server, c *holdfast.ClientContext) error {
		body := strings.NewReader(`{"uri":"` + service.URL + `","use_http_11":true}`)
		livetest.Direct(s.Handler()).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/deployments", body))
		_, err := nested.Call(c, "o-1", 0)
		return err
	}, func(c *server.Config) {
		c.Services.Listen, c.AllowedURLs = server.ListenOff, []string{service.URL}
		c.App = holdfast.NewApp("shop", nested.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) {
			_, err := holdfast.NewObjectHandler[servicetest.Job, *int]("Keyed", "do").Call(ctx, "k", servicetest.Job{})
			return 0, err
		}))
	})
	spans = slices.DeleteFunc(spans, func(s sdk.ReadOnlySpan) bool { return strings.HasPrefix(s.Name(), "turn ") })
	expect(t, spans, "activity invocation-attempt 1", "activity invocation-attempt 1", "run Keyed/do 0", "run nested 0", "wait timer 0",
		"workflow Keyed/do 0", "workflow nested 0")
	if !slices.ContainsFunc(spans, func(s sdk.ReadOnlySpan) bool {
		c := s.SpanContext()
		return s.Name() == "activity invocation-attempt" && header.Load() == "00-"+c.TraceID().String()+"-"+c.SpanID().String()+"-01"
	}) {
		t.Errorf("the service got the traceparent %q, want that of its attempt", header.Load())
	}
}
