package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/postgres"
	"github.com/holdfast-io/holdfast/internal/base/readiness"
)

// MoveMark declares that the database of a cluster has moved without a loss, although no running node has followed it.
// Nodes that wait then join, and nothing is held. It is the command "cluster mark-moved". See
// docs/guide/how-to/postgresql.md.
type MoveMark struct {
	Cluster     string // as in Config
	ClusterFile string // has the value of Cluster
}

// Run stores the mark. It can be repeated.
//
// The error is ErrInvalid for an invalid field, and host.ErrIncompatible if the database has no cluster.
func (m *MoveMark) Run(ctx context.Context) error {
	database, err := clusterAddress(m.Cluster, m.ClusterFile)
	if err != nil {
		return err
	}
	if database == "" {
		return fmt.Errorf("%w: name the database with --cluster", ErrInvalid)
	}

	site, err := postgres.OpenSite(ctx, database)
	if err != nil {
		return err
	}
	defer site.Close()
	return site.MarkMoved(ctx)
}

// waitsAtCopy is public, so it names the commands and no address.
const waitsAtCopy = "the node waits for a running node, or for holdfast cluster mark-restored or mark-moved"

// joinWait returns postgres.Config.Waits, which shows in the log and to explain why a node stays outside its cluster.
func (s *Server) joinWait(explain func(reason error)) func(error) {
	forOlder := olderWait(s.config.Logger, explain)
	var logged time.Time
	return func(reason error) {
		if errors.Is(reason, host.ErrOlderNode) {
			forOlder(reason)
			return
		}
		explain(readiness.WithCause(waitsAtCopy, reason))
		if time.Since(logged) > databaseLogEvery {
			logged = time.Now()
			s.config.Logger.Warn("this node waits outside the cluster", "error", reason)
		}
	}
}
