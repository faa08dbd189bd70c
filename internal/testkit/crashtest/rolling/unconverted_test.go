//go:build integration

package rolling

import (
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a log group without rows keeps the tables in format 7, so that the last release can still serve. Method: a
// constraint refuses the files of one group, and only nodes of this tree run.
func TestUnconvertedLogGroupKeepsTheWayBackToTheLastRelease(t *testing.T) {
	old, ours := buildReleases(t)
	s := newSite(t, cluster, formatCheckpoints, old, ours)
	first := s.servers[0]
	s.startLoad()
	s.openRuns(first)

	s.query(`ALTER TABLE holdfast.store_file ADD CONSTRAINT refuses_one_group CHECK (grp <> 0)`)
	for _, p := range s.servers {
		p.stop()
	}
	for _, p := range s.servers {
		p.launch(ours)
	}
	livetest.Eventually(t, "the other log groups have rows", func() bool {
		return len(s.query(`SELECT grp::text FROM holdfast.store_manifest`)) == groups-1
	})
	livetest.Eventually(t, "a node reports the failed conversion", func() bool {
		return slices.ContainsFunc(s.servers, func(p *process) bool { return strings.Contains(p.log.String(), "refuses_one_group") })
	})
	s.wantOldFormatKept()

	s.startAll(old)
	s.load.awaitProgress()
	s.openRuns(first)
	s.awaitFormat(formatOld)

	s.query(`ALTER TABLE holdfast.store_file DROP CONSTRAINT refuses_one_group`)
	for _, p := range s.servers {
		s.replace(p, ours)
	}
	s.awaitFormat(formatNew)
	s.stopLoad()
	s.audit(first)
}
