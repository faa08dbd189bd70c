package rewind

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestChildIsUndoneAlthoughItsClockIsAhead(t *testing.T) {
	parent := msg.Ref{Kind: "trip", Key: "1"}
	undone := &msg.Lineage{Undone: hashOf(parent), UndoneAt: msg.Time(time.Hour)}
	first, redone, restarted := msg.Lineage{}, msg.Lineage{Earlier: 1, Replaced: true}, msg.Lineage{Earlier: 1}
	for name, c := range map[string]struct {
		lineage msg.Lineage
		later   time.Duration // than the compensation
		want    bool
	}{
		"first run":             {first, 10 * time.Second, true},
		"redone run":            {redone, 10 * time.Second, true},
		"started much later":    {redone, 10 * time.Minute, false},
		"restarted just before": {restarted, -time.Second, true},
		"restarted just after":  {restarted, time.Second, false},
	} {
		child := &msg.Workflow{Starter: msg.StarterOf(parent), StartedAt: undone.UndoneAt.Add(c.later)}
		child.SetLineage(c.lineage)
		if got := HasUndoneStarter(undone, child); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
