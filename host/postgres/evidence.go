package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file compares a server with the commits that a node has seen, and refuses an older dump
// (docs/design/cluster-database.md#running-nodes-follow-on-evidence).

// evidence has the last commits that a node has seen, as arguments of gapsSQL. It never changes.
type evidence struct {
	witness host.NodeID

	groups  []int32 // with numbers and hashes: the last frame that it has appended to, or acquired with, each log group
	numbers []int64
	hashes  [][]byte

	epochs []int64  // by log group, at its last beat
	nodes  [][]byte // with beats: the members at that beat
	beats  []int64
}

// evidence returns the commits that this node has seen, or nil before its first beat.
func (c *Cluster) evidence() *evidence {
	if c.history.beat.Load() == 0 {
		return nil
	}
	w := &c.history.witness
	w.mu.Lock()
	defer w.mu.Unlock()

	e := &evidence{witness: c.self}
	for group, last := range w.ends {
		e.groups = append(e.groups, int32(group))
		e.numbers = append(e.numbers, int64(last.number))
		e.hashes = append(e.hashes, last.hash[:])
	}
	for _, g := range w.groups {
		e.epochs = append(e.epochs, int64(g.Epoch))
	}
	for _, n := range w.nodes {
		e.nodes = append(e.nodes, n.ID[:])
		e.beats = append(e.beats, int64(n.Beat))
	}
	return e
}

// inherit takes over the frames of an earlier node that are not lost. The new node may get no log group of its own.
func (w *witness) inherit(e *evidence, lost []int32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for n, group := range e.groups {
		if !slices.Contains(lost, group) {
			w.noteEnd(uint16(group), place{msg.FrameNumber(e.numbers[n]), host.FrameHash(e.hashes[n])})
		}
	}
}

// gaps says what a server lacks of some evidence.
type gaps struct {
	groups   []int32 // that have lost frames
	isBehind bool    // it has an earlier epoch or beat. A node without log groups has no other sign
}

func (g gaps) any() bool { return len(g.groups) > 0 || g.isBehind }

// gapsSQL compares hashes, because a new owner may have used the numbers again. A trimmed frame counts as kept, and so
// does the beat of a node that was removed.
const gapsSQL = `
SELECT ARRAY(SELECT seen.grp FROM unnest($1::integer[], $2::bigint[], $3::bytea[]) AS seen (grp, number, hash) JOIN log_group g ON g.id = seen.grp
		WHERE seen.number >= g.oldest AND NOT EXISTS (SELECT FROM frame f WHERE (f.grp, f.number, f.hash) = (seen.grp, seen.number, seen.hash))
		ORDER BY seen.grp),
	EXISTS (SELECT FROM log_group WHERE epoch < ($4::bigint[])[id + 1])
	OR EXISTS (SELECT FROM unnest($5::bytea[], $6::bigint[]) AS seen (id, beat) JOIN node n USING (id) WHERE n.beat < seen.beat)`

func (e *evidence) findGaps(ctx context.Context, conn *pgx.Conn) (g gaps, err error) {
	err = conn.QueryRow(ctx, gapsSQL, e.groups, e.numbers, e.hashes, e.epochs, e.nodes, e.beats).Scan(&g.groups, &g.isBehind)
	return g, err
}

var errOlderCopy = errors.New("the server is another database system, and lacks commits that this node has seen: " +
	"lead the address back to the right server; to use this data, stop all nodes and run holdfast cluster mark-restored")

// refuseOlderCopy judges a server of another system. A failover stays within one, so no such server may lack commits.
func (c *Cluster) refuseOlderCopy(ctx context.Context, conn *pgx.Conn) error {
	e := c.evidence()
	if e == nil {
		e = c.config.Lineage.evidence
	}
	if e == nil {
		return nil
	}

	found, err := e.findGaps(ctx, conn)
	if err != nil {
		// The reason is only text, because callers would take some errors of the database as final.
		return fmt.Errorf("the server is another database system, and cannot be compared: %s", err.Error())
	}
	if found.any() {
		return errOlderCopy
	}
	return nil
}

// checkGaps compares the database with the last node of this process, which may have ended before the database changed.
// The tables are locked.
func (c *Cluster) checkGaps(ctx context.Context, tx pgx.Tx) error {
	before := c.config.Lineage
	if before.evidence == nil {
		return nil
	}
	found, err := before.evidence.findGaps(ctx, tx.Conn())
	if err != nil {
		return fmt.Errorf("look for the commits of the last node: %w", err)
	}
	if found.any() && areKnownToDiffer(before.systems.current, c.system()) {
		return errOlderCopy
	}
	c.history.witness.inherit(before.evidence, found.groups)
	if !found.any() {
		return nil
	}

	batch := &pgx.Batch{}
	queueLostFrames(batch, before.evidence.witness, found.groups)
	if before.loss == nil {
		loss := &answer.LostCommits{NoticedAt: c.config.Now().UTC()}
		c.logLoss(loss)
		queueLoss(batch, loss)
	}
	if err := tx.SendBatch(ctx, batch).Close(); err != nil {
		return fmt.Errorf("store the loss of commits: %w", err)
	}
	return nil
}
