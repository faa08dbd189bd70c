//go:build integration

package server

import (
	"flag"
	"io"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestBalancingIsOnUnlessTheFlagIsFalse(t *testing.T) {
	for arguments, without := range map[string]bool{"": false, "--balance": false, "--balance=true": false, "--balance=false": true} {
		var l CommandLine
		set := flag.NewFlagSet("serve", flag.ContinueOnError)
		l.Register(set)
		if err := set.Parse(strings.Fields(arguments)); err != nil || l.Config.WithoutBalance != without {
			t.Errorf("%q: got WithoutBalance %v and error %v, want %v", arguments, l.Config.WithoutBalance, err, without)
		}
		set.SetOutput(io.Discard)
		if err := set.Parse([]string{"--balance=maybe"}); err == nil || !strings.Contains(err.Error(), "want true or false") {
			t.Errorf("got the error %v for the value maybe", err)
		}
	}
	if _, err := New(Config{WithoutApp: true, DataDir: t.TempDir(), WithoutBalance: true}); err == nil || !strings.Contains(err.Error(), "--balance=false") {
		t.Errorf("got the error %v without a cluster, want one that names the flag", err)
	}
}

func TestNodeShowsTheCPUOfItsLogGroups(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	s := startServer(t, Config{WithoutApp: true, Cluster: database.ForTest(t).URL(), Partitions: 1, Groups: 1}).waitReady()
	s.awaitFigure(`holdfast_cluster_group_cpu_seconds{group="0"} `, func(seconds float64) bool { return seconds > 0 })
	if _, status := s.ask("GET", "/v1/cluster", ""); !strings.Contains(status, `"reason":"vacant"`) {
		t.Errorf("got the status %s, want the reason vacant", status)
	}
	endAll(t, s)
}
