//go:build integration

package rolling

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// inEachMode runs a drill in each mode, on data of each format.
func inEachMode(t *testing.T, formats []int, drill func(s *site, old, ours release)) {
	old, ours := buildReleases(t)
	for _, m := range []mode{single, replicas, cluster} {
		for _, format := range formats {
			t.Run(fmt.Sprintf("%s/format-%d", m, format), func(t *testing.T) {
				t.Parallel()
				s := newSite(t, m, format, old, ours)
				s.startLoad()
				s.openRuns(s.servers[0])
				drill(s, old, ours)
			})
		}
	}
}

// Goal: a rolling upgrade changes no value, and raises the format only when no server of the last release is left.
// Method: each process is killed and replaced under the load. The workers go last.
func TestRollFromTheLastRelease(t *testing.T) {
	inEachMode(t, []int{formatCheckpoints, formatRows, formatOld}, func(s *site, old, ours release) {
		first, last := s.servers[0], s.servers[len(s.servers)-1]
		if s.mode != single {
			s.mix(ours)
			s.leaveOneOldServer(ours)
		}

		// Only the old worker is connected, and the load shows that it works before and after the raise.
		s.workers[1].kill()
		s.replace(last, ours)
		s.awaitFormat(formatNew)
		s.load.awaitProgress()
		s.replace(s.workers[0], old)
		s.sendRequests(last)

		s.wantRefusal(first, old)
		s.replace(first, ours)
		s.replace(s.workers[0], ours)
		s.stopLoad()
		s.audit(first)

		// A cluster of the last release has no home.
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
	inEachMode(t, []int{formatCheckpoints, formatOld}, func(s *site, old, ours release) {
		first := s.servers[0]
		for _, p := range slices.Concat(s.workers[:1], s.servers) {
			s.replace(p, ours.with("--keep-format"))
		}
		s.giveWork(first)
		s.awaitFormat(formatOld)
		s.sendRequests(first)
		s.openRuns(first)
		s.wantOldFormatKept()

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

// mix upgrades the first server and adds a new worker. It then kills each side, and sends the requests to each.
func (s *site) mix(ours release) {
	upgraded, older := s.servers[0], s.servers[2]
	s.replace(upgraded, ours)
	s.giveWork(upgraded)
	s.awaitFormat(formatOld)
	s.replace(s.workers[1], ours)

	// After this, the old servers too have opened their data in format 7, which the requests need.
	for _, p := range slices.Concat(s.servers, s.workers[:]) {
		s.replace(p, p.release)
	}

	// In a cluster, both releases own data at once.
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
}

// leaveOneOldServer upgrades the second server after a graceful stop. The third must keep the format from being raised.
func (s *site) leaveOneOldServer(ours release) {
	upgraded, older := s.servers[1], s.servers[2]
	upgraded.stop()
	s.replace(upgraded, ours)
	s.giveWork(upgraded)
	s.wantOldFormatKept()

	// A replica remains a member while it is down, and may return with its release.
	if s.mode == replicas {
		older.kill()
		s.load.awaitProgress()
		s.wantOldFormatKept()
		s.replace(older, older.release)
	}
}

// wantRefusal kills a server, and requires that the last release refuses to take its place.
func (s *site) wantRefusal(p *process, old release) {
	s.t.Helper()
	// A follower may not have stored the raise yet.
	if s.mode == replicas {
		s.elect(p)
		s.awaitFormat(formatNew)
	}

	p.launch(old)
	livetest.Eventually(s.t, "the last release has ended", func() bool { return !p.Running() })
	if got := strings.Join(p.log.Last(3), "\n"); p.Code() != 1 || !strings.Contains(got, fmt.Sprint("format ", formatNew)) {
		s.t.Fatalf("%s has ended with the code %d and %s, want that it refuses the format", p, p.Code(), got)
	}
}
