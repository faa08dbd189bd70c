package postgres

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
)

// This file marks a database as a copy, whose sinks and endpoints wait for an operator
// (docs/design/cluster-database.md#marking-a-restored-database).

// MarkRestored records that the data is from a backup, and returns the time of the mark. It can be repeated.
// Nodes hold the data until Site.Activate or Cluster.Activate.
//
// The error is host.ErrInUse while a node runs, and host.ErrIncompatible if the database has no cluster.
func (s *Site) MarkRestored(ctx context.Context) (time.Time, error) {
	return s.MarkRestoredAfter(ctx, func(host.Log) (time.Time, error) { return time.Time{}, nil })
}

// MarkRestoredAfter is MarkRestored for data that may be ahead of the database's clock. It calls latestIn with the log
// of each log group, and the mark is later than all results.
func (s *Site) MarkRestoredAfter(ctx context.Context, latestIn func(host.Log) (time.Time, error)) (time.Time, error) {
	var d host.Directory
	err := s.change(ctx, func(tx pgx.Tx, t host.Transfer) (err error) {
		if t.Stage == host.StageEmpty {
			return fmt.Errorf("%w: %s has no cluster: restore the database first", host.ErrIncompatible, s.Name())
		}
		d, err = s.readMembers(ctx, tx)
		return err
	})
	if err != nil {
		return time.Time{}, err
	}

	if err := s.cluster.buryKilled(ctx, d.Nodes); err != nil { // a copy has the nodes of its original
		return time.Time{}, err
	}
	data, err := s.timeOfData(ctx, d.Groups, latestIn)
	if err != nil {
		return time.Time{}, fmt.Errorf("find the time of the data: %w", err)
	}

	var at int64
	err = s.change(ctx, func(tx pgx.Tx, _ host.Transfer) (err error) {
		at, err = s.storeMark(ctx, tx, data)
		return err
	})
	return timeOfMark(at), err
}

// timeOfData returns the latest result of latestIn in nanoseconds. Unlike Hosts, it needs no bucket.
func (s *Site) timeOfData(ctx context.Context, groups []host.Ownership, latestIn func(host.Log) (time.Time, error)) (latest int64, err error) {
	for number, g := range groups {
		h, err := s.cluster.Host(ctx, uint16(number), g.Epoch)
		if err != nil {
			return 0, err
		}
		stop := context.AfterFunc(ctx, func() { _ = h.Close() }) // a host waits for a database that is away
		at, err := latestIn(h.Log())
		stop()
		if err := errors.Join(err, h.Close()); err != nil {
			return 0, err
		}
		if at.After(time.Unix(0, latest)) {
			latest = at.UnixNano()
		}
	}
	return latest, nil
}

// storeMark uses the clock of the database unless the data is later, as the partitions do.
func (s *Site) storeMark(ctx context.Context, tx pgx.Tx, data int64) (at int64, err error) {
	d, err := s.readMembers(ctx, tx)
	if err != nil {
		return 0, err
	}
	if len(d.Nodes) > 0 {
		return 0, runningError(d.Nodes[0])
	}
	earlier, err := readNotes(ctx, tx)
	if err != nil {
		return 0, err
	}
	if err := tx.QueryRow(ctx, clockSQL).Scan(&at); err != nil {
		return 0, fmt.Errorf("read the clock of the database: %w", err)
	}
	if err := s.replaceHome(ctx, tx); err != nil {
		return 0, err
	}
	at = max(at, data+1, earlier.restored+1)
	return at, tx.SendBatch(ctx, markBatch(at)).Close()
}

func replaceNote(subject, text string) *pgx.Batch {
	batch := &pgx.Batch{}
	batch.Queue(deleteNotesSQL, subject)
	batch.Queue(addNoteSQL, subject, text)
	return batch
}

func timeOfMark(at int64) time.Time {
	if at == 0 {
		return time.Time{}
	}
	return time.Unix(0, at).UTC()
}

// RestoredAt returns the result of the last MarkRestored, or the zero time.
func (s *Site) RestoredAt(ctx context.Context) (at time.Time, err error) {
	err = s.change(ctx, func(tx pgx.Tx, t host.Transfer) error {
		if t.Stage == host.StageEmpty {
			return nil
		}
		n, err := readNotes(ctx, tx)
		if err == nil {
			at = timeOfMark(n.restored)
		}
		return err
	})
	return at, err
}

// RestoredAt returns the result of the last Site.MarkRestored, or the zero time.
func (c *Cluster) RestoredAt() time.Time { return timeOfMark(c.restored) }

// checkRestored reads the mark. It refuses a process that has run before the mark, whose sinks would not wait.
func (c *Cluster) checkRestored(ctx context.Context, tx pgx.Tx) error {
	n, err := readNotes(ctx, tx)
	if err != nil {
		return err
	}
	c.restored = n.restored
	if before := c.config.Lineage; before != (Lineage{}) && before.restored < c.restored {
		return fmt.Errorf("%w: the database was marked as restored: restart this node", host.ErrIncompatible)
	}
	return nil
}

// RestoreReview returns the last argument of SetRestoreReview at any node, or "". It does not wait.
func (c *Cluster) RestoreReview() string { return c.notes.Load().review }

// SetRestoreReview stores a short text that says which work after a restore is done, so that later nodes can skip it.
func (c *Cluster) SetRestoreReview(ctx context.Context, text string) error {
	if err := c.send(ctx, replaceNote(noteRestoreReview, text)); err != nil {
		return fmt.Errorf("store the review of the restore: %w", err)
	}
	return nil
}
