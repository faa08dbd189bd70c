//go:build integration && invariants

package scenarios

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
)

// verdictOfWorlds keeps the failure of holdfasttest.Run from failing the test.
type verdictOfWorlds struct {
	testing.TB
	failure string
}

func (v *verdictOfWorlds) Fatalf(format string, args ...any) {
	v.failure = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestWorldsFindARunThatEndsBeforeItsReplyIsStored(t *testing.T) {
	defer invariant.Plant(invariant.None)
	invariant.Plant(invariant.EndBeforeReply)
	verdict, ended := &verdictOfWorlds{TB: t}, make(chan struct{})
	go func() {
		defer close(ended)
		s := &sales{counts: map[string]int{}}
		holdfasttest.Run(verdict, salesApp(), s.world, holdfasttest.AllFaults())
	}()
	<-ended
	if !strings.Contains(verdict.failure, "has got the answer unhandled, but the book has") {
		t.Errorf("got %q, want a request that is called unhandled although it has taken effect", verdict.failure)
	}
}
