//go:build integration

package karcli_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Four actors are in a method of one second when a fifth ends the process, which a supervisor
// starts again. With eight attempts, the pause before the last one is longer than a restart.
func TestCulpritReachesQuarantineAndOtherCallsComplete(t *testing.T) {
	fulltest.Slow(t, "kills processes")
	t.Parallel()
	d := newDrill(t)
	d.address = livetest.FreeAddress(t)
	d.supervise("server", launcher.Config{Command: launcher.Self("serve", "--data", filepath.Join(d.dir, "data"), "--listen", d.address, "--partitions", "2", "--kar-attempts", "8")})
	c := d.caller()
	d.startReplicas(1, "Counter", os.Args[0])
	var calls sync.WaitGroup
	defer calls.Wait()
	for n := range 4 {
		calls.Go(func() {
			if got := d.invoke(c, fmt.Sprint("slow", n), "slow", filepath.Join(d.dir, fmt.Sprint("begun", n))); got != "1" {
				t.Errorf("slow%d: got %s, want 1", n, got)
			}
		})
	}
	livetest.Eventually(t, "four methods have begun", func() bool {
		begun, _ := filepath.Glob(filepath.Join(d.dir, "begun*"))
		return len(begun) == 4
	})
	d.request(c, &remote.Request{Kind: remote.RequestInvoke, Invocation: &remote.Invocation{Kind: remote.InvocationTell,
		Target: remote.Target{App: "drill", Type: "Counter", ID: "culprit"}, Path: "/exit", Body: []byte("[]")}})
	told, list := time.Now(), ""
	livetest.Eventually(t, "an invocation is in quarantine", func() bool {
		a, err := c.DoRequest(t.Context(), &remote.Request{Kind: remote.RequestQuarantined})
		if err != nil {
			t.Fatal(err)
		}
		list = string(a.Result.Body)
		return list != "[]"
	})
	if took := time.Since(told); strings.Count(list, "target") != 1 || !strings.Contains(list, "Counter[culprit]") || took > time.Minute {
		t.Errorf("got %s in quarantine after %v, want only the culprit, without the long pause of a gate", list, took)
	}
	calls.Wait()
	if _, out, errors := runKAR(t.Context(), d.address, "get", "-app", "drill", "-s", "waiting"); strings.Count(out, "\n") != 1 || !strings.HasSuffix(out, ": it is in quarantine\n") {
		t.Errorf("got the waiting invocations %q %s, want the culprit with its reason", out, errors)
	}
}
