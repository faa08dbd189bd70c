package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// This file finds out where a connection has arrived. The question takes no round trip of its own, which a failover would wait for.

// branch names one history of commits.
type branch struct {
	system   int64 // system_identifier, which initdb chooses and physical copies keep; 0: unknown
	timeline int64 // comparable only within one system
}

// origin describes the server and the user of a session.
type origin struct {
	branch
	started int64 // of the server, in microseconds; 0: unknown
	user    string
}

// areKnownToDiffer compares two values for which 0 means unknown.
func areKnownToDiffer(a, b int64) bool { return a != 0 && b != 0 && a != b }

// rights says which optional functions a role may call. Just trying them would leave an error in the database's log for
// each connection.
type rights struct{ system, started bool }

// rightsColumns selects the fields of rights.
const rightsColumns = `has_function_privilege('pg_control_system()', 'EXECUTE'), has_function_privilege('pg_postmaster_start_time()', 'EXECUTE')`

// These are keys of a connection's custom data.
const rightsKey, originKey = "rights", "origin"

// originColumns selects the user, the system and the start time.
func (r rights) originColumns() string {
	system, started := "0", "0"
	if r.system {
		system = `(pg_control_system()).system_identifier`
	}
	if r.started {
		started = `(extract(epoch FROM pg_postmaster_start_time()) * 1000000)::bigint`
	}
	return `session_user, ` + system + `, ` + started
}

func (postgreSQL) origin(ctx context.Context, conn *pgx.Conn) (origin, error) {
	granted, _ := conn.PgConn().CustomData()[rightsKey].(rights)
	found, err := queryOrigin(ctx, conn.PgConn(), granted)
	if err != nil && !isTransient(err) && granted != (rights{}) {
		// A service may refuse a function that the role has the right to call.
		found, err = queryOrigin(ctx, conn.PgConn(), rights{})
	}
	if err == nil {
		conn.PgConn().CustomData()[originKey] = found
	}
	return found, err
}

// queryOrigin prepares no statement, because the connection may end at a pooler of transactions.
func queryOrigin(ctx context.Context, conn *pgconn.PgConn, granted rights) (found origin, err error) {
	query := func(timelineSQL string) error {
		return queryUntimed(ctx, conn, timelineSQL+`, `+granted.originColumns(), &found.timeline, &found.user, &found.system, &found.started)
	}
	err = query(walTimelineSQL)
	if err == nil || isTransient(err) {
		return found, err
	}
	if second := query(controlTimelineSQL); second != nil {
		return origin{}, fmt.Errorf("read the timeline with pg_walfile_name (%s) or from the control file: %w", err.Error(), second)
	}
	return found, nil
}
