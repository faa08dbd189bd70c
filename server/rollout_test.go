//go:build integration

package server

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestEachReplicaShowsTheReleasesOfAll(t *testing.T) {
	fulltest.Slow(t, "waits for elections in real time")
	t.Parallel()
	c := replicaConfigs(t)
	servers := startAll(t, c[:])
	for _, s := range servers {
		livetest.Eventually(t, "three releases", func() bool {
			_, text := s.ask("GET", "/v1/replicas", "")
			return strings.Count(text, `"release":"`+Version()+`"`) == 3
		})
	}
	servers[0].awaitAnswer("/ui/", `href="/ui/replicas"`)
	servers[0].awaitAnswer("/ui/replicas", `<td title="`+Version()+`">`)
	endAll(t, servers...)
}
