package postgres

// Goal: a log group of a real PostgreSQL keeps the contract of every host.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/hosttest"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// server runs for all tests of the package; nil: PostgreSQL is missing.
var server *database.Server

func TestMain(m *testing.M) {
	var err error
	// Tests end the server, and never the machine.
	server, err = database.New(context.Background(), "fsync=off")
	if err != nil && !errors.Is(err, database.ErrMissing) {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	if server != nil {
		_ = server.Remove()
	}
	os.Exit(code)
}

var schemas atomic.Int64

// newURL returns the address of a new cluster. It skips the test in the default run.
func newURL(tb testing.TB) string {
	tb.Helper()
	fulltest.Slow(tb, "creates a cluster in a real database")
	return newURLInEachRun(tb)
}

// newURLInEachRun is newURL for the few tests that use the database in the default run.
func newURLInEachRun(tb testing.TB) string {
	tb.Helper()
	if server == nil {
		tb.Skip(database.ErrMissing)
	}
	return fmt.Sprintf("%s?schema=test%d", server.URL(), schemas.Add(1))
}

// kept is what outlives the host of a test.
type kept struct {
	url     string
	cluster *Cluster
}

func TestConformance(t *testing.T) {
	fulltest.Slow(t, "creates a cluster in a real database for each case")
	hosttest.Run(t, hosttest.Harness{
		Open: func(d *hosttest.Data) (host.Host, error) {
			k, ok := d.Kept.(*kept)
			if !ok {
				k = &kept{url: newURL(t)}
				d.Kept = k
			}
			if k.cluster != nil {
				k.cluster.Close()
			}
			var err error
			k.cluster, err = Open(t.Context(), Config{URL: k.url, Partitions: d.Identity.Partitions, Groups: 1, FrameBytesMax: d.FrameBytesMax})
			if err != nil {
				return nil, err
			}
			t.Cleanup(func() { k.cluster.Close() })
			return openGroup(k.cluster)
		},
	})
}

func TestClusterConformance(t *testing.T) {
	fulltest.Slow(t, "creates a cluster in a real database for each case")
	hosttest.RunCluster(t, hosttest.ClusterHarness{
		New: func(tb testing.TB) func(string) (host.Cluster, error) {
			url := newURL(tb)
			return func(address string) (host.Cluster, error) {
				return Open(tb.Context(), Config{URL: url, Partitions: 8, Groups: 2, Address: address})
			}
		},
		Restart: func(tb testing.TB) {
			server.Kill()
			if err := server.Start(tb.Context()); err != nil {
				tb.Fatal(err)
			}
		},
	})
}
