package postgres

// Goal: nodes, imports and exports work in a database with the settings, limits and rights that
// operators give it, or are refused with the cause. Method: each test changes a database of its own.

import (
	"context"
	"testing"
	"time"
)

func TestLogGroupDoesNotStopForAnOutageOrASlowCommit(t *testing.T) {
	c := &Cluster{config: Config{writerWait: time.Minute}}
	for _, attempt := range []struct {
		err   error
		beats int64
		want  bool
	}{{errNoWriter, 0, false}, {context.DeadlineExceeded, 1, false}, {errNoWriter, 1, true}} {
		s := starvation{since: time.Now().Add(-time.Hour), beat: c.history.beat.Load()}
		c.history.beat.Add(attempt.beats)
		if got := s.lasts(c, attempt.err); got != attempt.want {
			t.Errorf("%v after %d beats: got %v, want %v", attempt.err, attempt.beats, got, attempt.want)
		}
	}
}
