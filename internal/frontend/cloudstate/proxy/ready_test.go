package proxy_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	health "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func (p *process) awaitReadiness(want string) {
	p.t.Helper()
	livetest.Eventually(p.t, "readiness is "+want, func() bool { return strings.Contains(fmt.Sprint(p.Ready()), want) })
}

func TestProxyIsNotReadyWhileItsUserFunctionHangsOrDoesNotServe(t *testing.T) {
	r := newRig(t)
	f := newFunction(t, grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
		if err := s.RecvMsg(new(health.HealthCheckRequest)); err != nil {
			return err
		}
		return s.SendMsg(&health.HealthCheckResponse{Status: health.HealthCheckResponse_SERVING})
	}))
	p, thawed := startProxy(t, r.address, f, proxy.Config{}), make(chan struct{})
	on(f, func(context.Context, *health.HealthCheckRequest) error { <-thawed; return nil })
	p.awaitReadiness("the user function at " + f.address + " is not ready: no answer for")
	close(thawed)
	p.awaitReadiness("<nil>")
	on(f, func(_ context.Context, answer *health.HealthCheckResponse) error {
		answer.Status = health.HealthCheckResponse_NOT_SERVING
		return nil
	})
	p.awaitReadiness("NOT_SERVING")
}

func TestProxyIsNotReadyWhileTheCommandsOfAllEntitiesTimeOut(t *testing.T) {
	const timeout = time.Second
	p := newRig(t).join(proxy.Config{CommandTimeout: timeout})
	on(p.f, func(ctx context.Context, in *wire.EventSourcedStreamIn) error {
		if in.GetCommand() != nil {
			<-ctx.Done()
		}
		return nil
	})
	timeOut := func(ids ...string) {
		var callers sync.WaitGroup
		for _, id := range ids {
			callers.Go(func() { p.wantError(codes.DeadlineExceeded, "has not replied", sourced(id)) })
		}
		callers.Wait()
	}
	timeOut("a", "b")
	if err := p.Ready(); err != nil && strings.Contains(err.Error(), "no command") {
		t.Errorf("after the timeouts of two entities: got %v", err)
	}
	var third sync.WaitGroup
	third.Go(func() { timeOut("c") })
	p.awaitReadiness("it has replied to no command of the last 3 entities within 1s")
	third.Wait()
	p.awaitReadiness("<nil>")
}
