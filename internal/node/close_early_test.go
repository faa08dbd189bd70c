package node

import (
	"runtime"
	"testing"
	"testing/synctest"
)

// A node offers a log group to others just before it starts the loops, so a stop may come first.
func TestStopOfALogGroupWaitsUntilItsLoopsHaveStarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &group{started: make(chan struct{})}
		begun := make(chan struct{})
		g.unlisten = func() {
			close(begun)
			runtime.Goexit() // the group lacks the parts that the rest of the stop needs
		}

		go g.stop()
		synctest.Wait()
		select {
		case <-begun:
			t.Error("the stop has begun before the loops")
		default:
		}

		close(g.started)
		<-begun
	})
}
