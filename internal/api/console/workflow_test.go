package console

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func TestQuietStepReplacesOnlyAPageThatExplainsLess(t *testing.T) {
	now := time.Unix(1e9, 0)
	for _, c := range []struct {
		kind, state string // of a step on the last page
		quiet       time.Duration
		want        uint64
	}{
		{"activity", "running", time.Second, 0},
		{"activity", "running", time.Hour, 7},
		{"activity", "queued", time.Second, 7},
		{"activity", "no_worker", time.Hour, 7},
		{"promise", "", time.Hour, 0},
		{"child", "parked", time.Hour, 0},
	} {
		var r run
		r.Steps = []step{{Kind: c.kind, Pending: &client.PendingStep{State: c.state}}}
		r.Notable = &answer.Notable[client.PendingStep]{Quietest: &client.PendingStep{Step: 7}, QuietSince: now.Add(-c.quiet)}
		if got := r.suspect(now); got != c.want {
			t.Errorf("%+v: got step %d", c, got)
		}
	}
}
