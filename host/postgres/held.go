package postgres

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
)

// This file keeps the note that makes nodes hold a restored database. Its deletion activates all log groups at once
// (docs/design/cluster-database.md#restored-data-is-held).

var errHeld = errors.New("the data is restored, and leaves the bucket to its original: run holdfast activate first")

// MarkHeld gives the target of a transfer the mark of a source that was held, with its time.
func (s *Site) MarkHeld(ctx context.Context, at time.Time) error {
	return s.change(ctx, func(tx pgx.Tx, _ host.Transfer) error { return tx.SendBatch(ctx, markBatch(at.UnixNano())).Close() })
}

// markBatch returns the statements that store a mark with its hold.
func markBatch(at int64) *pgx.Batch {
	batch := replaceNote(noteRestored, fmt.Sprint(at))
	batch.Queue(addNoteSQL, noteHeld, "")
	return batch
}

// IsHeld reports whether the database has a mark that was not activated.
func (s *Site) IsHeld(ctx context.Context) (held bool, err error) {
	err = s.change(ctx, func(tx pgx.Tx, t host.Transfer) error {
		if t.Stage == host.StageEmpty {
			return nil
		}
		n, err := readNotes(ctx, tx)
		held = err == nil && n.held
		return err
	})
	return held, err
}

// Activate ends the hold of the last mark. It can be repeated.
func (s *Site) Activate(ctx context.Context) error {
	return s.change(ctx, func(tx pgx.Tx, _ host.Transfer) error {
		_, err := tx.Exec(ctx, deleteNotesSQL, noteHeld)
		return err
	})
}

// IsHeld is Site.IsHeld as a beat has seen it, up to a second ago. It does not wait.
func (c *Cluster) IsHeld() bool {
	n := c.notes.Load() // nil in a Site
	return n != nil && n.held
}

// Activate is Site.Activate for a running node.
func (c *Cluster) Activate(ctx context.Context) error {
	if err := c.exec(ctx, deleteNotesSQL, noteHeld); err != nil {
		return fmt.Errorf("end the hold of the restored data: %w", err)
	}
	return nil
}

// refuseHeld returns an error if the database is held. It reads the notes again, because an activation may just have ended.
func (c *Cluster) refuseHeld(ctx context.Context) error {
	if !c.IsHeld() {
		return nil
	}
	batch := &pgx.Batch{}
	n := queueNotes(batch)
	if err := c.send(ctx, batch); err != nil {
		return fmt.Errorf("read the notes of the cluster: %w", err)
	}

	c.notes.Store(n)
	if n.held {
		return fmt.Errorf("%w: %w", host.ErrIncompatible, errHeld)
	}
	return nil
}
