//go:build integration

package postgres

import (
	"errors"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// TestNoStepOfAFailoverWaitsForTheSilentPrimary has timeouts of an hour, so a step that waits for one never ends.
func TestNoStepOfAFailoverWaitsForTheSilentPrimary(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	primary := database.ForTest(t)
	p, direct := newProxy(t, primary.URL())
	join(t, direct) // the standby must have the tables
	standby := newStandby(t, primary)
	both := urlOf(p.listener.Addr().String(), address(t, standby)) + "?connect_timeout=3600"
	w := own(t, both, func(c *Config) { c.answerTimeout = time.Hour })
	beat(t, w.cluster)
	p.stallAfter(0)
	defer p.close()
	appended := start(func() error { return w.append(1) })
	pooled := start(func() error { return w.group().repeat(w.cluster.Leave) })
	beaten := start(func() error {
		_, err := w.cluster.Beat(t.Context())
		return err
	})
	must(t, standby.Promote())
	for name, result := range map[string]<-chan error{"append": appended, "statement": pooled, "beat": beaten} {
		livetest.Eventually(t, "the "+name+" ends", func() bool { return len(result) > 0 })
		if err := <-result; !errors.Is(err, host.ErrDead) {
			t.Errorf("%s: got %v, want ErrDead", name, err)
		}
	}
	joined := start(func() error {
		closeErr := w.cluster.Close()
		_, ipErr := LocalIP(t.Context(), both)
		next, err := Open(t.Context(), Config{URL: both, Logger: quiet, Lineage: w.cluster.Lineage(), answerTimeout: time.Hour})
		if err != nil {
			return err
		}
		return errors.Join(closeErr, ipErr, next.Close())
	})
	livetest.Eventually(t, "the process joins again", func() bool { return len(joined) > 0 })
	must(t, <-joined)
}
