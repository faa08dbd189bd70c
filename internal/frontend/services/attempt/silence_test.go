package attempt

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/services/registry"
	"github.com/holdfast-io/holdfast/internal/testkit/faulttest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// behindProxy leads the attempts through a proxy that answers each new connection, as other processes of a service would.
func (r *rig) behindProxy() *faulttest.Proxy {
	proxy := faulttest.New(r.T, faulttest.Config{Target: strings.TrimPrefix(r.deployment.URI, "http://")})
	r.deployment.URI = "http://" + proxy.Address()
	r.client.http2.period = 20 * time.Millisecond
	return proxy
}

func TestBusyProcessKeepsItsAttemptAndDelaysNoNewOne(t *testing.T) {
	t.Parallel()
	r := newRig(t, registry.Handler{}, sends(output("2"), end))
	proxy := r.behindProxy()
	r.leaveOneSlot()
	busy := proxy.Inject(faulttest.Rule{Fault: faulttest.Trickle, Times: 1, Pause: time.Hour})
	blocked := r.start("script")
	livetest.Eventually(t, "the handler runs", func() bool { return r.requests.Load() > 0 })
	r.wantOutput(r.start("good"), "1")
	livetest.Eventually(t, "several tests of the connection", func() bool { return proxy.Connections() > 6 || r.requests.Load() > 1 })
	busy.End()
	r.wantOutput(blocked, "2")
	if got := r.requests.Load(); got != 1 {
		t.Errorf("got %d attempts, want 1", got)
	}
	r.wantIdle()
}

func TestInvocationLeavesADeadConnectionAfterItsAbortTimeout(t *testing.T) {
	t.Parallel()
	r := newRig(t, registry.Handler{Inactivity: new(time.Duration), Abort: 500 * time.Millisecond}, sends(output("2"), end))
	dead := r.behindProxy().Inject(faulttest.Rule{Fault: faulttest.Silent, Times: 1})
	r.wantOutput(r.start("script"), "2")
	if dead.Hits() != 1 {
		t.Error("no connection has gone silent")
	}
	r.wantIdle()
}
