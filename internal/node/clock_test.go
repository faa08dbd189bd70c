//go:build integration

package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestClusterClockFollowsTheDatabaseButNotTheDurationOfBeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var clock clusterClock
		for _, beat := range []struct {
			name                 string
			offset, commit, want time.Duration // of the database's clock; after its reading; of the cluster's clock
		}{
			{"the first beat", time.Hour, time.Millisecond, time.Hour - time.Millisecond},
			{"a slow beat", time.Hour, 200 * time.Millisecond, time.Hour - time.Millisecond},
			{"a quicker beat than all before", time.Hour, 0, time.Hour},
			{"the database's clock goes back", 0, time.Millisecond, 0},
			{"the database's clock goes forward", time.Minute, 0, time.Minute},
		} {
			asked := time.Now()
			time.Sleep(beat.commit)
			clock.set(msg.TimeOf(asked.Add(beat.offset)), asked)
			time.Sleep(time.Second)
			if got := time.Until(clock.now()); got != beat.want {
				t.Errorf("%s: the clock is %v ahead, want %v", beat.name, got, beat.want)
			}
		}
	})
}
