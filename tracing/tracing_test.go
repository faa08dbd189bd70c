package tracing

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.opentelemetry.io/otel/attribute"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// dieIn has the data directory of a process that kills itself in an activity.
const dieIn = "HOLDFAST_TEST_DIE_IN"

var (
	tills  = holdfast.NewEntity[int]("till")
	pay    = holdfast.NewUpdate[int, int](tills, "pay")
	ship   = holdfast.NewActivity[int, int]("ship")
	orders = holdfast.NewWorkflow[int, int]("order")
	goOn   = holdfast.NewSignal[int](orders, "go")
	nested = holdfast.NewWorkflow[int, int]("nested")
)

func app() *holdfast.App {
	return holdfast.NewApp("shop",
		pay.Handle(func(*holdfast.UpdateContext[int], int) (int, error) { return 0, nil }),
		ship.Handle(func(ctx context.Context, _ int) (int, error) {
			if os.Getenv(dieIn) != "" {
				_ = launcher.Signal(os.Getpid(), syscall.SIGKILL)
				<-ctx.Done()
			}
			if holdfast.AttemptFrom(ctx).Number == 1 {
				return 0, errors.New("no lorry")
			}
			return 0, nil
		}, holdfast.Retry{First: time.Millisecond}),
		nested.Handle(func(ctx *holdfast.WorkflowContext, depth int) (int, error) {
			if depth == 0 {
				return 0, nil
			}
			return nested.Call(ctx, "child", depth-1)
		}),
		orders.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) {
			_, _ = ship.Call(ctx, 0)
			_, _ = holdfast.Step(ctx, "weigh", weigh, holdfast.Retry{First: time.Millisecond, Attempts: 2})
			_ = ctx.Sleep(time.Millisecond)
			_, _ = holdfast.NewPromise[int](ctx).Await(ctx)
			_, _ = goOn.Receive(ctx).Await(ctx)
			return pay.Call(ctx, "front", 0)
		}).Locks(func(int) []holdfast.Ref { return []holdfast.Ref{tills.Ref("front")} }))
}

// weigh panics in its first attempt, and fails without a span in its context.
func weigh(ctx context.Context) (int, error) {
	if holdfast.AttemptFrom(ctx).Number == 1 {
		panic("no scales")
	}
	if span, ok := trace.SpanFromContext(ctx).(sdk.ReadOnlySpan); !ok || span.Name() != "activity weigh" {
		return 0, errors.New("no span")
	}
	return 0, nil
}

// serve runs a server while use runs, and returns its spans.
func serve(t *testing.T, dir string, use func(*server.Server, *holdfast.ClientContext) error, options ...server.Option) []sdk.ReadOnlySpan {
	t.Helper()
	recorder := tracetest.NewSpanRecorder()
	config := server.Config{App: app(), DataDir: dir, Partitions: 2, Listen: server.ListenOff, Logger: slog.New(slog.DiscardHandler)}
	for _, option := range append(options, OpenTelemetry(sdk.WithSpanProcessor(recorder))) {
		option(&config)
	}
	s, err := server.New(config)
	if err != nil {
		t.Fatal(err)
	}
	stop := livetest.Serve(t, s)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	err = use(s, s.Client().With(ctx))
	cancel()
	if err = errors.Join(err, stop()); err != nil {
		t.Fatal(err)
	}
	return recorder.Ended()
}

// untilPromise starts the order unless it exists, and returns its promise.
func untilPromise(c *holdfast.ClientContext) (promise holdfast.PromiseRef[int], err error) {
	if _, err = orders.Submit(c, "o-1", 0); err != nil {
		return promise, err
	}
	for seen, err := range orders.Watch(c, "o-1") {
		for _, step := range seen.State.Pending {
			promise.ID = step.Promise
		}
		if err != nil || promise.ID != "" {
			return promise, err
		}
	}
	return promise, nil
}

func begin(_ *server.Server, c *holdfast.ClientContext) error {
	_, err := untilPromise(c)
	return err
}

