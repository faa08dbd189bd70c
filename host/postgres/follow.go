package postgres

import (
	"github.com/jackc/pgx/v5/pgconn"
)

// This file lets the pool and the writers follow the session of the beat to another user or server
// (docs/design/cluster-database.md#upgrades-and-moves-of-the-database). Only the beat connects again after any error. The
// others would keep the sessions of a dropped role or a read-only server.

// differsFrom reports whether two sessions are known to have different users or servers.
func (o origin) differsFrom(other origin) bool {
	return o.user != other.user || areKnownToDiffer(o.system, other.system) || areKnownToDiffer(o.started, other.started)
}

// originOf reports false for a connection that checkHistory has not seen yet.
func originOf(conn *pgconn.PgConn) (origin, bool) {
	found, ok := conn.CustomData()[originKey].(origin)
	return found, ok
}

// system returns the database system of a session, or 0 if it is unknown.
func (s *session) system() int64 {
	found, _ := originOf(s.PgConn())
	return found.system
}

// followBeat replaces the other sessions if the new one of the beat has another user or server. Busy ones first finish
// their statements. The caller holds c.mu.
//
// A new session alone is no reason: a slow database also ends that of the beat, and a full one would not give the others back.
func (c *Cluster) followBeat() {
	next, _ := originOf(c.session.PgConn())
	if last := c.beatOrigin.Swap(&next); !last.differsFrom(next) {
		return
	}
	c.config.Logger.Info("the database has another user or server, or has restarted: replacing all connections", "user", next.user)
	c.pool.Reset()
	c.writers.reset()
}

// differsFromBeat reports whether a session has another user or server than that of the beat. Such a session ends with
// its first error, because its role may come and go without the beat ever noticing.
func (c *Cluster) differsFromBeat(conn *pgconn.PgConn) bool {
	found, ok := originOf(conn)
	return ok && c.history.beat.Load() > 0 && found.differsFrom(*c.beatOrigin.Load())
}
