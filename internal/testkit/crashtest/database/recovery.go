package database

import (
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// RecoverTo starts a stopped standby, lets it replay the log of its primary up to a moment, and waits until it accepts
// writes. The primary must still have that log (see wal_keep_size), and a later commit.
func (s *Server) RecoverTo(ctx context.Context, moment time.Time) error {
	s.settings = append(slices.Clone(s.settings), "recovery_target_action=promote", "recovery_target_time="+moment.UTC().Format("2006-01-02 15:04:05.000000+00"))
	if err := s.Start(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	conn, err := pgx.Connect(ctx, s.URL())
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	for recovers := true; recovers && err == nil; retry.Sleep(ctx, 20*time.Millisecond) {
		err = conn.QueryRow(ctx, `SELECT pg_is_in_recovery()`).Scan(&recovers)
	}
	return err
}
