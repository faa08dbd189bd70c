package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

const markSQL = `
INSERT INTO mark (node, marks) SELECT id, $2 FROM node WHERE id = $1 ON CONFLICT (node) DO UPDATE SET marks = excluded.marks`

// Mark implements host.Cluster.
func (c *Cluster) Mark(ctx context.Context, marks []byte) error {
	if err := c.exec(ctx, markSQL, c.self[:], marks); err != nil {
		return fmt.Errorf("store the marks: %w", err)
	}
	return nil
}

// Calm implements host.Cluster.
func (c *Cluster) Calm(ctx context.Context) error {
	batch := &pgx.Batch{}
	batch.Queue(`UPDATE log_group SET crashes = 0 WHERE owner = $1 AND crashes > 0`, c.self[:])
	batch.Queue(`DELETE FROM mark WHERE node = $1`, c.self[:])
	if err := c.send(ctx, batch); err != nil {
		return fmt.Errorf("reset the counts of crashes: %w", err)
	}
	return nil
}
