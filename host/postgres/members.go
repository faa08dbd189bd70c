package postgres

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/schedulerlag"
	"github.com/holdfast-io/holdfast/internal/msg"
)

var _ host.Cluster = (*Cluster)(nil)

// Self implements host.Cluster.
func (c *Cluster) Self() host.NodeID { return c.self }

// lockKey returns the advisory lock that a node holds while it has a session.
func lockKey(id host.NodeID) int64 { return int64(binary.BigEndian.Uint64(id[:8])) }

const (
	beatSQL     = `UPDATE node SET beat = beat + 1 WHERE id = $1`
	nodeColumns = `n.id, n.address, n.url, n.version, n.rank, n.beat, n.leaving, n.drained`
	groupsSQL   = `SELECT epoch, owner, pinned, rank, crashes FROM log_group ORDER BY id`
)

// Beat implements host.Cluster.
func (c *Cluster) Beat(ctx context.Context) (host.Directory, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	stop := c.searchSuccessor(ctx)
	d, err := c.beat(ctx)
	stop()
	if ended := c.history.err(); ended != nil && err != nil {
		return d, ended // err may only tell of the socket that was closed for it
	}
	return d, err
}

func (c *Cluster) beat(ctx context.Context) (d host.Directory, err error) {
	patient, cancel := schedulerlag.WithTimeout(ctx, c.config.answerTimeout) // a node that hangs up is soon declared dead
	defer cancel()
	if err := c.endNotices(patient); err != nil {
		return d, c.failBeat(err)
	}
	if err := c.attend(ctx); err != nil {
		c.hangUp()
		return d, c.advise(fmt.Errorf("connect to the database: %w", err))
	}
	lives, asked := false, c.config.Now()
	batch := &pgx.Batch{}
	batch.Queue(beatSQL, c.self[:]).Exec(func(tag commandTag) error {
		lives = tag.RowsAffected() == 1
		return nil
	})
	batch.Queue(c.engine.nodesSQL()).Query(func(rows pgx.Rows) (err error) {
		d.Nodes, err = pgx.CollectRows(rows, scanNode)
		return err
	})
	c.queueReports(batch, &d)
	batch.Queue(groupsSQL).Query(func(rows pgx.Rows) (err error) {
		d.Groups, err = pgx.CollectRows(rows, scanOwnership)
		return err
	})
	batch.Queue(clockSQL).QueryRow(func(row pgx.Row) error {
		return row.Scan(&d.Now)
	})
	var read *notes
	if time.Since(c.notesRead) >= notesEvery {
		queueHome(batch, c.session.system(), c.self[:])
		read = queueNotes(batch)
	}
	c.history.witness.noteBeatSent(c.session.system())
	results := c.session.write(patient, batch)
	c.allowNotices()
	if err := errors.Join(c.session.receive(results), c.session.confirmed()); err != nil {
		return d, c.failBeat(err)
	}
	if !lives {
		return d, host.ErrDead
	}
	c.noteBeat(&d, read)
	if read != nil {
		if err := c.checkLateLosses(&d, read); err != nil {
			return d, err
		}
	}
	c.watchClock(asked, d.Now)
	d.Timeline = c.history.timeline
	return d, nil
}

// failBeat ends the session, and explains the error of its beat.
func (c *Cluster) failBeat(err error) error {
	c.hangUp()
	switch {
	case errors.Is(err, errShared):
		return c.die(err)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("beat: %v has not answered, or waits for its synchronous standby: %w", c.history.primary.Load(), err)
	}
	return c.advise(fmt.Errorf("beat: %w", err))
}

// noteBeat records a confirmed beat, and its notes if it has read them. The caller holds c.mu.
func (c *Cluster) noteBeat(d *host.Directory, read *notes) {
	c.history.witness.noteDirectory(d)
	for _, n := range d.Nodes {
		if n.ID == c.self {
			c.reportStored = n.Report
			c.history.beat.Store(int64(n.Beat))
			c.history.witness.noteBeat(int64(n.Beat), d.Now.Std().UTC())
		}
	}
	if read != nil {
		c.notes.Store(read)
		c.notesRead = time.Now()
	}
}

