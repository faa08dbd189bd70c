package node

import (
	"testing"
	"time"
)

func TestEvenALogGroupThatNeverRestsSearchesForGarbage(t *testing.T) {
	for name, c := range map[string]struct {
		now         writes
		least, most time.Duration
	}{
		"at rest":         {writes{}, time.Minute, 10 * time.Minute},
		"with few writes": {writes{position: 1}, 10 * time.Minute, 10 * time.Minute},
		"busy":            {writes{position: 1, publications: 1}, 10 * time.Minute, time.Hour},
	} {
		least, most := passPause(0, writes{}, c.now), passPause(time.Hour, writes{}, c.now)
		if least != c.least || most != c.most {
			t.Errorf("%s: got pauses from %v to %v, want %v to %v", name, least, most, c.least, c.most)
		}
	}
}
