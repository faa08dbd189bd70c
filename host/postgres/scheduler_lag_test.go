//go:build integration

package postgres

import (
	"context"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a node does not blame the database for a delay that it has predicted for its own process.

func TestSchedulerLagExtendsTheTimeoutsOfBeatsAndCommits(t *testing.T) {
	c := own(t, newTenant(t).url).cluster
	beat(t, c)
	livetest.Lag(t)
	usual := c.config.answerTimeout
	defer func() { c.config.answerTimeout = usual }()
	c.config.answerTimeout = time.Nanosecond
	c.locked = false // the beat also asks for the lock of its session
	beat(t, c)
	must(t, c.write(t.Context(), func(ctx context.Context, s *session) error {
		_, err := s.Exec(ctx, `SELECT pg_sleep(0.05)`)
		return err
	}))
}

func TestLaggingLogGroupDoesNotStopForFailedLogins(t *testing.T) {
	livetest.Lag(t)
	c := &Cluster{config: Config{writerWait: writerWaitDefault}}
	c.history.beat.Add(1)
	s := starvation{since: time.Now().Add(-time.Hour)}
	if s.lasts(c, errNoWriter) {
		t.Error("the log group stops")
	}
}
