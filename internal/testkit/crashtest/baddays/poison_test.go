//go:build integration

package baddays_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host/postgres"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// TestInputThatKillsNodeAfterNodeIsGivenUp replaces each node that dies. Innocent activities
// run in all log groups meanwhile.
func TestInputThatKillsNodeAfterNodeIsGivenUp(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	server := newDatabase(t)
	for _, c := range []struct{ name, handler, body, want string }{
		{"activity", "start", "true", "activity work was given up"},
		{"handler", "add", "-1", "add of tally/culprit was given up after 5 attempts"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			url := server.URL() + "?schema=" + c.name
			nodes := []*node{startNode(t, url), startNode(t, url)}
			for n := range 8 {
				nodes[0].await("POST", fmt.Sprintf("entities/tally/innocent%d/start", n), "false", "status 200")
			}
			t.Log(nodes[0].ask(patience, "POST", "entities/tally/culprit/"+c.handler+"/send?delay=1s", c.body)) // the node may die first
			deaths := 0
			letters := awaitText(t, c.want, func() string {
				deaths += replaceDead(t, url, nodes)
				return nodes[0].ask(time.Second, "GET", "dead-letters", "")
			})
			t.Logf("%d nodes have died", deaths)
			if strings.Contains(letters, "innocent") || deaths < 7 {
				t.Errorf("got dead letters %s after %d deaths, want only the culprit after at least 7", letters, deaths)
			}
			nodes[0].await("POST", "entities/tally/culprit/add", "0", "status 200")
		})
	}
}

// TestRequestWithoutAKeyIsCountedByItsContent repeats a request, as a load balancer does. Each
// repeat gets another identity from its node.
func TestRequestWithoutAKeyIsCountedByItsContent(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	url := newDatabase(t).URL()
	nodes := []*node{startNode(t, url)}
	awaitText(t, "quarantined", func() string {
		replaceDead(t, url, nodes)
		return nodes[0].ask(patience, "POST", "entities/tally/culprit/add", "-1")
	})
	nodes[0].expect("POST", "entities/tally/culprit/add", "-1", "quarantined")
	nodes[0].expect("POST", "entities/tally/culprit/add", "1", "status 200 1")
}

// replaceDead starts a node for each one that has ended, and returns their number.
func replaceDead(t *testing.T, url string, nodes []*node) (deaths int) {
	t.Helper()
	for i, n := range nodes {
		if !n.Running() {
			deaths++
			buryDisconnected(t, url)
			nodes[i] = startNode(t, url)
		}
	}
	return deaths
}

// buryDisconnected saves the seconds that nodes wait before they declare another one dead.
func buryDisconnected(t *testing.T, url string) {
	t.Helper()
	c, err := postgres.Open(t.Context(), postgres.Config{URL: url, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Log(err) // here and below: the nodes do it themselves
		return
	}
	defer c.Close()
	d, _ := c.Beat(t.Context())
	for _, n := range d.Nodes {
		if !n.Connected {
			_, _ = c.Bury(t.Context(), n.ID, n.Beat)
		}
	}
}
