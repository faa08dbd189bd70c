package tracing

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/frontend/kar"
	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/server"
)

// actors is an application for KAR with a sidecar. Its method outer calls inner of another actor,
// and its method first leaves a call of later in the queue of its own actor.
type actors struct {
	t     *testing.T
	port  atomic.Int64
	later chan struct{}
	got   sync.Map // the headers of the trace that each method has got
}

func (a *actors) call(id, method, session string, pragma ...string) {
	a.callFor(0, id, method, session, pragma...)
}

// callFor is call in the trace of a cause, unless that is 0.
func (a *actors) callFor(n cause, id, method, session string, pragma ...string) {
	address := "http://127.0.0.1:" + strconv.FormatInt(a.port.Load(), 10) + "/kar/v1/actor/A/" + id + "/call/" + method + "?session=" + url.QueryEscape(session)
	request, _ := http.NewRequestWithContext(a.t.Context(), http.MethodPost, address, strings.NewReader("[]"))
	request.Header, request.Close = http.Header{"Content-Type": {kar.ContentType}, "Pragma": pragma}, true
	if n > 0 {
		request.Header["Traceparent"], request.Header["Tracestate"] = []string{n.parent()}, []string{n.state()}
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil || response.Body.Close() != nil || response.StatusCode >= 300 {
		a.t.Errorf("call of %s: %v, %v", method, response, err)
	}
}

func (a *actors) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	method := r.URL.Path[strings.LastIndex(r.URL.Path, "/")+1:]
	a.got.Store(method, [2]string{r.Header.Get("Traceparent"), r.Header.Get("Tracestate")})
	switch method {
	case "busy":
		a.callFor(2, "a", "later", "", "async")
	case "outer":
		a.call("b", "inner", r.URL.Query().Get("session"))
	case "first":
		a.call("a", "later", "", "async")
	case "later":
		close(a.later)
	}
	w.Header().Set("Content-Type", kar.ContentType)
	_, _ = w.Write([]byte("{}"))
}

// serveKAR returns the spans of a server whose application is used by a function.
func serveKAR(t *testing.T, use func(context.Context, *actors)) []sdk.ReadOnlySpan {
	a := &actors{t: t, later: make(chan struct{})}
	web := httptest.NewServer(a)
	defer web.Close()
	return serve(t, t.TempDir(), func(s *server.Server, c *holdfast.ClientContext) error {
		exited, ended := make(chan struct{}), make(chan error)
		side, err := sidecar.New(sidecar.Config{App: "app", Types: []string{"A"}, Server: s.Addr(), Listen: "127.0.0.1:0", Application: web.Listener.Addr().String(),
			BusyTimeout: time.Minute, StartWithin: time.Minute, Logger: slog.New(slog.DiscardHandler), Exited: exited})
		if err != nil {
			return err
		}
		ctx, stop := context.WithCancel(c)
		go func() { ended <- side.Run(ctx) }()
		a.port.Store(int64(side.Port()))
		select {
		case <-side.Connected():
			use(ctx, a)
		case <-ctx.Done():
		}
		close(exited)
		stop()
		<-ended
		return nil
	}, func(c *server.Config) {
		c.Frontends, c.Listen = []server.Frontend{server.KAR(server.KARConfig{})}, "127.0.0.1:0"
	})
}

func TestCallOfKARIsOneTraceWithItsNestedCalls(t *testing.T) {
	spans := serveKAR(t, func(_ context.Context, a *actors) { a.call("a", "outer", "") })
	invoked, operate := named(t, spans, "kar-actor invoke"), named(t, spans, "kar-actor operate")[0]
	if len(invoked) != 2 {
		t.Fatalf("got %d invocations, want 2", len(invoked))
	}
	expectLinks(t, invoked[1], idOf(operate))
	for _, name := range []string{"kar-actor invoke", "kar-actor done", "kar-actor result", "activity kar-attempt"} {
		for _, s := range named(t, spans, name) {
			if s.SpanContext().TraceID() != invoked[0].SpanContext().TraceID() {
				t.Errorf("%s is in another trace", name)
			}
		}
	}
}

func TestQueuedCallOfKARIsNotInTheTraceOfTheCallBeforeIt(t *testing.T) {
	spans := serveKAR(t, func(ctx context.Context, a *actors) {
		a.call("a", "first", "")
		select {
		case <-a.later:
		case <-ctx.Done():
		}
		a.call("a", "last", "")
	})
	next, attempts := named(t, spans, "kar-actor next")[0], named(t, spans, "activity kar-attempt")
	expectLinks(t, next, idOf(named(t, spans, "kar-actor done")[0]))
	if next.Parent().IsValid() || attempts[1].Parent().SpanID().String() != idOf(next) {
		t.Errorf("next has the parent %v, and the attempt %v; want none and next", next.Parent().SpanID(), attempts[1].Parent().SpanID())
	}
}

func TestCallOfKARContinuesTheTraceOfItsClientAlsoAfterAQueue(t *testing.T) {
	var app *actors
	spans := serveKAR(t, func(ctx context.Context, a *actors) {
		app = a
		a.callFor(1, "a", "busy", "")
		select {
		case <-a.later:
		case <-ctx.Done():
		}
		a.call("a", "last", "")
	})
	for method, n := range map[string]cause{"busy": 1, "later": 2} {
		got, _ := app.got.Load(method)
		isItsAttempt := func(s sdk.ReadOnlySpan) bool {
			return got == [2]string{"00-" + n.trace() + "-" + idOf(s) + "-01", n.state()}
		}
		if !slices.ContainsFunc(named(t, spans, "activity kar-attempt"), isItsAttempt) {
			t.Errorf("%s: got %q, want the span of an attempt in trace %d", method, got, n)
		}
	}
}

func TestCommandOfCloudstateHasATurnAboveItsAttempt(t *testing.T) {
	recorder := tracetest.NewSpanRecorder()
	p := &traced{Program: cloudstate.Program{}, tracer: sdk.NewTracerProvider(sdk.WithSpanProcessor(recorder)).Tracer("")}
	target := cloudstate.EntityRef(cloudstate.KindValue, "app", "carts", "c")
	o := p.Turn(t.Context(), &msg.Turn{Mode: msg.ModeUpdate, Message: &msg.Message{
		Kind: msg.MessageSend, Target: target, Handler: cloudstate.HandlerInvoke, Traceparent: "00-00000000000000000000000000000001-0000000000000002-01",
		Payload: msg.Payload{Body: codec.Append(nil, &cloudstate.Command{Target: target, Service: "Cart", Method: "Add"})},
	}})
	turn := named(t, recorder.Ended(), "cloudstate-value invoke")[0]
	if expectLinks(t, turn, "0000000000000002"); len(o.Tasks) != 1 || !strings.Contains(o.Tasks[0].Traceparent, idOf(turn)) {
		t.Errorf("got the tasks %+v, want one below %s", o.Tasks, idOf(turn))
	}
}
