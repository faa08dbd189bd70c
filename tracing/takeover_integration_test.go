//go:build integration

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
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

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
		replica := livetest.Start(s) // none is ready before a second one runs
		context.AfterFunc(life, replica.Cancel)
		running.Go(func() { _ = replica.Wait() }) // the first leader abandons its activity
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
