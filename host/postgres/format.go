package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/rollout"
)

// format is the column cluster.format, as one node knows it. Each release compares it with its own
// format when it joins, and writes that into node.format, both under the lock of the tables.
type format struct {
	cluster *Cluster
	reader  atomic.Int64
}

var _ host.Format = (*format)(nil)

// Reader implements host.Format.
func (f *format) Reader() int { return int(f.reader.Load()) }

// Raise implements host.Format. A standby that has a later frame has the raise, too.
func (f *format) Raise(ctx context.Context, reader int) error {
	if reader <= f.Reader() {
		return nil
	}
	c := f.cluster
	ctx, cancel := context.WithTimeout(ctx, c.config.answerTimeout)
	defer cancel()
	err := pgx.BeginFunc(ctx, c.pool, func(tx pgx.Tx) error {
		if err := c.engine.lockTables(ctx, tx); err != nil {
			return fmt.Errorf("lock the tables: %w", err)
		}
		return c.raise(ctx, tx, reader)
	})
	if err == nil {
		f.note(reader)
	}
	return c.advise(err)
}

// note records a committed reader.
func (f *format) note(reader int) {
	for known := f.reader.Load(); known < int64(reader) && !f.reader.CompareAndSwap(known, int64(reader)); {
		known = f.reader.Load()
	}
}

// refresh learns of a raise that another node has made in the background. The new owner of a log group needs that, or it
// would continue the runs of the last owner by older rules.
func (f *format) refresh(ctx context.Context, s *session) error {
	if f.Reader() == msg.FormatNewest {
		return nil
	}
	var found int
	if err := s.query(ctx, func(row pgx.Row) error { return row.Scan(&found) }, `SELECT format FROM cluster`); err != nil {
		return fmt.Errorf("read the format of the tables: %w", err)
	}
	if found >= msg.FormatFacts {
		f.note(found)
	}
	return nil
}

// raise raises the format of the cluster, unless a node does not know it. The tables are locked.
func (c *Cluster) raise(ctx context.Context, tx pgx.Tx, reader int) error {
	older, err := c.olderNodes(ctx, tx, reader)
	if err != nil {
		return err
	}
	if len(older) > 0 {
		return olderError(older, reader)
	}

	if _, err := tx.Exec(ctx, `UPDATE cluster SET format = $1 WHERE format < $1`, reader); err != nil {
		return fmt.Errorf("raise the format of the tables: %w", err)
	}
	return nil
}

// querier is a pool or a transaction.
type querier interface {
	Query(ctx context.Context, sql string, arguments ...any) (pgx.Rows, error)
}

// olderNodes returns the nodes that know only formats below a reader.
func (c *Cluster) olderNodes(ctx context.Context, q querier, reader int) ([]host.Node, error) {
	rows, _ := q.Query(ctx, `SELECT * FROM (`+c.engine.nodesSQL()+`) listed WHERE id IN (SELECT id FROM node WHERE format < $1)`, reader)
	nodes, err := pgx.CollectRows(rows, scanNode) // it returns the error of Query
	if err != nil {
		return nil, fmt.Errorf("read the formats of the nodes: %w", err)
	}
	return nodes, nil
}

func olderError(older []host.Node, reader int) error {
	var members []rollout.Member
	for _, n := range older {
		members = append(members, rollout.Member{Name: fmt.Sprintf("node %v at %s", n.ID, n.Address)})
	}
	return fmt.Errorf("%w: %w", host.ErrOlderNode, rollout.Check(members, reader))
}

// olderPause is the time between two looks at the nodes for which a start waits.
const olderPause = 500 * time.Millisecond

// join is prepare, with the wait for older nodes. The node is no member meanwhile: the others would
// give it log groups, which it must not run.
func (c *Cluster) join(ctx context.Context) error {
	for {
		err := c.prepare(ctx)
		if !errors.Is(err, host.ErrOlderNode) {
			return err
		}
		if err := c.awaitOlder(ctx); err != nil {
			return err
		}
	}
}

// awaitOlder returns when all nodes know Config.Reader. It removes those that were killed, because
// no member may be left to do that.
func (c *Cluster) awaitOlder(ctx context.Context) error {
	for {
		look, cancel := context.WithTimeout(ctx, c.config.answerTimeout)
		older, err := c.olderNodes(look, c.pool, c.config.Reader)
		cancel()
		if err != nil || len(older) == 0 {
			return err
		}

		if !slices.ContainsFunc(older, func(n host.Node) bool { return n.Connected }) {
			if err := c.buryKilled(ctx, older); !errors.Is(err, host.ErrInUse) {
				return err
			}
		}

		if c.config.Waits == nil {
			return olderError(older, c.config.Reader)
		}
		c.config.Waits(olderError(older, c.config.Reader))
		if !retry.Sleep(ctx, olderPause) {
			return ctx.Err()
		}
	}
}
