package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// This file decides whether a process returns to a database system that it has left
// (docs/design/cluster-database.md#upgrades-and-moves-of-the-database).

var errLeftSystem = errors.New("the cluster has left this database system")

// beatCount bounds the beats that earlier systems can have of a node, unless they were copied from the present one.
type beatCount struct {
	system int64 // that has got the last beat
	sent   int64 // to any system; an unconfirmed beat may have been committed too
	before int64 // sent before the first beat went to system
}

// noteBeatSent counts a beat before it goes to a system.
func (w *witness) noteBeatSent(system int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.beats.system != system {
		w.beats.system = system
		w.beats.before = w.beats.sent
	}
	w.beats.sent++
}

// lowestBeatOf returns the lowest beat that can only have been committed on a system. It reports false if the beats go elsewhere.
func (w *witness) lowestBeatOf(system int64) (int64, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.beats.before + 1, w.beats.system == system
}

// forgetSystems is for a move to another system. A process can stay on a system more than once, and the system in
// between has copies of the frames from an earlier stay.
func (w *witness) forgetSystems() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for group, last := range w.frames {
		w.frames[group] = writtenFrame{place: last.place}
	}
}

// followBack judges a server of a system that this process has left. Used is the list that says so.
func (c *Cluster) followBack(ctx context.Context, conn *pgx.Conn, server branch, used systems) error {
	h := &c.history
	if err := h.err(); err != nil {
		return err
	}

	if err := c.checkReturn(ctx, conn); err != nil {
		return err
	}
	if server.timeline != h.timeline {
		return c.leaveTimeline(ctx, conn, server)
	}
	return cmp.Or(h.err(), h.moveTo(server.system, used))
}

// checkReturn returns errLeftSystem unless a server is shown to be a fresh copy of the current system.
func (c *Cluster) checkReturn(ctx context.Context, conn *pgx.Conn) error {
	err := c.checkEvidence(ctx, conn)
	if err == nil {
		err = c.checkCopiedBack(ctx, conn)
	}
	if err != nil {
		// The reason is only text, because callers would take some errors of the database as final.
		return fmt.Errorf("%w, and may have committed work since: %s; "+
			"to go back without that work, stop all nodes and run holdfast cluster mark-restored", errLeftSystem, err.Error())
	}
	return c.refuseOlderCopy(ctx, conn)
}

// copiedBackSQL takes the results of lastFrames, and the node's id.
const copiedBackSQL = `
SELECT coalesce((SELECT beat FROM node WHERE id = $4), 0), EXISTS (
	SELECT FROM unnest($1::integer[], $2::bigint[], $3::bytea[]) AS seen (grp, number, hash) JOIN frame f USING (grp, number, hash))`

// checkCopiedBack returns nil if a server has a commit that this node has made on the current system. An outdated server
// has all commits of a node that has made none since it left, but lacks those of the other nodes.
func (c *Cluster) checkCopiedBack(ctx context.Context, conn *pgx.Conn) error {
	h := &c.history
	current := h.systems.Load().current
	lowest, beatsThere := h.witness.lowestBeatOf(current)
	groups, numbers, hashes := h.witness.lastFramesWhere(func(f writtenFrame) bool { return f.system == current })

	var beat int64
	var hasFrame bool
	if err := conn.QueryRow(ctx, copiedBackSQL, groups, numbers, hashes, c.self[:]).Scan(&beat, &hasFrame); err != nil {
		return err
	}
	if hasFrame || (beatsThere && beat >= lowest) {
		return nil
	}
	return errors.New("it has no commit that this node has made on the later server")
}
