package attempt

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestTaskWithoutAPolicyPausesAsOneWithTheDefaults(t *testing.T) {
	omitted, written := new(Options).retry(), (&Options{Retry: &msg.Retry{}}).retry()
	for attempt := uint32(1); attempt <= 20; attempt++ {
		if got, want := omitted.Pause(attempt), written.Pause(attempt); got != want {
			t.Errorf("attempt %d: got %v, want %v", attempt, got, want)
		}
	}
}
