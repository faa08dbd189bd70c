package outbox

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/holdfast-io/holdfast/internal/base/pgclient"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

const (
	connectionsMax = 4                // for all sources of a database; each uses one only during a transaction
	answerWithin   = 20 * time.Second // bounds one transaction

	// Codes of PostgreSQL's errors.
	undefinedTable = "42P01"
	noUniqueIndex  = "42P10"
)

// begin starts each transaction. The statistics of a queue are always stale, so the planner has to use the indexes.
// Without row_security, a statement fails if a policy could hide rows from it.
var begin = pgclient.Begin(map[string]string{
	"enable_seqscan": "off", "enable_bitmapscan": "off", "enable_sort": "off", "enable_hashjoin": "off", "enable_mergejoin": "off",
	"row_security": "off", "bytea_output": "hex",
})

// addTopic continues after the rows that have offsets, in case only the topic's row was deleted. It fails while the
// table lacks its primary key: a restore adds that last, and a second row for the topic would make it fail.
const addTopic = `INSERT INTO holdfast_outbox_topics (topic, next_position)
	SELECT $1, coalesce((SELECT max(position) + 1 FROM holdfast_outbox WHERE topic = $1), 0)
	WHERE NOT EXISTS (SELECT FROM holdfast_outbox_topics WHERE topic = $1)
	ON CONFLICT (topic) DO NOTHING`

const lockTopic = `SELECT FROM holdfast_outbox_topics WHERE topic = $1 FOR UPDATE`

const selectBounds = `SELECT id, next_position, checked_position, EXISTS (SELECT ` + waitingRows + `),
		coalesce((SELECT position FROM holdfast_outbox WHERE topic = $1 AND position >= 0 AND created_at >= $2
			ORDER BY position LIMIT 1), next_position)
	FROM holdfast_outbox_topics WHERE topic = $1`

var (
	errOnlySources = errors.New("an outbox can only be read: write to a table with a sink from view/NAME")
	errReadOnly    = errors.New("the server is a standby, or default_transaction_read_only is on: an outbox needs the primary")
	errIncomplete  = errors.New("a table of the outbox has no primary key: wait for the end of its restore, or add the key of outbox.Schema")
)

// conn is the outbox of a database.
type conn struct {
	pool        *pgxpool.Pool
	sweepEvery  time.Duration
	hasPolicies atomic.Bool // a statement has met row-level security
}

var _ broker.Driver = Open

// Open is the broker.Driver. It needs Config.URL and Config.PasswordIn.
func Open(c broker.Config) (broker.Conn, error) {
	database, err := pgclient.NewBroker(c.URL, "holdfast outbox", c.PasswordIn)
	if err != nil {
		return nil, err
	}

	config, err := pgclient.PoolConfig(nil)
	if err != nil {
		return nil, fmt.Errorf("read the variables of PostgreSQL: %w", err)
	}
	config.MaxConns = connectionsMax
	config.PingTimeout = answerWithin / 4
	config.BeforeConnect = func(_ context.Context, next *pgx.ConnConfig) error {
		fresh, err := database.Config()
		if err != nil {
			return err
		}
		*next = *fresh
		next.DefaultQueryExecMode = pgx.QueryExecModeExec // a batch is then one round trip
		return nil
	}

	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	if err != nil {
		return nil, err
	}

	opened := &conn{pool: pool, sweepEvery: c.CheckEvery}
	if c.CheckEvery == 0 {
		opened.sweepEvery = sweepEveryDefault
	}
	return opened, nil
}

