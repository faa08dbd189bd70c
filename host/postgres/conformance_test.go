//go:build integration

package postgres

// Goal: a log group of a real PostgreSQL keeps the contract of every host.

import (
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/hosttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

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
