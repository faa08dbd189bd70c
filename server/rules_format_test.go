//go:build integration

package server

import (
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestSingleServerHasItsFormatWhenItIsReady(t *testing.T) {
	t.Parallel()
	pools := []string{"tugs"}
	for name, test := range map[string]struct {
		data   string // it has the run "open"
		config Config
		want   int
	}{
		"from format 3":            {"kiosk-format3", Config{}, msg.ReaderNewest},
		"from format 6":            {"kiosk-format6", Config{}, msg.ReaderNewest},
		"from format 6 with pools": {"kiosk-format6", Config{Pools: pools}, msg.ReaderNewest},
		"from format 7":            {"kiosk-format7", Config{}, msg.ReaderNewest},
		"format 3 is not kept":     {"kiosk-format3", Config{KeepFormat: true}, msg.ReaderRules},
		"format 6 is not kept":     {"kiosk-format6", Config{KeepFormat: true}, msg.ReaderRules},
		"format 7 is kept":         {"kiosk-format7", Config{KeepFormat: true}, msg.ReaderRules},
	} {
		t.Run(name, func(t *testing.T) {
			test.config.DataDir = storedData(t, test.data)
			s := openKiosk(t, test.config)

			s.wantFormatNow(test.want)
			wantDistinct(t, s.finish("open", "ann"))
			s.mustEnd()
		})
	}
}

func TestKeepFormatDoesNotLowerTheFormat(t *testing.T) {
	t.Parallel()
	c := Config{DataDir: t.TempDir(), Partitions: 1}
	s := openKiosk(t, c)
	s.begin("open")
	s.mustEnd()

	c.KeepFormat = true
	s = openKiosk(t, c)
	s.wantFormatNow(msg.ReaderNewest)
	wantDistinct(t, s.finish("open", "ann"))
	s.mustEnd()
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
	if _, err := conn.Exec(t.Context(), "UPDATE holdfast.node SET format = $1", msg.ReaderRules); err != nil {
		t.Fatal(err)
	}
	old.begin("a")

	c.KeepFormat = false
	newer := openKiosk(t, c)
	livetest.Eventually(t, "the newer node has a log group", func() bool {
		var owners int
		return conn.QueryRow(t.Context(), "SELECT count(DISTINCT owner) FROM holdfast.log_group").Scan(&owners) == nil && owners == 2
	})
	newer.begin("b")
	var format int
	if err := conn.QueryRow(t.Context(), "SELECT format FROM holdfast.cluster").Scan(&format); err != nil || format != msg.ReaderRules {
		t.Fatalf("got format %d, %v; want 7 while the older node runs", format, err)
	}

	endAll(t, old.runningServer)
	newer.awaitFormat(msg.ReaderNewest)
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
	raising.awaitFormat(msg.ReaderNewest)
	endAll(t, raising.runningServer)
	keeping.awaitFormat(msg.ReaderNewest)
	endAll(t, keeping.runningServer)
}
