package tracing

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

func TestInheritedAttemptHasOneSpanForItsEarlierOwner(t *testing.T) {
	for deaths, want := range []string{"activity ship 2 outcome_unknown", "activity ship 2 interrupted"} {
		recorder := tracetest.NewSpanRecorder()
		p := &traced{Program: succeeding{}, tracer: sdk.NewTracerProvider(sdk.WithSpanProcessor(recorder)).Tracer("")}
		task := msg.Task{Activity: "ship", Attempt: 2, Asked: 1, Due: 2, Traceparent: "00-00000000000000000000000000000001-0000000000000002-01"}
		p.Perform(t.Context(), &msg.TaskRun{Task: task, Inherited: true, Trial: msg.Trial{Deaths: uint8(deaths)}}, nil)
		expect(t, recorder.Ended(), "activity ship 2", want)
	}
}

type succeeding struct{ program.Program }

func (succeeding) Perform(context.Context, *msg.TaskRun, func(msg.Payload)) *msg.TaskOutcome {
	return &msg.TaskOutcome{}
}

func TestNextLeaderReportsAnAttemptWhoseOutcomeIsUnknown(t *testing.T) {
	fulltest.Drill(t)
	var listeners []net.Listener
	var addresses []string
	for range 3 {
		l := livetest.Listen(t)
		listeners, addresses = append(listeners, l), append(addresses, l.Addr().String())
	}
	all, stopAll := context.WithTimeout(t.Context(), time.Minute)
	var running sync.WaitGroup
	defer running.Wait()
	defer stopAll()
	var first atomic.Int32 // the replica of the first attempt, from 1
	var servers []*server.Server
	var recorders []*tracetest.SpanRecorder
	begun := make(chan struct{})
	for n, l := range listeners {
		life, stop := context.WithCancel(all)
		defer stop()
		config := server.Config{DataDir: t.TempDir(), Partitions: 2, Listen: server.ListenOff, Logger: slog.New(slog.DiscardHandler), ShutdownTimeout: 100 * time.Millisecond,
			Replicas: strings.Join(addresses, ","), Advertise: addresses[n], Heartbeat: 200 * time.Millisecond,
			ListenForReplicas: func(context.Context, string, string) (net.Listener, error) { return l, nil }}
		with(orders.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) { return ship.Call(ctx, 0) }),
			ship.Handle(func(context.Context, int) (int, error) {
				if first.CompareAndSwap(0, int32(n+1)) {
					stop()
					close(begun)
					<-all.Done()
				}
				return 0, nil
			}))(&config)
		recorders = append(recorders, tracetest.NewSpanRecorder())
		OpenTelemetry(sdk.WithSpanProcessor(recorders[n]))(&config)
		s, err := server.New(config)
		if err != nil {
			t.Fatal(err)
		}
		servers = append(servers, s)
		running.Go(func() { _ = s.Run(life) }) // the first leader abandons its activity
	}
	_, err := orders.Submit(servers[0].Client().With(all), "o-1", 0) // the answer may be lost with the leader
	select {
	case <-begun:
	case <-all.Done():
		t.Fatal("the activity has not begun:", err)
	}
	if _, err := orders.Result(servers[first.Load()%3].Client().With(all), "o-1"); err != nil {
		t.Fatal(err)
	}
	var spans []sdk.ReadOnlySpan
	for _, recorder := range slices.Delete(recorders, int(first.Load()-1), int(first.Load())) {
		spans = append(spans, recorder.Ended()...)
	}
	expect(t, named(t, spans, "activity ship"), "activity ship 1", "activity ship 1 outcome_unknown")
}
