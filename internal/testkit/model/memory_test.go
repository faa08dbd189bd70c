//go:build integration

package model

import (
	"runtime"
	"testing"
	"time"
	"weak"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a process can run any number of servers, one after the other. Method: a server works, restarts and stops,
// and the collector must then clear a weak pointer to it. Goroutines that are still ending, pools and finalizers
// each delay that by a collection or more, so the test waits for it.
func TestStoppedServerIsFreed(t *testing.T) {
	root, err := script.Parse("workflows\n  start run=r1 locks=a\n    call key=a\n  restart\n  write key=a\n  query to=r1\n")
	if err != nil {
		t.Fatal(err)
	}
	stopped := inBubble(t, root, func(t *testing.T, root *script.Node) weak.Pointer[server.Server] {
		s := newWorkflowSite(t, root)
		s.run()
		return weak.Make(s.server)
	})
	deadline := time.Now().Add(time.Minute)
	for collections := 1; time.Now().Before(deadline); collections++ {
		runtime.GC()
		if stopped.Value() == nil {
			t.Logf("freed by collection %d", collections)
			return
		}
	}
	t.Error("the stopped server is still reachable")
}
