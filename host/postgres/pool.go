package postgres

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/holdfast-io/holdfast/internal/base/pgclient"
)

// pingTimeout is the wait for a connection that was idle. If all pooledMax have gone silent, the statement still has time
// for a new one. Behind a pooler, the first of them frees its place pgclient.CancelWait later, while the others are tried.
const pingTimeout = 500 * time.Millisecond

// openPool opens the connections for all but beats, Acquire and Append.
func (c *Cluster) openPool(ctx context.Context, size int) error {
	pool, err := pgclient.PoolConfig(c.history.primary.Load().parameters)
	if err != nil {
		return err
	}
	pool.MaxConns = int32(size)
	pool.PingTimeout = pingTimeout
	pool.BeforeClose = dropIfBroken
	pool.BeforeConnect = func(_ context.Context, config *pgx.ConnConfig) error {
		current, err := c.history.primary.Load().config()
		if err != nil {
			return err
		}
		*config = *current
		config.OnNotice = c.warnings.notice
		config.OnPgError = func(conn *pgconn.PgConn, failure *pgconn.PgError) (staysOpen bool) {
			return current.OnPgError(conn, failure) && !c.differsFromBeat(conn)
		}
		return nil
	}
	pool.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
		ctx, cancel := context.WithTimeout(ctx, c.config.answerTimeout)
		defer cancel()
		if err := configure(ctx, conn, c.target.settings); err != nil {
			return err
		}
		return c.checkHistory(ctx, conn)
	}
	c.pool, err = pgxpool.NewWithConfig(ctx, pool)
	return err
}

// exec runs a statement once.
func (c *Cluster) exec(ctx context.Context, sql string, arguments ...any) error {
	batch := &pgx.Batch{}
	batch.Queue(sql, arguments...)
	return c.send(ctx, batch)
}

// send runs statements once, as one transaction.
func (c *Cluster) send(ctx context.Context, batch *pgx.Batch) error {
	ctx, cancel := context.WithTimeout(ctx, c.config.answerTimeout)
	defer cancel()
	return c.pool.SendBatch(ctx, batch).Close()
}

// rowAnswers is the time for one row of a long result, in units of the time for an answer. A
// row may have 16 MiB.
const rowAnswers = 4

var errStalled = errors.New("the database has stopped sending rows")

// stream calls each for the rows of a long result until it returns false or an error. Only the
// wait for each row is bounded.
func (g *group) stream(each func(pgx.Row) (bool, error), sql string, arguments ...any) (err error) {
	if err := g.usable(); err != nil {
		return err
	}
	select {
	case g.cluster.readers <- struct{}{}:
		defer func() { <-g.cluster.readers }()
	case <-g.ctx.Done():
		return g.usable()
	}
	ctx, cancel := context.WithCancelCause(g.ctx)
	defer cancel(nil)
	limit := rowAnswers * g.cluster.config.answerTimeout
	stalled := time.AfterFunc(limit, func() { cancel(errStalled) })
	defer stalled.Stop()
	rows, _ := g.cluster.pool.Query(ctx, sql, arguments...) // rows.Err returns the error
	defer rows.Close()
	for rows.Next() {
		stalled.Stop()
		more, err := each(rows)
		if stalled.Reset(limit); !more || err != nil {
			cancel(nil) // rows.Close would read the rest
			return err
		}
	}
	if rows.Err() != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return rows.Err()
}
