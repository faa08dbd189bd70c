package session

import (
	"testing"
	"time"
)

func TestFramesThatHaveWaitedThroughAFreezeAreNoSignOfLife(t *testing.T) {
	const lease = 3
	var h hearing
	for _, c := range []struct{ read, want time.Duration }{
		{1, 1}, {4, 4},
		{20, 4}, {20, 4}, {22, 4}, // the first freeze
		{40, 4}, {42, 4}, // another one, before the doubt has ended
		{43, 43}, {44, 44},
	} {
		if h.note(c.read, lease); h.last() != c.want {
			t.Errorf("after a frame at %d: got %d, want %d", c.read, h.last(), c.want)
		}
	}
}