// expect compares the spans other than turns of the workflow, whose number varies.
func expect(t *testing.T, spans []sdk.ReadOnlySpan, want ...string) {
	t.Helper()
	var got []string
	for _, s := range spans {
		attributes := attribute.NewSet(s.Attributes()...)
		attempt, _ := attributes.Value("holdfast.attempt")
		if !attributes.HasValue("holdfast.key") || s.SpanContext().TraceID() != spans[0].SpanContext().TraceID() {
			t.Errorf("%s has no key or another trace", s.Name())
		}
		if code, _ := attributes.Value("error.type"); s.Name() != "turn order" {
			got = append(got, strings.TrimSpace(fmt.Sprintln(s.Name(), attempt.AsInt64(), code.AsString())))
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRunIsOneTraceAcrossARestartAndReplayReportsNothing(t *testing.T) {
	dir, steps := t.TempDir(), httptest.NewRecorder()
	before := serve(t, dir, begin)
	restarted := time.Now()
	spans := append(before, serve(t, dir, func(s *server.Server, c *holdfast.ClientContext) error {
		promise, err := untilPromise(c)
		err = errors.Join(err, promise.Resolve(c, 0), goOn.Submit(c, "o-1", 0))
		_, failure := orders.Result(c, "o-1")
		livetest.Direct(s.Handler()).ServeHTTP(steps, httptest.NewRequest(http.MethodGet, "/v1/workflows/order/o-1/steps", nil))
		return errors.Join(err, failure)
	})...)
	expect(t, spans, "activity ship 1 failed", "activity ship 2", "activity weigh 1 panic", "activity weigh 2", "run order 0", "till pay 1",
		"wait lock 0", "wait promise 0", "wait signal go 0", "wait timer 0", "workflow order 0")
	for _, s := range spans {
		hasParent := slices.ContainsFunc(spans, func(other sdk.ReadOnlySpan) bool { return other.SpanContext().SpanID() == s.Parent().SpanID() })
		if hasParent == (s.Name() == "workflow order") || s.Name() == "till pay" && len(s.Links()) != 1 || s.Name() == "wait promise" && s.StartTime().After(restarted) {
			t.Errorf("%s: got a parent %v, links %v, start %v", s.Name(), hasParent, s.Links(), s.StartTime())
		}
	}
	if id := spans[0].SpanContext().TraceID().String(); !strings.Contains(steps.Body.String(), id) {
		t.Errorf("the steps lack the trace %s: %s", id, steps.Body)
	}
}

func TestResultOfAChildLinksToTheTurnThatStartedIt(t *testing.T) {
	spans := serve(t, t.TempDir(), func(_ *server.Server, c *holdfast.ClientContext) error {
		_, err := nested.Call(c, "parent", 1)
		return err
	})
	turns := slices.DeleteFunc(spans, func(s sdk.ReadOnlySpan) bool { return s.Name() != "turn nested" })
	first, links := turns[0].SpanContext().SpanID(), turns[len(turns)-1].Links()
	if len(links) != 1 || links[0].SpanContext.SpanID() != first {
		t.Errorf("the last turn has the links %v, want one to %v", links, first)
	}
}

func TestAttemptThatDiedIsReportedAtRecovery(t *testing.T) {
	if dir := os.Getenv(dieIn); dir != "" {
		serve(t, dir, begin)
	}
	dir := t.TempDir()
	child := exec.Command(os.Args[0], "-test.run", t.Name())
	child.Env = append(os.Environ(), dieIn+"="+dir)
	if out, err := child.CombinedOutput(); child.ProcessState.ExitCode() != -1 {
		t.Fatalf("the process was not killed: %v: %s", err, out)
	}
	expect(t, serve(t, dir, begin), "activity ship 1 failed", "activity ship 1 interrupted", "activity ship 2",
		"activity weigh 1 panic", "activity weigh 2", "wait timer 0")
}

func TestEnvironmentChoosesCollectorNameAndSampler(t *testing.T) {
	bodies := make(chan []byte, 100)
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		bodies <- body
	}))
	defer collector.Close()
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", collector.URL)
	t.Setenv("OTEL_SERVICE_NAME", "renamed")
	t.Setenv("OTEL_TRACES_SAMPLER", "parentbased_always_off")
	expect(t, serve(t, t.TempDir(), begin))
	const callers = "trace of callers" // the bytes of an id
	serve(t, t.TempDir(), func(s *server.Server, c *holdfast.ClientContext) error {
		return begin(s, s.Client().With(client.WithTraceparent(c, fmt.Sprintf("00-%x-0000000000000001-01", callers))))
	})
	var got string
	for len(bodies) > 0 {
		got += string(<-bodies)
	}
	for _, want := range []string{"renamed", "activity ship", callers} {
		if !strings.Contains(got, want) {
			t.Errorf("the collector has not got %q: %q", want, got)
		}
	}
}
