package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/holdfast-io/holdfast/host"
)

// errShared reports that a connection has no server process of its own (docs/design/cluster-database.md#sessions-and-poolers).
var errShared = errors.New("a pooler shares server connections between transactions or statements: " +
	"set pool_mode = session in PgBouncer, or connect directly")

// unknownStatement is the code of an error from a server process that has not prepared a statement.
const unknownStatement = "26000"

var errNoProcess = errors.New("the login has succeeded, but no statement is answered: a pooler such as PgBouncer may have no free server connection, or no database")

// greet is the first statement of each connection. It refuses a standby, and notes the server
// process and the rights. It changes nothing, because the process may serve other clients of a pooler, too.
func greet(ctx context.Context, conn *pgconn.PgConn) error {
	var process uint32
	var readOnly string
	var granted rights
	const greetSQL = `SELECT pg_backend_pid(), current_setting('transaction_read_only')`
	err := queryUntimed(ctx, conn, greetSQL+`, `+rightsColumns, &process, &readOnly, &granted.system, &granted.started)
	if err != nil && !isTransient(err) && !conn.IsClosed() { // the role may not even ask for its rights
		err = queryUntimed(ctx, conn, greetSQL, &process, &readOnly)
	}
	switch {
	case pgconn.Timeout(err):
		return errNoProcess // pgx would drop the text around a timeout
	case err != nil:
		return err
	case readOnly == "on":
		return errors.New("the server is a standby, or default_transaction_read_only is on")
	}
	conn.CustomData()[processKey] = process
	conn.CustomData()[rightsKey] = granted
	return nil
}

const processKey = "process"

// processOf returns the server process that has answered the first statement of a connection.
func processOf(conn *pgx.Conn) uint32 {
	process, _ := conn.PgConn().CustomData()[processKey].(uint32)
	return process
}

// isPooled reports whether a connection ends at a pooler. A pooler names a process of its own
// invention at the login, because requests to cancel a statement have to reach it.
func isPooled(conn *pgx.Conn) bool { return conn.PgConn().PID() != processOf(conn) }

// probePooler returns an error unless a pooler gives each of some connections a server process
// for itself. The first connection is open.
//
// A quiet pooler of transactions gives a client the same process every time, so one connection
// would notice nothing. If the pooler takes the process that was used last, two connections get
// the same one. If it takes them in turn, they get others when they ask in the reverse order.
func (e *endpoint) probePooler(ctx context.Context, first *pgx.Conn, need int) error {
	conns := []*pgx.Conn{first}
	processes := map[uint32]bool{processOf(first): true}
	for len(conns) < need {
		conn, err := e.login(ctx, nil)
		if errors.Is(err, errNoProcess) {
			return fmt.Errorf("the pooler has %d free connections, a node needs %d: raise default_pool_size of PgBouncer, "+
				"or connect_timeout in the address if the pooler is slow to connect", len(conns), need)
		}
		if err != nil {
			return fmt.Errorf("open connection %d of %d to the pooler: %w", len(conns)+1, need, err)
		}
		defer conn.Close(ctx)
		if processes[processOf(conn)] {
			return errShared
		}
		conns = append(conns, conn)
		processes[processOf(conn)] = true
	}

	for _, conn := range slices.Backward(conns) {
		var process uint32
		if err := queryUntimed(ctx, conn.PgConn(), `SELECT pg_backend_pid()`, &process); err != nil {
			return err
		}
		if process != processOf(conn) {
			return errShared
		}
	}
	return nil
}

// straySQL finds tables in the default path of the role that a release has made whose settings a
// pooler could drop. Such a release gave the table transfer no replica identity.
const straySQL = `SELECT relnamespace::regnamespace::text FROM pg_class
WHERE oid = to_regclass('transfer') AND relreplident = 'd' AND to_regclass('log_group') IS NOT NULL`

// refuseStray keeps a node behind a pooler from creating an empty cluster while its data is in
// another schema than its address names.
func (c *Cluster) refuseStray(ctx context.Context, tx pgx.Tx) error {
	if !c.pooled {
		return nil
	}
	var schema string
	if _, err := tx.Exec(ctx, `SAVEPOINT stray; SET LOCAL search_path TO DEFAULT`); err != nil {
		return fmt.Errorf("look for the tables: %w", err)
	}
	err := tx.QueryRow(ctx, straySQL).Scan(&schema)
	if err == nil {
		return fmt.Errorf("%w: schema %s has no cluster, but schema %s has one, which the pooler may have put there: "+
			"use ?schema=%[3]s, or create a new cluster without the pooler", host.ErrIncompatible, c.target.schema, schema)
	}
	if errors.Is(err, pgx.ErrNoRows) {
		_, err = tx.Exec(ctx, `ROLLBACK TO stray; RELEASE stray`)
	}
	return err
}
