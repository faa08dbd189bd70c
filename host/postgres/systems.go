package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
)

// This file decides whether a process follows its cluster to another database system, as after a major upgrade
// (docs/design/cluster-database.md#upgrades-and-moves-of-the-database).

// leftMax bounds the remembered systems. A database gets about one major upgrade a year.
const leftMax = 16

// systems lists the database systems that a process has used. It is a value, so that Lineage stays comparable.
type systems struct {
	current int64          // 0: unknown
	left    [leftMax]int64 // the latest first
}

// movedTo returns the list with another current system, which may be one that was left.
func (s systems) movedTo(system int64) systems {
	if areKnownToDiffer(s.current, system) {
		others := slices.DeleteFunc(slices.Clone(s.left[:]), func(left int64) bool { return left == system })
		s = systems{left: [leftMax]int64{s.current}}
		copy(s.left[1:], others)
	}
	s.current = system
	return s
}

func (s systems) hasLeft(system int64) bool {
	return system != 0 && slices.Contains(s.left[:], system)
}

// moveTo makes a system the current one. Judged is the list that was current when its server was examined.
func (h *history) moveTo(system int64, judged systems) error {
	h.judging.Lock()
	defer h.judging.Unlock()
	used := h.systems.Load()
	if used.current != judged.current && used.current != system {
		return errors.New("another connection has just followed the cluster to a third database system")
	}
	if areKnownToDiffer(used.current, system) {
		h.witness.forgetSystems()
	}
	h.systems.Store(new(used.movedTo(system)))
	return nil
}

// isOtherSystem reports whether a server is known to belong to another system than the current one.
func (h *history) isOtherSystem(server branch) bool {
	return areKnownToDiffer(h.systems.Load().current, server.system)
}

// isContinuedBy reports whether a server is on this branch, or on a later one of its system.
func (b branch) isContinuedBy(server branch) bool {
	return b.system != 0 && server.system == b.system && server.timeline >= b.timeline
}

// followUpgrade judges a server with a lower timeline. It ends this node with host.ErrDead if the process may join
// there, and refuses the server otherwise.
func (c *Cluster) followUpgrade(ctx context.Context, conn *pgx.Conn, server branch) error {
	h := &c.history
	if err := h.err(); err != nil {
		return err
	}
	refusal := replacedError(server.timeline, h.timeline)
	if !h.isOtherSystem(server) {
		return refusal
	}
	if err := c.checkEvidence(ctx, conn); err != nil {
		// The reason is only text, because callers would take some errors of the database as final.
		return fmt.Errorf("%w; it does not count as an upgrade: %s", refusal, err.Error())
	}
	if err := c.refuseOlderCopy(ctx, conn); err != nil {
		return err
	}
	return c.leaveTimeline(ctx, conn, server)
}

// isCompleteSQL is false during a restore, which adds the primary key of a table after its rows. With several jobs, some
// tables have their keys while others are still empty.
const isCompleteSQL = `NOT EXISTS (
	SELECT FROM unnest('{cluster,kind,program,node,log_group,frame,checkpoint,slice,bucket,bucket_node,store_object,` + fileTables + `}'::text[]) name
	WHERE to_regclass(name) IS NOT NULL AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = to_regclass(name) AND indisprimary))`

// evidenceSQL takes the results of lastFrames, the node's id, and the cluster's certificate.
const evidenceSQL = `
SELECT ` + isCompleteSQL + `, EXISTS (SELECT FROM cluster WHERE certificate = $5), (SELECT beat FROM node WHERE id = $4),
	count(f.number), count(*) FILTER (WHERE f.number IS NULL AND seen.number >= coalesce(g.oldest, 0)), coalesce(bool_or(g.epoch > f.epoch), false)
FROM unnest($1::integer[], $2::bigint[], $3::bytea[]) AS seen (grp, number, hash)
LEFT JOIN log_group g ON g.id = seen.grp
LEFT JOIN frame f ON (f.grp, f.number, f.hash) = (seen.grp, seen.number, seen.hash)`

// checkEvidence returns nil only if a server is shown to have this node's last commits. Unlike in findLoss, doubt
// counts against the server.
func (c *Cluster) checkEvidence(ctx context.Context, conn *pgx.Conn) error {
	confirmed := c.history.beat.Load()
	if confirmed == 0 {
		return errors.New("this node has no heartbeat to look for")
	}

	var isComplete, isSameCluster, wasTakenOver, hasRunningPeer bool
	var beat *int64 // nil: faster nodes have removed this one, or the copy is older than it
	var framesFound, framesMissing int
	groups, numbers, hashes := c.history.witness.lastFrames()
	batch := &pgx.Batch{}
	batch.Queue(evidenceSQL, groups, numbers, hashes, c.self[:], c.authority.Certificate).QueryRow(func(row pgx.Row) error {
		return row.Scan(&isComplete, &isSameCluster, &beat, &framesFound, &framesMissing, &wasTakenOver)
	})
	batch.Queue(c.engine.nodesSQL()).Query(func(rows pgx.Rows) error {
		nodes, err := pgx.CollectRows(rows, scanNode)
		hasRunningPeer = slices.ContainsFunc(nodes, func(n host.Node) bool {
			return isRunning(n) && c.history.witness.knowsMachineOf(n)
		})
		return err
	})
	stored := queueNotes(batch)
	if err := conn.SendBatch(ctx, batch).Close(); err != nil {
		return err
	}

	// The next join would also refuse another cluster and a mark. But that ends the process, whose restart accepts both.
	switch {
	case !isComplete:
		return errors.New("its restore has not finished")
	case !isSameCluster:
		return errors.New("it has another cluster")
	case stored.restored > c.restored:
		return errors.New("it is marked as restored")
	case framesMissing > 0, beat != nil && *beat < confirmed:
		return errors.New("it lacks this node's last commits")
	case beat == nil && framesFound == 0:
		return errors.New("it has neither a heartbeat nor a frame of this node")
	case beat == nil && wasTakenOver && !hasRunningPeer:
		// An old copy has the last frames of an idle node too. Faster nodes of this cluster would be running where they were.
		return errors.New("unknown or stopped nodes have used it, as in a rehearsal")
	}
	return nil
}