// attend gives this node a session with its lock. The lock may still belong to a session that
// the database believes to be alive; then a later beat gets it.
func (c *Cluster) attend(ctx context.Context) (err error) {
	if err := c.history.err(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, c.config.answerTimeout+schedulerlag.Predicted())
	defer cancel()
	if c.session == nil {
		if c.session, err = c.connect(ctx); err != nil {
			return err
		}
		c.locked = false
		c.notesRead = time.Time{} // the server may be another one, which needs the home
		c.followBeat()
	}
	if !c.locked {
		c.locked, err = c.engine.lockSession(ctx, c.session.Conn, lockKey(c.self))
	}
	return err
}

// hangUp ends the session, so that the next beat has a new one.
func (c *Cluster) hangUp() {
	c.notices.forbid()
	c.session.hangUp()
	c.session = nil
}

func scanNode(row pgx.CollectableRow) (n host.Node, err error) {
	var id []byte
	var beat int64
	err = row.Scan(&id, &n.Address, &n.URL, &n.Version, &n.Rank, &beat, &n.Leaving, &n.Drained, &n.Connected)
	copy(n.ID[:], id)
	n.Beat = uint64(beat)
	return n, err
}

func scanOwnership(row pgx.CollectableRow) (o host.Ownership, err error) {
	var epoch int64
	var owner, pinned []byte
	err = row.Scan(&epoch, &owner, &pinned, &o.Rank, &o.Crashes)
	o.Epoch = msg.Epoch(epoch)
	copy(o.Owner[:], owner)
	copy(o.Pinned[:], pinned)
	return o, err
}

// Bury implements host.Cluster. The groups are freed by a second statement, which sees a group
// that the node has acquired until the first one got its lock.
func (c *Cluster) Bury(ctx context.Context, id host.NodeID, beat uint64) (buried bool, err error) {
	batch := &pgx.Batch{} // one transaction
	batch.Queue(`DELETE FROM node WHERE id = $1 AND beat = $2`, id[:], int64(beat)).Exec(func(tag commandTag) error {
		buried = tag.RowsAffected() == 1
		return nil
	})
	batch.Queue(freeSQL, id[:], 1)
	if err := c.send(ctx, batch); err != nil {
		return false, fmt.Errorf("declare node %v dead: %w", id, err)
	}
	return buried, nil
}

// freeSQL frees the groups of a node that is not a member any more. After a crash, they get
// its marks.
const freeSQL = `
WITH gone AS (DELETE FROM mark WHERE node NOT IN (SELECT id FROM node) RETURNING node, marks)
UPDATE log_group SET owner = NULL, crashes = crashes + $2, marks = (SELECT marks FROM gone WHERE node = $1 AND $2 > 0)
WHERE owner = $1 AND NOT EXISTS (SELECT FROM node WHERE id = $1)`

// Leave implements host.Cluster.
func (c *Cluster) Leave(ctx context.Context) error {
	if c.bucket != nil {
		c.bucket.left.Store(true)
	}
	if err := c.exec(ctx, `UPDATE node SET leaving = true WHERE id = $1`, c.self[:]); err != nil {
		return fmt.Errorf("leave the cluster: %w", err)
	}
	return nil
}

// Drain implements host.Cluster.
func (c *Cluster) Drain(ctx context.Context, id host.NodeID, drained bool) error {
	if err := c.exec(ctx, `UPDATE node SET drained = $2 WHERE id = $1`, id[:], drained); err != nil {
		return fmt.Errorf("drain node %v: %w", id, err)
	}
	return nil
}

// Pin implements host.Cluster.
func (c *Cluster) Pin(ctx context.Context, group uint16, id host.NodeID) error {
	if err := c.exec(ctx, `UPDATE log_group SET pinned = $2 WHERE id = $1`, int(group), id[:]); err != nil {
		return fmt.Errorf("pin log group %d: %w", group, err)
	}
	return nil
}

// Close implements host.Cluster. Close the hosts of groups first.
func (c *Cluster) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	batch := &pgx.Batch{}
	batch.Queue(`DELETE FROM node WHERE id = $1`, c.self[:])
	batch.Queue(freeSQL, c.self[:], 0)
	send := c.send
	if c.history.err() != nil {
		send = c.sendToCopy // so that the others need not wait for this node's death
	}
	err := send(context.Background(), batch)
	c.hangUp()
	c.bucket.close()
	c.pool.Close()
	if err != nil {
		return fmt.Errorf("leave the cluster: %w", err) // the other nodes find out by themselves
	}
	return nil
}
