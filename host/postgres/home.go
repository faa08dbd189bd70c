package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// This file keeps a new process out of a dump of a running cluster (docs/design/cluster-database.md#new-nodes-compare-the-clusters-home).
//
// The home of a cluster is its database system, its database and its table cluster. A failover keeps all three, and a
// restored dump changes at least the last. The statements take the system from the origin of a session, where 0 means
// that the role may not read it. Such a node has no home.

const (
	// ownHomeSQL selects the note of this database's home, if there is one. $1 is noteHome, and $2 the system.
	ownHomeSQL = `SELECT $1::text || concat_ws('/', $2::bigint, oid, to_regclass('cluster')::oid) AS note
		FROM pg_database WHERE datname = current_database() AND $2::bigint <> 0`

	// storeHomeSQL writes only if the home has changed. $3 is a node that must be a member, or NULL.
	storeHomeSQL = `
WITH own AS (` + ownHomeSQL + ` AND ($3::bytea IS NULL OR EXISTS (SELECT FROM node WHERE id = $3))),
earlier AS (DELETE FROM program WHERE rank < 0 AND starts_with(version, $1) AND version <> (SELECT note FROM own))
INSERT INTO program SELECT note, '', -1 FROM own WHERE NOT EXISTS (SELECT FROM program WHERE version = note) ON CONFLICT DO NOTHING`

	// isLoadedSQL is false until a restore has loaded the nodes and the notes, because it adds indexes after the rows.
	// A role need not have the right to read pg_index.
	isLoadedSQL = `SELECT count(*) = 2 FROM pg_class WHERE relhasindex AND oid IN (to_regclass('node'), to_regclass('program'))`
)

// homeBuried is the text of a further note about the home. It takes the place of the rows of nodes that a command has
// removed from a copy. Otherwise a waiting node would join before that command has stored its mark, or after it has failed.
const homeBuried = "buried"

// errCopy is the reason for a wait outside the cluster.
var errCopy = errors.New("the database may be a copy")

var (
	errOtherHome = fmt.Errorf("%w: it was taken from a running cluster, and none of its nodes has arrived; "+
		"after a restore, run holdfast cluster mark-restored; after a move without a loss, run holdfast cluster mark-moved", errCopy)
	errUnloaded = fmt.Errorf("%w: its restore has not finished", errCopy)
)

// queueHome stores the home of a database. Member is nil, or the node that must be in its cluster.
func queueHome(batch *pgx.Batch, system int64, member []byte) {
	batch.Queue(storeHomeSQL, noteHome, system, member)
}

// system returns the current database system of this node, or 0 if it is unknown.
func (c *Cluster) system() int64 { return c.history.systems.Load().current }

// checkHome returns errCopy if this process has to wait outside. One that has run judges a server by its own commits.
func (c *Cluster) checkHome(ctx context.Context, tx pgx.Tx) error {
	var isLoaded bool
	var own []string
	var nodes []host.Node
	batch := &pgx.Batch{}
	batch.Queue(isLoadedSQL).QueryRow(func(row pgx.Row) error { return row.Scan(&isLoaded) })

	// The nodes come before the notes, because a command stores homeBuried before it removes them.
	batch.Queue(c.engine.nodesSQL()).Query(func(rows pgx.Rows) (err error) {
		nodes, err = pgx.CollectRows(rows, scanNode)
		return err
	})
	batch.Queue(ownHomeSQL, noteHome, c.system()).Query(func(rows pgx.Rows) (err error) {
		own, err = pgx.CollectRows(rows, pgx.RowTo[string])
		return err
	})
	stored := queueNotes(batch)
	if err := tx.SendBatch(ctx, batch).Close(); err != nil {
		return fmt.Errorf("read the home of the cluster: %w", err)
	}

	isNewProcess := c.config.Lineage.evidence == nil
	switch {
	case !isLoaded:
		return errUnloaded
	case isNewProcess && len(own) > 0 && isUnattendedCopy(strings.TrimPrefix(own[0], noteHome), stored.homes, nodes):
		return errOtherHome
	}
	return nil
}

// isUnattendedCopy reports whether the data has come from another home while it had nodes, and none of them has followed.
func isUnattendedCopy(own string, stored []string, nodes []host.Node) bool {
	if len(stored) == 0 || slices.Contains(stored, own) {
		return false
	}

	// A node of release 0.9.0 stores no home, so its session has to show that it has followed. But sessions belong to a
	// database, and those of the original would count for a copy in another schema.
	database := own[:strings.LastIndex(own, "/")+1]
	isBesideOriginal := slices.ContainsFunc(stored, func(home string) bool { return strings.HasPrefix(home, database) })
	if !isBesideOriginal && slices.ContainsFunc(nodes, func(n host.Node) bool { return n.Connected }) {
		return false
	}
	return len(nodes) > 0 || slices.Contains(stored, homeBuried)
}

// awaitHome returns when checkHome has another result than errCopy. The caller then starts afresh, because the address
// may lead to another server by then.
func (c *Cluster) awaitHome(ctx context.Context, reason error) {
	for errors.Is(reason, errCopy) {
		c.config.Waits(reason)
		if !retry.Sleep(ctx, olderPause) {
			return
		}
		look, cancel := context.WithTimeout(ctx, c.config.answerTimeout)
		reason = pgx.BeginFunc(look, c.pool, func(tx pgx.Tx) error { return c.checkHome(look, tx) })
		cancel()
	}
}

// noteBuried keeps a copy closed to new processes after its nodes are removed.
func (c *Cluster) noteBuried(ctx context.Context) error {
	return c.exec(ctx, `INSERT INTO program SELECT $1 || $3::text, '', -1 FROM (`+ownHomeSQL+`) own
		WHERE EXISTS (SELECT FROM program WHERE rank < 0 AND starts_with(version, $1)) AND NOT EXISTS (SELECT FROM program WHERE version = note)
		ON CONFLICT DO NOTHING`, noteHome, c.system(), homeBuried)
}

// MarkMoved records that the database has all commits of its cluster, although it is not where the nodes last ran. Nodes
// that wait then join. It can be repeated, also while nodes run.
//
// The error is host.ErrIncompatible if the database has no cluster.
func (s *Site) MarkMoved(ctx context.Context) error {
	return s.change(ctx, func(tx pgx.Tx, t host.Transfer) error {
		if t.Stage == host.StageEmpty {
			return fmt.Errorf("%w: %s has no cluster: move the database first", host.ErrIncompatible, s.Name())
		}
		return s.replaceHome(ctx, tx)
	})
}

// replaceHome makes this database the home. If the role cannot read that, the next node stores it.
func (s *Site) replaceHome(ctx context.Context, tx pgx.Tx) error {
	batch := &pgx.Batch{}
	if s.cluster.system() == 0 {
		batch.Queue(deleteNotesSQL, noteHome)
	}
	queueHome(batch, s.cluster.system(), nil)
	if err := tx.SendBatch(ctx, batch).Close(); err != nil {
		return fmt.Errorf("store the home of the cluster: %w", err)
	}
	return nil
}
