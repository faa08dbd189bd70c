//go:build integration

package server

import (
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestSingleServerHasItsFormatWhenItIsReady(t *testing.T) {
	t.Parallel()
	pools := []string{"tugs"}
	for name, test := range map[string]struct {
		before, after Config
		want          int
	}{
		"from format 3":            {Config{KeepFormat: true}, Config{}, msg.ReaderRules},
		"from format 6":            {Config{formatMax: msg.ReaderFacts}, Config{}, msg.ReaderRules},
		"from format 6 with pools": {Config{formatMax: msg.ReaderFacts}, Config{Pools: pools}, msg.ReaderRules},
		"format 6 is kept":         {Config{formatMax: msg.ReaderFacts}, Config{KeepFormat: true}, msg.ReaderFacts},
		"format 7 is kept":         {Config{}, Config{KeepFormat: true}, msg.ReaderRules},
	} {
		t.Run(name, func(t *testing.T) {
			test.before.Partitions = 1
			test.before.DataDir = t.TempDir()
			s := openKiosk(t, test.before)
			s.begin("open")
			endAll(t, s.runningServer)

			test.after.DataDir = test.before.DataDir
			s = openKiosk(t, test.after)
			if got := s.overview().Format; got != test.want {
				t.Errorf("got format %d, want %d", got, test.want)
			}
			wantDistinct(t, s.finish("open", "ann"))
			endAll(t, s.runningServer)
		})
	}
}

func TestClusterGetsTheNewestFormatThatAllNodesKnow(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	c := Config{Cluster: database.ForTest(t).URL(), Partitions: 2, Groups: 2, KeepFormat: true}
	old := openKiosk(t, c)
	conn, err := pgx.Connect(t.Context(), c.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	if _, err := conn.Exec(t.Context(), "UPDATE holdfast.node SET format = $1", msg.ReaderFacts); err != nil {
		t.Fatal(err)
	}
	old.begin("a")

	c.KeepFormat = false
	newer := openKiosk(t, c)
	newer.wantFormat("6")
	newer.begin("b")
	endAll(t, old.runningServer)
	newer.wantFormat("7")
	wantDistinct(t, slices.Concat(newer.finish("a", "ann"), newer.finish("b", "ann")))
	endAll(t, newer.runningServer)
}

// A node with KeepFormat never tries a raise, so only the takeover can tell it the format.
func TestNewOwnerOfALogGroupHasTheFormatOfTheLastOne(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	c := Config{Cluster: database.ForTest(t).URL(), Partitions: 2, Groups: 2, KeepFormat: true}
	keeping := openKiosk(t, c)
	c.KeepFormat = false
	raising := openKiosk(t, c)
	raising.wantFormat("7")
	endAll(t, raising.runningServer)
	keeping.wantFormat("7")
	endAll(t, keeping.runningServer)
}
