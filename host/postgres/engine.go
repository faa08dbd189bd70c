package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/holdfast-io/holdfast/host"
)

// This file has the features that only PostgreSQL itself offers, and not each database that
// speaks its protocol.

type commandTag = pgconn.CommandTag

// engine is a kind of database.
type engine interface {
	// origin describes a session. Its timeline grows when a physical copy of the database takes its place.
	origin(ctx context.Context, conn *pgx.Conn) (origin, error)
	// lockSession tries to take a lock that ends with the connection.
	lockSession(ctx context.Context, conn *pgx.Conn, key int64) (bool, error)
	// lockTables waits until no other transaction creates tables or adds a node.
	lockTables(ctx context.Context, tx pgx.Tx) error
	// nodesSQL returns the query for scanNode, which finds out whose session lock is held.
	nodesSQL() string
	// inspect returns an error if the server is unfit, and warnings about its settings.
	inspect(ctx context.Context, conn *pgx.Conn) (warnings []string, err error)
}

// postgreSQL is the only engine so far.
type postgreSQL struct{}

var _ engine = postgreSQL{}

// Neither way to the timeline asks for the current position in the WAL, which some services refuse.
const (
	// The name of any file of the WAL begins with the timeline.
	walTimelineSQL = `SELECT ('x' || substr(pg_walfile_name('1/1'), 1, 8))::bit(32)::bigint`
	// A promoted server has the old timeline in its checkpoint until the next one, which resets
	// that of the recovery. So the recovery is read first.
	controlTimelineSQL = `SELECT greatest((pg_control_recovery()).min_recovery_end_timeline, (pg_control_checkpoint()).timeline_id)::bigint`
)

func (postgreSQL) lockSession(ctx context.Context, conn *pgx.Conn, key int64) (locked bool, err error) {
	err = conn.QueryRow(ctx, `SELECT pg_try_advisory_lock($1)`, key).Scan(&locked)
	return locked, err
}

// lockTables allows longer pauses than other transactions have: no running node waits for it.
func (postgreSQL) lockTables(ctx context.Context, tx pgx.Tx) error {
	const key = 0x686f6c64 // "hold"
	_, err := tx.Exec(ctx, `SELECT set_config('idle_in_transaction_session_timeout', '30s', true), pg_advisory_xact_lock($1)`, key)
	return err
}

// nodesSQL joins the two halves in which a key of 64 bits is listed.
func (postgreSQL) nodesSQL() string {
	return `SELECT ` + nodeColumns + `, l.pid IS NOT NULL FROM node n
LEFT JOIN pg_locks l ON l.locktype = 'advisory' AND l.objsubid = 1 AND l.granted
	AND l.database = (SELECT oid FROM pg_database WHERE datname = current_database())
	AND (l.classid::bigint << 32 | l.objid::bigint) = n.lock
ORDER BY n.id`
}

func (postgreSQL) inspect(ctx context.Context, conn *pgx.Conn) ([]string, error) {
	var s serverSettings
	err := conn.QueryRow(ctx, `SELECT current_setting('server_version_num')::integer / 10000,
		current_setting('synchronous_standby_names') <> '', current_setting('fsync')::boolean, current_setting('autovacuum')::boolean`).Scan(
		&s.version, &s.standby, &s.fsync, &s.autovacuum)
	if err != nil {
		return nil, fmt.Errorf("read the settings of the database: %w", err)
	}
	return s.judge()
}

// The oldest and the newest major version that was tested.
const versionMin, versionMax = 14, 18

type serverSettings struct {
	version                    int
	standby, fsync, autovacuum bool
}

func (s serverSettings) judge() (warnings []string, err error) {
	if s.version < versionMin {
		return nil, fmt.Errorf("%w: the database is PostgreSQL %d: upgrade it to %d or later", host.ErrIncompatible, s.version, versionMin)
	}
	if s.version > versionMax {
		warnings = append(warnings, "this version of PostgreSQL is newer than all that were tested")
	}
	if !s.standby {
		warnings = append(warnings, "the database has no synchronous standby, so a failover loses acknowledged requests: set synchronous_standby_names")
	}
	if !s.fsync {
		warnings = append(warnings, "the database does not sync, so a power cut loses acknowledged requests: set fsync=on")
	}
	if !s.autovacuum {
		warnings = append(warnings, "the database does not reuse the space of deleted frames: set autovacuum=on")
	}
	return warnings, nil
}
