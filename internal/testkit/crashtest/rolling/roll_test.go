//go:build integration

package rolling

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

var modes = []mode{single, replicas, cluster}

// inModes runs a drill in some modes, on data of each format. The short form takes one format for each mode.
func inModes(t *testing.T, modes []mode, formats []int, drill func(s *site, old, ours release)) {
	old, ours := buildReleases(t)
	t.Parallel()
	for _, m := range modes {
		t.Run(string(m), func(t *testing.T) {
			t.Parallel()
			for _, format := range fulltest.Sample(t, 1, formats) {
				t.Run(fmt.Sprint("format-", format), func(t *testing.T) {
					t.Parallel()
					s := newSite(t, m, format, old, ours)
					s.startLoad()
					s.openRuns(s.servers[0])
					drill(s, old, ours)
				})
			}
		})
	}
}

// Goal: a rolling upgrade changes no value, also if the last release has kept an older format.
// Method: each process is killed and replaced under the load. The workers go last.
func TestRollFromTheLastRelease(t *testing.T) {
	inModes(t, modes, []int{formatKept, formatOld}, func(s *site, old, ours release) {
		first, last := s.servers[0], s.servers[len(s.servers)-1]
		if s.mode != single {
			s.mix(ours)
			s.leaveOneOldServer(ours)
		}

		// Only the old worker is connected, and the load shows that it works with servers of this tree.
		s.workers[1].kill()
		s.replace(last, ours)
		s.awaitFormat(formatOld)
		s.replace(s.workers[0], old)
		s.sendRequests(last)

		s.replace(s.workers[0], ours)
		s.stopLoad()
		s.audit(first)

		for _, p := range s.servers {
			if strings.Contains(p.log.String(), "waits outside the cluster") {
				s.t.Errorf("%s has taken its database for a copy", p)
			}
		}
	})
}

// Goal: with --keep-format, the last release continues all that this tree has written. Method: all processes are
// upgraded under the load, get each request, and return to that release, which finishes the runs.
func TestKeepFormatKeepsTheWayBackToTheLastRelease(t *testing.T) {
	inModes(t, fulltest.Sample(t, 1, modes), []int{formatOld}, func(s *site, old, ours release) {
		first := s.servers[0]
		for _, p := range slices.Concat(s.workers[:1], s.servers) {
			s.replace(p, ours.with("--keep-format"))
		}
		s.giveWork(first)
		s.sendRequests(first)
		s.openRuns(first)

		// The last release then reads both rows and records of this tree.
		must(s.t, errorOf(first.ask("POST", "/v1/compact", "")))
		s.sendRequests(first)
		s.openRuns(first)

		for _, p := range slices.Concat(s.workers[:1], s.servers) {
			s.replace(p, old)
		}
		s.awaitFormat(formatOld)
		s.stopLoad()
		s.audit(first)
	})
}

// mix upgrades the first server and adds a new worker. It then sends the requests to each side, and kills each.
func (s *site) mix(ours release) {
	upgraded, older := s.servers[0], s.servers[2]
	s.replace(upgraded, ours)
	s.giveWork(upgraded)
	s.awaitFormat(formatOld)
	s.replace(s.workers[1], ours)

	// In a cluster, both releases own data at once. An old node keeps its rules until it is killed.
	owners := []*process{upgraded}
	if s.mode == replicas {
		owners = append(owners, older)
	}
	for _, owner := range owners {
		s.giveWork(owner)
		for _, p := range []*process{upgraded, older} {
			s.sendRequests(p)
			s.openRuns(p)
		}
	}

	for _, p := range slices.Concat(s.servers, s.workers[:]) {
		s.replace(p, p.release)
	}
}

// leaveOneOldServer upgrades the second server after a graceful stop.
func (s *site) leaveOneOldServer(ours release) {
	upgraded := s.servers[1]
	upgraded.stop()
	s.replace(upgraded, ours)
	s.giveWork(upgraded)
}
