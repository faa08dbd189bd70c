package activity_test

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/node/activity"
)

func TestAttemptThatWasRecalledOnItsWayDoesNotBegin(t *testing.T) {
	inTime(t, func(t *testing.T) {
		r := newRig(t, activity.Config{}, map[string]function{"slow": sleep(time.Minute)})
		recalled := run(1, "slow")
		recalled.Recalled = true
		r.submit(recalled)
		r.want("0s done 1: cancelled")
		r.end()
	})
}
