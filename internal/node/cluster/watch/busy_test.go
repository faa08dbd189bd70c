package watch

import (
	"testing"
	"time"
)

func TestBusyNodeGetsMoreTimeWhileItHasItsSession(t *testing.T) {
	for connected, want := range map[bool]time.Duration{true: SilentBusy, false: Gone} {
		o := newObserver()
		o.node.Report = "reports " + WordBusy
		o.look(time.Minute, true)
		o.node.Connected = connected
		last := o.now
		if got := o.look(time.Minute, false) - last; got <= want || got > want+BeatEvery {
			t.Errorf("with connected %v: dead after %v, want just after %v", connected, got, want)
		}
	}
}
