//go:build integration

package rolling

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: replicas of both releases begin a log together, and each of them can be spared afterwards.
func TestReplicasBeginBesideTheLastRelease(t *testing.T) {
	old, ours := buildReleases(t)
	t.Parallel()
	for _, releases := range fulltest.Sample(t, 1, [][]release{{old, ours, ours}, {ours, old, old}, {ours, ours, old}}) {
		t.Run(releases[0].name+"-"+releases[1].name+"-"+releases[2].name, func(t *testing.T) {
			s := &site{t: t, mode: replicas}
			s.addServers()
			for n, p := range s.servers {
				p.role = role{rolePlain}
				p.launch(releases[n])
			}
			for _, p := range s.servers {
				p.awaitReady()
			}

			for n, p := range s.servers {
				p.kill()
				s.leader()
				p.replace(releases[n])
			}
		})
	}
}