// transact runs the statements that a function queues as one transaction.
func (c *conn) transact(ctx context.Context, queue func(*pgx.Batch)) error {
	batch := new(pgx.Batch)
	for _, statement := range begin {
		batch.Queue(statement)
	}
	batch.Queue(`SHOW transaction_read_only`).QueryRow(refuseReadOnly)
	checksPolicies := c.hasPolicies.Load()
	if checksPolicies {
		batch.Queue(allowPolicies)
	}
	queue(batch)
	batch.Queue("COMMIT")

	bounded, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	err := c.pool.SendBatch(bounded, batch).Close() // the pool drops a connection whose transaction has failed
	switch failure, refused := errors.AsType[*pgconn.PgError](err); {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case bounded.Err() != nil:
		return fmt.Errorf("PostgreSQL has not answered within %v", answerWithin)
	case errors.Is(err, errReadOnly):
		c.pool.Reset() // the name may lead to another server by now
	case refused && failure.Code == undefinedTable:
		return fmt.Errorf("%w: %s; create the tables with outbox.Schema", broker.ErrNoTopic, failure.Message)
	case refused && failure.Code == noUniqueIndex:
		return errIncomplete
	case refused && isOfPolicy(failure) && checksPolicies:
		return errHidden
	case refused && isOfPolicy(failure):
		// With row_security off, PostgreSQL refuses a statement that a policy could filter. From now on each transaction
		// turns it on if the policies show the role any rows (docs/design/sources-and-sinks.md#values-owners-and-settings).
		c.hasPolicies.Store(true)
		return c.transact(ctx, queue)
	}
	return err
}

// refuseReadOnly fails even a transaction that only reads. A server that was made read-only for a switch keeps its
// sessions, and its stale rows would look like an idle outbox, or like a restored one.
func refuseReadOnly(row pgx.Row) error {
	var readOnly string
	if err := row.Scan(&readOnly); err != nil {
		return err
	}
	if readOnly == "on" {
		return errReadOnly
	}
	return nil
}

// Traits implements broker.Conn.
func (*conn) Traits() broker.Traits {
	return broker.Traits{ReadOnly: true, Tombstones: true, Keys: true, Distinct: true, Owned: true, Text: true, HeaderPrefix: "ce_"}
}

// Bounds implements broker.Conn. It numbers the rows that wait, so that End means the same rows later.
func (c *conn) Bounds(ctx context.Context, topic string, since time.Time) (broker.Bounds, error) {
	b, waiting, err := c.numberedBounds(ctx, topic, since)
	if err != nil || !waiting {
		return b, err
	}
	for waiting {
		if waiting, err = c.number(ctx, topic, func(*pgx.Batch) {}); err != nil {
			return broker.Bounds{}, err
		}
	}
	b, _, err = c.numberedBounds(ctx, topic, since)
	return b, err
}

// numberedBounds returns the bounds of the rows with offsets, and reports whether others wait.
func (c *conn) numberedBounds(ctx context.Context, topic string, since time.Time) (b broker.Bounds, waiting bool, err error) {
	b = broker.Bounds{First: make([]uint64, 1), End: make([]uint64, 1), Checked: make([]uint64, 1)}
	err = c.transact(ctx, func(batch *pgx.Batch) {
		batch.Queue(addTopic, topic)
		batch.Queue(selectBounds, topic, since).QueryRow(func(row pgx.Row) error {
			return row.Scan(&b.ID, &b.End[0], &b.Checked[0], &waiting, &b.First[0])
		})
	})
	return b, waiting, err
}

// OpenWriter implements broker.Conn.
func (*conn) OpenWriter(context.Context, string, string, bool) (broker.Writer, broker.Mark, error) {
	return nil, broker.Mark{}, errOnlySources
}

// CheckWritable implements broker.Conn.
func (*conn) CheckWritable(context.Context, string) error { return errOnlySources }

// CreateTopic implements broker.Conn.
func (*conn) CreateTopic(context.Context, string, int, int, ...broker.Setting) (bool, error) {
	return false, errOnlySources
}

// DeleteTopic implements broker.Conn.
func (*conn) DeleteTopic(context.Context, string) (bool, error) { return false, errOnlySources }

// Close implements broker.Conn.
func (c *conn) Close() { c.pool.Close() }
