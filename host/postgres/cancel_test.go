//go:build integration

package postgres

import (
	"context"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
)

// Goal: a statement that a node gives up ends in the database. Method: each kind of session meets a lock that stays,
// behind the real PgBouncer and without it.
func TestAbandonedStatementEndsInTheDatabase(t *testing.T) {
	d := newTenant(t)
	beatOnce := func(ctx context.Context, c *Cluster) error {
		_, err := c.Beat(ctx)
		return err
	}
	kinds := []struct {
		name, table string
		run         func(context.Context, *Cluster) error
	}{
		{"pool", "node", func(ctx context.Context, c *Cluster) error { return c.Leave(ctx) }},
		{"writer", "frame", func(ctx context.Context, c *Cluster) error {
			_, err := c.insertAll(ctx, &frameArrays{})
			return err
		}},
		{"beat", "node", beatOnce},
		{"login", "node", func(ctx context.Context, c *Cluster) error {
			c.hangUp()
			return beatOnce(ctx, c)
		}},
		{"notices", "program", func(ctx context.Context, c *Cluster) error {
			c.SetReport("busy")
			return beatOnce(ctx, c)
		}},
	}

	for way, address := range map[string]string{"direct": d.url + "user=holdfast", "pooled": d.pooled(t)} {
		for _, kind := range kinds {
			t.Run(way+" "+kind.name, func(t *testing.T) {
				w := own(t, address)
				beat(t, w.cluster)

				must(t, database.AbandonAtLock(t.Context(), d.url+"user=holdfast", kind.table, func(ctx context.Context) error {
					return kind.run(ctx, w.cluster)
				}))

				beat(t, w.cluster)
				must(t, w.append(1))
			})
		}
	}
}
