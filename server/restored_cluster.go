package server

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/holdfast-io/holdfast/host/postgres"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/store/backup"
)

// RestoreMark marks the database of a stopped cluster as a copy from a backup. Its nodes hold the data until
// [Server.Activate], and its sinks and endpoints wait until an operator resumes them. It is the command "cluster mark-restored".
// See docs/guide/how-to/operating-cluster.md.
type RestoreMark struct {
	Cluster     string // as in Config
	ClusterFile string // has the value of Cluster
	Activate    bool   // the nodes do not hold the data
}

// Run stores the mark, and returns its time. It can be repeated.
//
// The error is ErrInvalid for an invalid field, host.ErrInUse while a node runs, and host.ErrIncompatible if the
// database has no cluster.
func (m *RestoreMark) Run(ctx context.Context) (time.Time, error) {
	database, err := clusterAddress(m.Cluster, m.ClusterFile)
	if err != nil {
		return time.Time{}, err
	}
	if database == "" {
		return time.Time{}, fmt.Errorf("%w: name the database with --cluster", ErrInvalid)
	}
	site, err := postgres.OpenSite(ctx, database)
	if err != nil {
		return time.Time{}, err
	}
	defer site.Close()

	at, err := site.MarkRestoredAfter(ctx, backup.LatestIn)
	if err == nil && m.Activate {
		err = site.Activate(ctx)
	}
	return at, err
}

// markHolds is node.Config.MarkHolds for a cluster.
func (b *clusterBackend) markHolds() bool { return !b.released.Load() && b.latest.Load().IsHeld() }

// releaseMark is node.ClusterConfig.ReleaseMark. This node does not wait for its next look at the database.
func (b *clusterBackend) releaseMark(ctx context.Context) error {
	if !b.markHolds() {
		return nil
	}
	if err := b.latest.Load().Activate(ctx); err != nil {
		return err
	}
	b.released.Store(true)
	return nil
}

// restoredProgram returns the program for a database with the time of its mark. The server has made its own program
// before it could read that.
func (b *clusterBackend) restoredProgram(at time.Time) program.Program {
	s := b.server
	if at.IsZero() {
		return s.program
	}
	s.config.warnOfFutureMark(msg.TimeOf(at))
	s.config.connections.Restored = msg.TimeOf(at)
	p := s.config.newProgram()
	b.ownProgram, _ = p.(io.Closer)
	return p
}

// closeAll is close for the end of the node.
func (b *clusterBackend) closeAll() error {
	var err error
	if b.ownProgram != nil {
		err = b.ownProgram.Close()
	}
	return errors.Join(err, b.close())
}

// clusterReview is the review of a cluster, which is in its database.
type clusterReview struct{ backend *clusterBackend }

func digest(stamp string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(stamp))) }

func (r clusterReview) has(stamp string) bool {
	return r.backend.latest.Load().RestoreReview() == digest(stamp)
}

func (r clusterReview) store(ctx context.Context, stamp string) error {
	return r.backend.latest.Load().SetRestoreReview(ctx, digest(stamp))
}
