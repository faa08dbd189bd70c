//go:build integration

package proxy_test

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/testkit/faulttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// The connection passes no answer for most of the command's timeout, while new ones work, as with several processes at one port.
func TestCommandThatBlocksOneOfSeveralProcessesRunsOnce(t *testing.T) {
	fulltest.Slow(t, "waits for most of a command's timeout")
	const timeout = 30 * time.Second
	r := newRig(t)
	f := newFunction(t)
	faults := faulttest.New(t, faulttest.Config{Target: f.direct})
	f.switchTo(faults.Address())
	p := startProxy(t, r.address, f, proxy.Config{CommandTimeout: timeout})
	busy := faults.Inject(faulttest.Rule{Fault: faulttest.Trickle, Contains: "blocker", Times: 1, Pause: time.Hour})
	defer time.AfterFunc(timeout*3/4, busy.End).Stop()
	p.want("a", sourced("blocker", "emit a"))
	if got := len(f.commands("blocker")); got != 1 || busy.Hits() != 1 {
		t.Errorf("got %d commands and %d blocked connections, want 1 and 1", got, busy.Hits())
	}
}
