//go:build integration

package proxy_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// The culprit takes longer than any pause between attempts, and the bystander longer still.
func TestOnlyTheCommandThatEndsItsFunctionIsGivenUp(t *testing.T) {
	fulltest.Slow(t, "its commands take seconds")
	p := newRig(t).join(proxy.Config{})
	on(p.f, func(_ context.Context, in *wire.EventSourcedStreamIn) error {
		switch in.GetCommand().GetEntityId() {
		case "culprit":
			time.Sleep(time.Second)
			p.f.switchTo(p.f.direct)
		case "bystander":
			time.Sleep(2 * time.Second)
		}
		return nil
	})
	var calls sync.WaitGroup
	defer calls.Wait()
	calls.Go(func() { p.wantError(codes.Unknown, "given up after 5 attempts", sourced("culprit")) })
	p.want("1", sourced("bystander", "emit 1"))
}
